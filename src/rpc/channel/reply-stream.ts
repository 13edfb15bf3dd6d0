import { CLOSE_CODES } from '../../base/index.js';
import type { Stream, StreamHandler } from '../../transport/index.js';
import type { DelayProbes } from '../messages/delay-probes.js';
import { FRAME_HEADER_BYTES, PREAMBLE_BYTES, STREAM_KIND, streamLengthMax } from '../wire/frame.js';
import { type FrameMemory, RpcFrameReader } from '../wire/frame-reader.js';
import type { ClientLaneOwner } from './lane.js';

/** A unidirectional stream from the server. It carries one reply that is too large for a lane. */
export class ReplyStream implements StreamHandler {
  private readonly sink: ReplySink;
  private readonly stream: Stream;
  private readonly reader: RpcFrameReader;
  private preambleBytes = 0;
  /** The header of the reply's frame, which ends with the call id. */
  private readonly header = Buffer.alloc(FRAME_HEADER_BYTES);
  private headerBytes = 0;

  constructor(sink: ReplySink, stream: Stream, messageBytesMax: number, memory: FrameMemory | undefined) {
    this.sink = sink;
    this.stream = stream;
    this.reader = new RpcFrameReader(stream, sink, streamLengthMax(messageBytesMax), memory);
    stream.setClass('bulk');
  }

  onData(data: Buffer, fin: boolean): void {
    let rest = data;
    if (this.preambleBytes < PREAMBLE_BYTES) {
      if (this.preambleBytes === 0 && data.length > 0 && data[0] !== STREAM_KIND.REPLY) {
        // A kind of stream from a later version.
        this.stream.stop(CLOSE_CODES.PROTOCOL_VIOLATION);
        return;
      }
      const preambleRest = Math.min(PREAMBLE_BYTES - this.preambleBytes, data.length);
      this.preambleBytes += preambleRest;
      rest = data.subarray(preambleRest);
    }
    if (this.headerBytes < FRAME_HEADER_BYTES) this.headerBytes += rest.copy(this.header, this.headerBytes);
    this.sink.onBatch();
    this.sink.probes.onData(this.stream, data.length);
    const fault = this.reader.push(rest, fin);
    if (fault === 'overBudget' && this.headerBytes === FRAME_HEADER_BYTES) {
      this.reader.release();
      this.stream.stop(CLOSE_CODES.CANCELLED);
      this.sink.onReplyDropped(this.header.readUInt32BE(FRAME_HEADER_BYTES - 4));
    } else if (fault !== undefined && fault !== 'later') this.sink.onLaneFault(fault);
  }

  onReset(): void {
    this.reader.release();
  }

  onStopped(): void {}

  onDrained(): void {}
}

interface ReplySink extends ClientLaneOwner {
  readonly probes: Pick<DelayProbes, 'onData'>;
  onReplyDropped(callId: number): void;
}
