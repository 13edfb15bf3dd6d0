import type { Http2Stream } from 'node:http2';
import { blocks } from '../../base/index.js';
import { BaseStream, isUnidirectional } from '../base-stream.js';
import type { BufferAccount } from '../buffer-budget.js';
import type { StreamHandler, TrafficClass } from '../connection.js';
import { countReceived, countSent, type EndpointCounters } from '../endpoint-counters.js';
import type { ReadSlice } from '../read-slice.js';
import type { TcpLink } from './link.js';
import { NOTICE } from './wire.js';

/**
 * A stream, carried by one HTTP/2 request and its response.
 *
 * RST_STREAM would end both directions, and Node.js closes a session that receives many. So `reset` and `stop` are
 * notices, and every direction ends with END_STREAM. A side that resets delays its END_STREAM until the peer has
 * responded with a stop, so an END_STREAM that reaches a reader is always a FIN.
 */
export class TcpStream extends BaseStream {
  /** The class with which the stream was opened. It selects the link, and a change of class does not move the stream. */
  readonly linkClass: TrafficClass;
  link: TcpLink | undefined;
  private readonly host: TcpStreamHost;
  private http2Stream: Http2Stream | undefined;
  private isHttp2Closed = false;
  /** Notices queued until `attach`. */
  private pendingNotices: [type: number, code: number][] | undefined;
  /** The bytes of the single write pending in the session. They still count as unsent. */
  private writingBytes = 0;
  /** Data not yet delivered to the handler. While there is any, the session does not extend the window. */
  private readonly queue: Buffer[] = [];
  private hasFinArrived = false;
  /** The memory of received data, here and in the session. */
  private bufferedBytes = 0;

  constructor(host: TcpStreamHost, id: number, isOwn: boolean, trafficClass: TrafficClass, handler: StreamHandler) {
    super(id, isOwn, trafficClass, handler, host.buffers);
    this.host = host;
    this.linkClass = trafficClass;
  }

  /** Whether there is more to deliver to the handler. */
  get isReadable(): boolean {
    return !this.remoteDone && !this.paused && (this.queue.length > 0 || this.hasFinArrived);
  }

  isTurnOver(): boolean {
    return this.host.sliceOf(this).check();
  }

  override admit(bytes: number): number {
    const admitted = super.admit(bytes);
    if (admitted === 0 && bytes > 0) this.host.counters.transferWaits += 1;
    return admitted;
  }

  override discardUnread(): void {
    super.discardUnread();
    this.queue.length = 0;
    this.countBuffered(-this.bufferedBytes);
    this.http2Stream?.resume();
  }

  protected onFlush(addedBytes: number, now: boolean): void {
    this.host.countUnsent(addedBytes);
    if (now && this.http2Stream !== undefined && !this.needsDrain) this.send();
    else if (this.writingBytes === 0) this.host.sendLater(this);
  }

  protected onUnsentDiscarded(bytes: number): void {
    this.host.countUnsent(-bytes);
  }

  protected onResume(): void {
    if (this.isReadable) this.host.readLater(this);
  }

  protected sendAbort(type: 'reset' | 'stop', code: number): void {
    if (type === 'reset') this.notify(NOTICE.RESET, code);
    else {
      if (!this.hasFinArrived) this.notify(NOTICE.STOP, code);
      this.retireIfDone();
    }
  }

  /** Takes over the HTTP/2 stream. */
  attach(link: TcpLink, http2Stream: Http2Stream): void {
    this.link = link;
    this.http2Stream = http2Stream;
    // Data that arrived with the request is already buffered.
    if (http2Stream.readableLength > 0) this.countArrival(http2Stream.readableLength);
    // A paused readable emits no event for new data, which must still be counted.
    const push = http2Stream.push.bind(http2Stream);
    http2Stream.push = (chunk: Buffer | null) => push(chunk === null ? null : this.onArrival(chunk));
    // If the end has arrived too, Node.js has added a listener that destroys the stream. `onEnd` must run first.
    http2Stream.on('data', this.onData).prependListener('end', this.onEnd).on('close', this.onClose);
    for (const [type, code] of this.pendingNotices ?? []) link.notify(type, this.id, code);
    if (this.localDone && isUnidirectional(this.id) && this.pendingNotices?.[0]?.[0] !== NOTICE.RESET)
      http2Stream.end();
    else this.host.sendLater(this);
  }

  /** Writes the next chunk to the session, unless it or the socket has a backlog. `isLast` ignores the backlog. */
  send(isLast = false): void {
    const { http2Stream, link, out, host } = this;
    if (this.localDone || (this.flushedBytes === 0 && !this.ending)) return;
    if (http2Stream === undefined || link === undefined) host.announce(this);
    else if (link.isEnded || !http2Stream.writable || (this.writingBytes > 0 && !isLast)) return;
    else if (link.isCongested && !isLast) host.sendWhenDrained(this);
    else {
      const wanted = Math.min(this.flushedBytes, WRITE_BYTES_MAX);
      const size = isLast ? wanted : this.admit(wanted);
      if (size > 0) {
        link.onStreamWrite();
        this.writingBytes += size;
        // The session reports no stream's window, but completes a write only when the window has allowed it.
        this.isBlocked = true;
        countSent(host.counters, this.trafficClass, size);
        this.writeCopy(http2Stream, out.view(size));
        this.consume(size);
      }
      if (this.ending && this.flushedBytes === 0) {
        this.localDone = true;
        http2Stream.end();
      }
      if (!isLast) this.notifyIfDrained();
    }
  }

