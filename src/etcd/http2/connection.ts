import type { Socket } from 'node:net';
import type { Clock } from '../../base/index.js';
import type { ChunkScheduler } from '../../system/index.js';
import { nextTick } from '../../system/index.js';
import {
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  FRAME_BYTES,
  frameOf,
  protocolError,
  readSettings,
  SETTING,
  settingsFrame,
  uint32,
  unpadded,
  WINDOW_BYTES_INITIAL,
  WINDOW_BYTES_MAX,
} from './frame.js';
import { checkPriority, type HeaderBlock, HeaderBlocks, Http2FrameReader } from './frame-reader.js';
import { FIELD } from './header-decoder.js';
import { type Http2StreamHost, type Http2StreamReader, ServerStream } from './stream.js';

/** Receives each new stream with its headers, and returns its reader. */
export type AcceptStream = (stream: ServerStream, headers: ReadonlyMap<string, string>) => Http2StreamReader;

/**
 * The server side of an HTTP/2 connection (RFC 9113), limited to the features that gRPC needs. It creates no Node.js
 * streams, and batches ready replies into one write, so a call costs 25 % of the CPU time of `node:http2`.
 *
 * Memory use is bounded whatever a client sends: the number of streams, their headers and the send queue are limited.
 * It stops reading from a client that does not read its replies.
 */
export class Http2Connection implements Http2StreamHost {
  /** The connection's send window (section 5.2.1). */
  sendWindow = WINDOW_BYTES_INITIAL;
  streamWindow = WINDOW_BYTES_INITIAL;
  frameBytesMax = FRAME_BYTES;
  /** Bytes on all streams that are blocked by flow control. */
  queuedBytes = 0;
  private readonly socket: Socket;
  private readonly accept: AcceptStream;
  private readonly reader = new Http2FrameReader((type, flags, stream, payload) =>
    this.frame(type, flags, stream, payload),
  );
  private readonly headers = new HeaderBlocks();
  private readonly waste: UnproductiveFrameLimit;
  private readonly chunkScheduler: ChunkScheduler;
  /** Whether a received chunk is queued. Nothing else is read until then. */
  private isWaiting = false;
  private readonly streams = new Map<number, ServerStream>();
  /**
   * The streams that the server has reset most recently. The client may not have received the reset yet, so its frames
   * on them are ignored (section 5.1). At most `STREAMS_MAX` are kept, because a client cannot have more streams open.
   */
  private readonly abandoned = new Set<number>();
  private lastStream = 0;
  private outgoing: Buffer[] = [];
  private outgoingBytes = 0;
  private isFlushDue = false;
  /** Received bytes for which no WINDOW_UPDATE has been sent. */
  private received = 0;
  private framesRead = 0;
  private isClosing = false;
  private hasFailed = false;

  /** @param chunkScheduler is shared by all connections of a server */
  constructor(socket: Socket, accept: AcceptStream, clock: Pick<Clock, 'nowMs'>, chunkScheduler: ChunkScheduler) {
    this.waste = new UnproductiveFrameLimit(clock);
    this.chunkScheduler = chunkScheduler;
    this.socket = socket;
    this.accept = accept;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    socket.on('data', this.onChunk);
    socket.on('drain', () => {
      if (!this.isWaiting) socket.resume();
      this.sendWaiting();
    });
    socket.on('close', () => this.onClose());
    socket.on('error', () => socket.destroy());
    this.write(SERVER_PREFACE);
  }

  /** Bytes of replies that the client has not read yet. */
  get waitingBytes(): number {
    return this.socket.writableLength + this.outgoingBytes + this.queuedBytes;
  }

  /** Whether too many bytes are waiting for the client to read the socket, regardless of flow control. */
  get isBlocked(): boolean {
    return this.socket.writableLength + this.outgoingBytes > UNSENT_BYTES_MAX;
  }

  /** Sends a frame together with all others of this event-loop iteration. */
  write(frame: Buffer): void {
    this.outgoing.push(frame);
    this.outgoingBytes += frame.length;
    if (this.isFlushDue) return;
    this.isFlushDue = true;
    nextTick(this.flush);
  }

