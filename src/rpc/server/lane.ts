import { LIMITS, RpcError, type SendBuffer } from '../../base/index.js';
import {
  type Connection,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  type TrafficClass,
} from '../../transport/index.js';
import type { DelayProbes } from '../messages/delay-probes.js';
import { appendPayload, type Payload } from '../messages/payload.js';
import { writeErrorBody } from '../wire/error-writer.js';
import {
  abandonFrame,
  beginFrame,
  endFrame,
  FLAG,
  FRAME,
  LANE_LENGTH_MAX,
  STREAM_KIND,
  writeHeaders,
  writePreamble,
} from '../wire/frame.js';
import { type FrameFault, type FrameSink, RpcFrameReader } from '../wire/frame-reader.js';
import type { Dialect } from '../wire/marks.js';
import { countedBytes } from '../wire/message.js';
import { messageSize } from '../wire/packed-format.js';

/** When this many bytes of replies are waiting, they are batched until the end of the event-loop iteration. */
const IMMEDIATE_FLUSH_BYTES_MAX = 32 * 1024;

/**
 * The server's side of a lane. It receives requests and sends replies. While a client does not read its replies, its
 * requests are not read either.
 */
export class ServerLane implements StreamHandler {
  readonly out: SendBuffer;
  readonly trafficClass: TrafficClass;
  private readonly stream: Stream;
  private readonly owner: ServerLaneOwner;
  private readonly reader: RpcFrameReader;
  private isPaused = false;
  private isReading = false;
  private flushAfterReading = false;

  constructor(stream: Stream, owner: ServerLaneOwner) {
    this.stream = stream;
    this.owner = owner;
    this.out = stream.out;
    this.trafficClass = stream.trafficClass;
    this.reader = new RpcFrameReader(stream, this, LANE_LENGTH_MAX);
  }

  onFrame(type: number, flags: number, callId: number, bytes: Buffer, start: number, end: number): boolean {
    return this.owner.onLaneFrame(this, type, flags, callId, bytes, start, end);
  }

  onData(data: Buffer, fin: boolean): void {
    this.isReading = true;
    const fault = this.reader.push(data, fin);
    this.isReading = false;
    if (this.flushAfterReading) {
      this.flushAfterReading = false;
      // Small replies are sent immediately. Large ones wait for the end of the event-loop iteration, to be batched with
      // others.
      this.stream.flush(this.out.length < IMMEDIATE_FLUSH_BYTES_MAX);
    }
    if (fault === 'later') return;
    if (fault !== undefined) this.owner.onLaneFault(fault);
    else if (fin) this.owner.onLaneFault('ended');
  }

  onReset(): void {
    this.owner.onLaneFault('reset');
  }

  onStopped(): void {
    this.owner.onLaneFault('reset');
  }

  onDrained(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    this.owner.countPausedLane(-1);
    this.stream.resume();
  }

  /**
   * Sends a reply. Returns false, and sends nothing, if it does not fit into a lane frame.
   *
   * @throws RpcError `INPUT_INVALID` when the headers cannot be sent
   */
  reply(
    callId: number,
    load: number,
    payload: Payload,
    compressed: boolean,
    headers: Readonly<Record<string, string>> | undefined,
    now: boolean,
  ): boolean {
    const { out } = this;
    const mark = out.length;
    writeReplyFrame(out, callId, load, payload, compressed, headers);
    const fits = out.length - mark <= LIMITS.laneFrameBytesMax;
    if (fits) this.flush(now);
    else abandonFrame(out, mark);
    return fits;
  }

  /**
   * Opens a unidirectional stream and writes a reply to it. The caller ends the stream.
   *
   * @throws RpcError `INPUT_INVALID` when the headers cannot be sent, `STREAM_LIMIT`
   */
  openReply(
    callId: number,
    load: number,
    payload: Payload,
    compressed: boolean,
    headers: Readonly<Record<string, string>> | undefined,
  ): Stream {
    const stream = this.owner.connection.openStream('bulk', SILENT_STREAM_HANDLER, { unidirectional: true });
    if (stream === undefined) {
      const message = 'the reply needs a dedicated stream, and the caller allows no more streams';
      throw RpcError.of('STREAM_LIMIT', message, { maybeExecuted: true });
    }
    this.owner.probes.govern(stream);
    try {
      writePreamble(stream.out, STREAM_KIND.REPLY, 2);
      writeReplyFrame(stream.out, callId, load, payload, compressed, headers);
    } catch (error) {
      stream.end();
      throw error;
    }
    return stream;
  }

  error(
    callId: number,
    load: number,
    error: RpcError,
    dialect: Dialect,
    now: boolean,
    headers?: Readonly<Record<string, string>>,
  ): void {
    const mark = beginFrame(this.out, FRAME.ERROR, 0, callId);
    writeErrorBody(this.out, load, error, dialect, headers);
    endFrame(this.out, mark);
    this.flush(now);
  }

  flush(now: boolean): void {
    this.owner.heartbeats.onSent();
    if (!this.isPaused && this.out.length > LIMITS.streamBufferHighWaterBytes) {
      this.isPaused = true;
      this.owner.countPausedLane(1);
      this.stream.pause();
    }
    // Replies of synchronous handlers are sent together, after all requests of one delivery have been read.
    if (now && this.isReading) this.flushAfterReading = true;
    else this.stream.flush(now);
  }
}

/** The part of a connection that its lanes use. */
export interface ServerLaneOwner {
  readonly connection: Pick<Connection, 'openStream'>;
  readonly heartbeats: { onSent(): void };
  readonly probes: Pick<DelayProbes, 'govern'>;
  /** Like `FrameSink.onFrame`, with the lane on which the frame has arrived. */
  onLaneFrame(lane: ServerLane, ...frame: Parameters<FrameSink['onFrame']>): boolean;
  /** A lane stops (1) or resumes (-1) reading, because of its unsent replies. */
  countPausedLane(by: 1 | -1): void;
  onLaneFault(fault: FrameFault | 'ended' | 'reset'): void;
}

/** The size of a reply's payload. */
export function bodyBytes(body: Payload): number {
  return body instanceof Uint8Array ? messageSize(body, 0, body.length) : countedBytes(body);
}

/**
 * Appends headers to the frame that begins at `mark`, or removes the frame when they cannot be sent.
 *
 * @throws RpcError `INPUT_INVALID`
 */
export function writeHeadersOf(out: SendBuffer, mark: number, headers: Readonly<Record<string, string>>): void {
  try {
    writeHeaders(out, headers);
  } catch (error) {
    abandonFrame(out, mark);
    throw error;
  }
}

/**
 * Appends a REPLY frame.
 *
 * @throws RpcError `INPUT_INVALID` when the headers cannot be sent; nothing is appended then
 */
function writeReplyFrame(
  out: SendBuffer,
  callId: number,
  load: number,
  payload: Payload,
  compressed: boolean,
  headers: Readonly<Record<string, string>> | undefined,
): void {
  const flags = (compressed ? FLAG.COMPRESSED : 0) | (headers === undefined ? 0 : FLAG.HEADERS);
  const mark = beginFrame(out, FRAME.REPLY, flags, callId);
  const at = out.reserve(2);
  out.bytes.writeUInt16BE(load, at);
  out.commit(2);
  if (headers !== undefined) writeHeadersOf(out, mark, headers);
  appendPayload(out, payload);
  endFrame(out, mark);
}
