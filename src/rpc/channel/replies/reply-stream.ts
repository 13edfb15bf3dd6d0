import { CLOSE_CODES } from '../../../base/index.js';
import type { Stream, StreamHandler } from '../../../transport/index.js';
import { PREAMBLE_BYTES, STREAM_KIND, streamLengthMax } from '../../wire/frame.js';
import { FrameReader } from '../../wire/frame-reader.js';
import type { ClientConnection } from '../connection.js';

/** A unidirectional stream from the server. It carries one reply that is too long for a lane. */
export class ReplyStream implements StreamHandler {
  private readonly sink: ClientConnection;
  private readonly stream: Stream;
  private readonly reader: FrameReader;
  private preambleBytes = 0;

  constructor(sink: ClientConnection, stream: Stream) {
    this.sink = sink;
    this.stream = stream;
    this.reader = new FrameReader(stream, sink, streamLengthMax(sink.options.messageBytesMax));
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
    this.sink.onBatch();
    const fault = this.reader.push(rest, fin);
    if (fault !== undefined && fault !== 'later') this.sink.onLaneFault(fault);
  }

  onReset(): void {}

  onStopped(): void {}

  onDrained(): void {}
}