  /** The client is reading its replies. */
  onDataSent(bytes: number): void {
    this.sendWindow -= bytes;
    this.waste.onDataSent();
  }

  /** Tells the client that the server reads and sends nothing more on a stream. */
  reset(stream: number, code: number): void {
    this.write(frameOf(FRAME.reset, 0, stream, uint32(code)));
    this.abandoned.add(stream);
    if (this.abandoned.size <= STREAMS_MAX) return;
    for (const oldest of this.abandoned) {
      this.abandoned.delete(oldest);
      return;
    }
  }

  forget(stream: number): void {
    this.streams.delete(stream);
    if (this.isClosing && this.streams.size === 0) this.end();
  }

  /** Accepts no more streams, and closes the connection when the current ones have ended. */
  drain(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    this.write(frameOf(FRAME.goAway, 0, 0, uint32(this.lastStream, ERROR.none)));
    if (this.streams.size === 0) this.end();
  }

  /** Resets the streams on which the client could still send a request. */
  abortUnfinishedRequests(): void {
    for (const stream of this.streams.values()) if (!stream.hasClientEnded) stream.abort(ERROR.cancel);
  }

  private readonly flush = (): void => {
    this.isFlushDue = false;
    const { socket, outgoing: frames, outgoingBytes: bytes } = this;
    this.outgoing = [];
    this.outgoingBytes = 0;
    if (socket.destroyed || !socket.writable) return;
    if (frames.length === 1) socket.write(frames[0] as Buffer);
    else if (bytes <= COPIED_BYTES_MAX) socket.write(Buffer.concat(frames));
    else {
      socket.cork();
      for (const frame of frames) socket.write(frame);
      socket.uncork();
    }
    if (this.isBlocked) this.socket.pause();
  };

  private end(): void {
    this.flush();
    this.socket.end();
  }

  private onClose(): void {
    const streams = [...this.streams.values()];
    this.streams.clear();
    for (const stream of streams) stream.onReset();
  }

  private readonly onChunk = (chunk: Buffer): void => {
    if (this.chunkScheduler.hasTime(chunk.length)) this.chunkScheduler.run(chunk.length, () => this.receive(chunk));
    else this.receiveLater(chunk);
  };

  /** Reads a chunk, or the rest of one, when the connection is scheduled. */
  private receiveLater(chunk: Buffer): void {
    const { chunkScheduler, socket } = this;
    this.isWaiting = true;
    socket.pause();
    chunkScheduler.push(() => {
      this.isWaiting = false;
      if (socket.destroyed) return;
      chunkScheduler.run(Number.POSITIVE_INFINITY, () => this.receive(chunk));
      if (!this.isBlocked && !this.isWaiting) socket.resume();
    });
  }

  /** Whether the time slice is used up. Checked only occasionally, because a put (three frames) takes under 20 µs. */
  private readonly isOver = (): boolean => {
    this.framesRead += 1;
    return this.framesRead % FRAMES_PER_TIME_CHECK === 0 && this.chunkScheduler.isOver;
  };

  private receive(chunk: Buffer): void {
    if (this.hasFailed) return;
    try {
      if (this.reader.read(chunk, this.isOver)) this.receiveLater(EMPTY);
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.hasFailed = true;
      const why = Buffer.concat([uint32(this.lastStream, error.code), Buffer.from(error.message)]);
      this.write(frameOf(FRAME.goAway, 0, 0, why));
      this.end();
      this.socket.destroySoon();
      return;
    }
    if (this.received < CONNECTION_WINDOW_BYTES / 4) return;
    this.write(frameOf(FRAME.windowUpdate, 0, 0, uint32(this.received)));
    this.received = 0;
  }