  /** Delivers queued data to the handler, until the connection's time slice for this event-loop iteration ends. */
  read(): void {
    const { queue, host } = this;
    const slice = host.sliceOf(this);
    while (this.isReadable && !slice.isOver) {
      const data = queue.shift() ?? NOTHING;
      if (data !== NOTHING) this.countBuffered(-data.length - CHUNK_BYTES);
      const fin = this.hasFinArrived && queue.length === 0;
      this.remoteDone = fin;
      this.handler.onData(data, fin);
      if (this.held === undefined) continue;
      const rest = this.held.data;
      this.held = undefined;
      queue.unshift(rest);
      slice.isOver = true;
      this.countBuffered(rest.length + CHUNK_BYTES);
    }
    if (this.isReadable) host.readLater(this);
    if (this.remoteDone) this.retireIfDone();
    else if (queue.length > 0) this.http2Stream?.pause();
    else this.http2Stream?.resume();
  }

  onNotice(type: number, code: number): void {
    if (type === NOTICE.RESET && !this.remoteDone) {
      this.stop(code);
      this.handler.onReset(code);
    } else if (type === NOTICE.STOP) {
      const wasSending = !this.localDone;
      this.discardUnsent();
      if (this.http2Stream?.writable === true) this.http2Stream.end();
      if (wasSending) this.handler.onStopped(code);
    }
  }

  /** The link has ended. Drains what the session has received, before the session is destroyed. */
  drainReceived(): void {
    while (this.http2Stream?.destroyed === false && this.http2Stream.read() !== null);
  }

  private notify(type: number, code: number): void {
    if (this.link !== undefined) this.link.notify(type, this.id, code);
    else if (!this.isAnnounced && this.isDone) this.host.retire(this);
    else {
      this.pendingNotices = [...(this.pendingNotices ?? []), [type, code]];
      // A peer sends nothing on a stream that it does not know, so a stop can wait.
      if (type === NOTICE.RESET) this.host.announceLater(this);
    }
  }

  /** The session keeps the bytes until it has sent them, but `out` reuses its block. */
  private writeCopy(http2Stream: Http2Stream, bytes: Buffer): void {
    if (2 * bytes.length < Buffer.poolSize) {
      http2Stream.write(Buffer.from(bytes), this.onWritten);
      return;
    }
    const block = blocks.acquire(bytes.length);
    http2Stream.write(block.subarray(0, bytes.copy(block)), () => {
      // A destroyed stream may complete a write that the session still refers to.
      if (!http2Stream.destroyed) blocks.release(block);
      this.onWritten();
    });
  }

  private readonly onWritten = (): void => {
    const { writingBytes } = this;
    this.writingBytes = 0;
    this.isBlocked = false;
    if (this.link !== undefined) this.link.pendingWrites -= 1;
    this.host.countUnsent(-writingBytes);
    if (!this.localDone && (this.flushedBytes > 0 || this.ending)) this.host.sendLater(this);
  };

  /** A chunk is a view of a whole socket read. One that has to be queued is copied, so as not to retain that buffer. */
  private onArrival(chunk: Buffer): Buffer {
    this.link?.onStreamData();
    if (chunk.length > 0) this.countArrival(chunk.length);
    const isWasteful = this.queue.length > 0 && 2 * chunk.length < chunk.buffer.byteLength;
    return isWasteful ? Buffer.from(new Uint8Array(chunk).buffer) : chunk;
  }

  private countArrival(bytes: number): void {
    if (this.remoteDone) return;
    countReceived(this.host.counters, this.trafficClass, bytes);
    this.countBuffered(bytes + CHUNK_BYTES);
  }

  private readonly onData = (chunk: Buffer): void => {
    if (this.remoteDone) return;
    this.queue.push(chunk);
    this.host.readNow(this);
  };

  private readonly onEnd = (): void => {
    // Node.js also ends the readable of a stream that is reset or destroyed.
    if (this.http2Stream?.destroyed !== false || this.http2Stream.rstCode) return;
    this.hasFinArrived = true;
    this.host.readNow(this);
  };

  private readonly onClose = (): void => {
    this.isHttp2Closed = true;
    if (this.hasFinArrived && this.localDone) this.retireIfDone();
    else this.link?.onStreamBroken();
  };

  private countBuffered(bytes: number): void {
    const change = Math.max(bytes, -this.bufferedBytes);
    this.bufferedBytes += change;
    this.host.buffers.change(change);
  }

  private retireIfDone(): void {
    if (!this.isHttp2Closed || !this.isDone) return;
    this.countBuffered(-this.bufferedBytes);
    this.keep(Number.NEGATIVE_INFINITY);
    this.host.retire(this);
  }
}

/** What streams need from their connection. */
export interface TcpStreamHost {
  readonly buffers: BufferAccount;
  readonly counters: EndpointCounters;
  sliceOf(stream: TcpStream): ReadSlice;
  /** May close connections, including this one. */
  countUnsent(changeBytes: number): void;
  /** Arranges for the stream to be attached to a link. */
  announce(stream: TcpStream): void;
  announceLater(stream: TcpStream): void;
  /** Calls `send` at the end of this event-loop iteration. */
  sendLater(stream: TcpStream): void;
  sendWhenDrained(stream: TcpStream): void;
  /** Calls `read`, and catches what the handler throws. */
  readNow(stream: TcpStream): void;
  readLater(stream: TcpStream): void;
  retire(stream: TcpStream): void;
}

const WRITE_BYTES_MAX = 256 * 1024;
/** The approximate memory overhead of a received chunk. A peer can send one byte per chunk. */
const CHUNK_BYTES = 256;
const NOTHING = Buffer.alloc(0);