  private frame(type: number, flags: number, id: number, payload: Buffer): void {
    if (this.headers.isUnfinished && type !== FRAME.continuation) {
      throw protocolError('a frame interrupts a header block');
    }
    switch (type) {
      case FRAME.data:
        this.onData(id, flags, payload);
        return;
      case FRAME.headers:
        if (id % 2 === 0) throw protocolError('clients use odd numbers for their streams');
        this.onHeaders(this.headers.begin(id, flags, payload));
        return;
      case FRAME.continuation:
        this.onHeaders(this.headers.proceed(id, flags, payload));
        return;
      case FRAME.priority:
        checkPriority(id, payload);
        return;
      case FRAME.reset:
        this.checkOpened(id);
        this.waste.spend();
        this.streams.get(id)?.onReset();
        return;
      case FRAME.settings:
        this.onSettings(flags, payload);
        return;
      case FRAME.pushPromise:
        throw protocolError('a client must not send PUSH_PROMISE');
      case FRAME.ping:
        if ((flags & FLAG.ack) !== 0) return;
        this.waste.spend();
        this.write(frameOf(FRAME.ping, FLAG.ack, 0, payload));
        return;
      case FRAME.windowUpdate:
        this.onWindowUpdate(id, payload.readUInt32BE(0) & WINDOW_BYTES_MAX);
        return;
      default:
    }
  }

  private checkOpened(id: number): void {
    if (id > this.lastStream || id % 2 === 0) throw protocolError('a frame belongs to a stream that has not begun');
  }

  private onData(id: number, flags: number, payload: Buffer): void {
    this.checkOpened(id);
    const isEnd = (flags & FLAG.endStream) !== 0;
    const bytes = unpadded(payload, flags);
    if (bytes.length === 0 && !isEnd) this.waste.spend();
    this.received += payload.length;
    const stream = this.streams.get(id);
    if (stream !== undefined) stream.receive(bytes, payload.length, isEnd);
    else if (!this.abandoned.has(id)) this.reset(id, ERROR.streamClosed);
  }

  private onHeaders(block: HeaderBlock | undefined): void {
    if (block === undefined) return;
    const { stream: id, isEnd, headers } = block;
    if (id > this.lastStream) {
      this.lastStream = id;
      this.open(block);
      return;
    }
    const stream = this.streams.get(id);
    if (stream !== undefined) {
      // A second block has the trailers, so it is the end and has no pseudo-headers (section 8.1).
      if (isEnd && !headers.isMalformed && headers.pseudo === 0) stream.receive(EMPTY, 0, true);
      else stream.abort(stream.hasClientEnded ? ERROR.streamClosed : ERROR.protocol);
    } else if (!this.abandoned.has(id)) {
      if (id === this.lastStream) throw new ConnectionError(ERROR.streamClosed, 'the stream is closed');
      throw protocolError('a new stream has a lower number than an earlier one');
    }
  }

  private open({ stream: id, isEnd, headers }: HeaderBlock): void {
    const length = headers.fields.get('content-length');
    const announced = length === undefined ? undefined : Number(length);
    const isShort = isEnd && announced !== undefined && announced > 0;
    if (headers.isMalformed || (headers.pseudo & REQUIRED) !== REQUIRED || isShort) {
      this.waste.spend();
      this.reset(id, ERROR.protocol);
      return;
    }
    if (this.streams.size >= STREAMS_MAX || this.isClosing) {
      this.waste.spend();
      this.reset(id, ERROR.refusedStream);
      return;
    }
    const stream = new ServerStream(this, id, this.streamWindow, announced);
    stream.hasClientEnded = isEnd;
    this.streams.set(id, stream);
    stream.reader = this.accept(stream, headers.fields);
    if (isEnd) stream.reader.end();
  }

  private onSettings(flags: number, payload: Buffer): void {
    if ((flags & FLAG.ack) !== 0) {
      if (payload.length > 0) throw new ConnectionError(ERROR.frameSize, 'an acknowledgement has settings');
      return;
    }
    this.waste.spend();
    const { windowBytes, frameBytes } = readSettings(payload);
    // The client learns that its settings are in effect before it receives data under them.
    this.write(SETTINGS_ACK);
    if (frameBytes !== undefined) this.frameBytesMax = Math.min(frameBytes, FRAME_BYTES_USED);
    if (windowBytes !== undefined) {
      const change = windowBytes - this.streamWindow;
      this.streamWindow = windowBytes;
      for (const stream of this.streams.values()) {
        if (!stream.growWindow(change)) throw new ConnectionError(ERROR.flowControl, 'a window is too large');
      }
    }
  }

  private onWindowUpdate(id: number, bytes: number): void {
    if (id !== 0) {
      this.checkOpened(id);
      const stream = this.streams.get(id);
      if (stream === undefined) return;
      if (bytes === 0) stream.abort(ERROR.protocol);
      else if (!stream.growWindow(bytes)) stream.abort(ERROR.flowControl);
      return;
    }
    if (bytes === 0) throw protocolError('WINDOW_UPDATE has an increment of 0');
    this.sendWindow += bytes;
    if (this.sendWindow > WINDOW_BYTES_MAX) throw new ConnectionError(ERROR.flowControl, 'a window is too large');
    if (this.queuedBytes > 0) this.sendWaiting();
  }

  private sendWaiting(): void {
    for (const stream of this.streams.values()) {
      if (this.sendWindow <= 0 || this.isBlocked) return;
      if (stream.waitingBytes > 0) stream.sendWaiting();
    }
  }
}

/**
 * Limits unproductive frames, which cost the server more than the client: streams that the client opens and resets
 * (CVE-2023-44487), and PING, SETTINGS and empty frames (CVE-2019-9512, 9515 and 9518).
 *
 * A client may send `WASTE_BURST` of them in a burst, and afterwards 100 per second plus one each time the server sends
 * it data. So a client can cancel all its calls, or send a PING after each reply to measure the connection.
 */
class UnproductiveFrameLimit {
  private readonly clock: Pick<Clock, 'nowMs'>;
  private left = WASTE_BURST;
  private countedAtMs: number;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.clock = clock;
    this.countedAtMs = clock.nowMs();
  }

  /** @throws ConnectionError `ENHANCE_YOUR_CALM` */
  spend(): void {
    if (this.left < 1) {
      const nowMs = this.clock.nowMs();
      this.left = Math.min(WASTE_BURST, this.left + ((nowMs - this.countedAtMs) * WASTE_PER_SECOND) / 1_000);
      this.countedAtMs = nowMs;
      if (this.left < 1) throw new ConnectionError(ERROR.enhanceYourCalm, 'too many unproductive frames and streams');
    }
    this.left -= 1;
  }

  /** The server has sent data. */
  onDataSent(): void {
    if (this.left < WASTE_BURST) this.left += 1;
  }
}

const EMPTY = Buffer.alloc(0);
/** The pseudo-headers that each request has. */
const REQUIRED = FIELD.method | FIELD.scheme | FIELD.path;
/** Maximum number of concurrent streams. gRPC clients wait when they have reached it. */
const STREAMS_MAX = 2_048;
const FRAME_BYTES_USED = 64 * 1024;
const STREAM_WINDOW_BYTES = 1024 * 1024;
const CONNECTION_WINDOW_BYTES = 8 * 1024 * 1024;
/** Above this many unsent bytes, the connection stops reading until the client catches up. */
const UNSENT_BYTES_MAX = 4 * 1024 * 1024;
const KEEP_ALIVE_MS = 30_000;
const FRAMES_PER_TIME_CHECK = 32;
/** Up to this size, copying frames into one buffer is faster than writing each separately. */
const COPIED_BYTES_MAX = 64 * 1024;
const SETTINGS_ACK = frameOf(FRAME.settings, FLAG.ack, 0, EMPTY);
const SERVER_PREFACE = Buffer.concat([
  settingsFrame([
    [SETTING.concurrentStreams, STREAMS_MAX],
    [SETTING.windowBytes, STREAM_WINDOW_BYTES],
  ]),
  frameOf(FRAME.windowUpdate, 0, 0, uint32(CONNECTION_WINDOW_BYTES - WINDOW_BYTES_INITIAL)),
]);
/** Twice the streams that a client may have open. */
export const WASTE_BURST = 4_096;
const WASTE_PER_SECOND = 100;
