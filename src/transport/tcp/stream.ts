import type { Http2Stream } from 'node:http2';
import { LIMITS, SendBuffer } from '../../base/index.js';
import type { Stream, StreamHandler, TrafficClass } from '../connection.js';
import type { EndpointCounters } from '../endpoint-counters.js';
import type { Account } from './context.js';
import type { Link } from './link.js';
import { NOTICE } from './wire.js';

/**
 * A stream, carried by one HTTP/2 request and its response.
 *
 * RST_STREAM would end both directions, and Node.js closes a session that receives many. So `reset` and `stop` are
 * notices, and every direction ends with END_STREAM. A side that resets delays its END_STREAM until the peer has
 * responded with a stop, so an END_STREAM that reaches a reader is always a FIN.
 */
export class TcpStream implements Stream {
  readonly id: number;
  readonly out = new SendBuffer();
  trafficClass: TrafficClass;
  handler: StreamHandler;
  /** Whether the peer knows the stream, or will soon. */
  isAnnounced: boolean;
  /** The link that carries the stream. A change of class does not move it. */
  link: Link | undefined;
  private readonly host: StreamHost;
  private wire: Http2Stream | undefined;
  private isWireClosed = false;
  /** Notices queued until `attach`. */
  private early: [type: number, code: number][] | undefined;
  private localDone: boolean;
  private ending = false;
  private drainOwed = false;
  /** The bytes of `out` that are counted as unsent, and those of the single write pending in the session. */
  private countedBytes = 0;
  private writingBytes = 0;
  private remoteDone: boolean;
  private paused = false;
  /** Data not yet delivered to the handler. While there is any, the session does not extend the window. */
  private readonly queue: Buffer[] = [];
  private hasFinArrived = false;
  /** The memory of received data, here and in the session, and of the handler's partially received message. */
  private heldBytes = 0;
  private keptBytes = 0;

  constructor(host: StreamHost, id: number, isOwn: boolean, trafficClass: TrafficClass, handler: StreamHandler) {
    this.host = host;
    this.id = id;
    this.trafficClass = trafficClass;
    this.handler = handler;
    this.isAnnounced = !isOwn;
    this.localDone = isUnidirectional(id) && !isOwn;
    this.remoteDone = isUnidirectional(id) && isOwn;
  }

  /** Whether there is more to deliver to the handler. */
  get isReadable(): boolean {
    return !this.remoteDone && !this.paused && (this.queue.length > 0 || this.hasFinArrived);
  }

  setClass(trafficClass: TrafficClass): void {
    this.trafficClass = trafficClass;
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.localDone) {
      this.out.clear();
      return;
    }
    const { length } = this.out;
    const addedBytes = length - this.countedBytes;
    if (length > LIMITS.streamBufferHighWaterBytes) this.drainOwed = true;
    this.countedBytes = length;
    this.host.countUnsent(addedBytes);
    if (now && this.wire !== undefined && !this.drainOwed) this.send();
    else if (this.writingBytes === 0) this.host.sendLater(this);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.flush();
  }

  reset(code: number): void {
    if (this.localDone) return;
    this.dropUnsent();
    this.notify(NOTICE.RESET, code);
  }

  stop(code: number): void {
    if (this.remoteDone) return;
    this.dropUnread();
    if (!this.hasFinArrived) this.notify(NOTICE.STOP, code);
    this.retireIfDone();
  }

  isTurnOver(): boolean {
    return this.host.isTurnOver();
  }

  putBack(rest: Buffer, fin: boolean): void {
    if (!this.host.isOpen || (this.remoteDone && !fin)) return;
    this.remoteDone = false;
    this.queue.unshift(Buffer.from(rest));
    this.hold(rest.length + CHUNK_BYTES);
    this.host.endTurn();
  }

  keep(bytes: number): boolean {
    const change = Math.max(bytes, -this.keptBytes);
    if (!this.host.buffers.keep(change)) return false;
    this.keptBytes += change;
    return true;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    if (this.isReadable) this.host.readLater(this);
  }

  /** Takes over the HTTP/2 stream. */
  attach(link: Link, wire: Http2Stream): void {
    this.link = link;
    this.wire = wire;
    // Data that arrived with the request is already buffered.
    if (wire.readableLength > 0) this.countArrival(wire.readableLength);
    // A paused readable emits no event for new data, which must still be counted.
    const push = wire.push.bind(wire);
    wire.push = (chunk: Buffer | null) => push(chunk === null ? null : this.onArrival(chunk));
    // If the end has arrived too, Node.js has added a listener that destroys the stream. `onEnd` must run first.
    wire.on('data', this.onData).prependListener('end', this.onEnd).on('close', this.onClose);
    for (const [type, code] of this.early ?? []) link.notify(type, this.id, code);
    if (this.localDone && isUnidirectional(this.id) && this.early?.[0]?.[0] !== NOTICE.RESET) wire.end();
    else this.host.sendLater(this);
  }

  /** Writes the next chunk to the session, unless it or the socket has a backlog. `isLast` ignores the backlog. */
  send(isLast = false): void {
    const { wire, link, out, host } = this;
    if (this.localDone || (this.countedBytes === 0 && !this.ending)) return;
    if (wire === undefined || link === undefined) host.announce(this);
    else if (link.isEnded || !wire.writable || (this.writingBytes > 0 && !isLast)) return;
    else if (link.isCongested && !isLast) host.sendWhenDrained(this);
    else {
      const size = Math.min(this.countedBytes, WRITE_BYTES_MAX);
      if (size > 0) {
        link.pendingWrites += 1;
        this.writingBytes += size;
        this.countedBytes -= size;
        host.counters[SENT[this.trafficClass]] += size;
        // Copy, because the session keeps the bytes and `out` reuses its block.
        wire.write(Buffer.from(out.view(size)), this.onWritten);
        out.consume(size);
      }
      if (this.ending && this.countedBytes === 0) {
        this.localDone = true;
        wire.end();
      }
      if (this.drainOwed && this.countedBytes <= LIMITS.streamBufferLowWaterBytes && !isLast) {
        this.drainOwed = false;
        this.handler.onDrained();
      }
    }
  }

  /** Delivers queued data to the handler, until the connection's time slice for this event-loop iteration ends. */
  read(): void {
    const { queue, host } = this;
    while (this.isReadable && host.mayRead()) {
      const data = queue.shift() ?? NOTHING;
      if (data !== NOTHING) this.hold(-data.length - CHUNK_BYTES);
      const fin = this.hasFinArrived && queue.length === 0;
      this.remoteDone = fin;
      this.handler.onData(data, fin);
    }
    if (this.isReadable) host.readLater(this);
    if (this.remoteDone) this.retireIfDone();
    else if (queue.length > 0) this.wire?.pause();
    else this.wire?.resume();
  }

  onNotice(type: number, code: number): void {
    if (type === NOTICE.RESET && !this.remoteDone) {
      this.stop(code);
      this.handler.onReset(code);
    } else if (type === NOTICE.STOP) {
      const wasSending = !this.localDone;
      this.dropUnsent();
      if (this.wire?.writable === true) this.wire.end();
      if (wasSending) this.handler.onStopped(code);
    }
  }

  /** The link has ended. Drains what the session has received, before the session is destroyed. */
  salvage(): void {
    while (this.wire?.destroyed === false && this.wire.read() !== null);
  }

  /** The connection has ended. All methods are no-ops from now on. */
  abandon(): void {
    this.dropUnsent();
    this.dropUnread();
  }

  private notify(type: number, code: number): void {
    if (this.link !== undefined) this.link.notify(type, this.id, code);
    else if (!this.isAnnounced && this.localDone && this.remoteDone) this.host.retire(this);
    else {
      this.early = [...(this.early ?? []), [type, code]];
      // A peer sends nothing on a stream that it does not know, so a stop can wait.
      if (type === NOTICE.RESET) this.host.announceLater(this);
    }
  }

  private readonly onWritten = (): void => {
    const { writingBytes } = this;
    this.writingBytes = 0;
    if (this.link !== undefined) this.link.pendingWrites -= 1;
    this.host.countUnsent(-writingBytes);
    if (!this.localDone && (this.countedBytes > 0 || this.ending)) this.host.sendLater(this);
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
    this.host.counters[RECEIVED[this.trafficClass]] += bytes;
    this.hold(bytes + CHUNK_BYTES);
  }

  private readonly onData = (chunk: Buffer): void => {
    if (this.remoteDone) return;
    this.queue.push(chunk);
    this.host.readNow(this);
  };

  private readonly onEnd = (): void => {
    // Node.js also ends the readable of a stream that is reset or destroyed.
    if (this.wire?.destroyed !== false || this.wire.rstCode) return;
    this.hasFinArrived = true;
    this.host.readNow(this);
  };

  private readonly onClose = (): void => {
    this.isWireClosed = true;
    if (this.hasFinArrived && this.localDone) this.retireIfDone();
    else this.link?.onStreamBroken();
  };

  private hold(bytes: number): void {
    const change = Math.max(bytes, -this.heldBytes);
    this.heldBytes += change;
    this.host.buffers.change(change);
  }

  private dropUnsent(): void {
    this.localDone = true;
    this.drainOwed = false;
    this.host.countUnsent(-this.countedBytes);
    this.countedBytes = 0;
    this.out.clear();
  }

  private dropUnread(): void {
    this.remoteDone = true;
    this.queue.length = 0;
    this.hold(-this.heldBytes);
    this.wire?.resume();
  }

  private retireIfDone(): void {
    if (!this.isWireClosed || !this.localDone || !this.remoteDone) return;
    this.hold(-this.heldBytes);
    this.keep(-this.keptBytes);
    this.host.retire(this);
  }
}

/** What streams need from their connection. */
export interface StreamHost {
  readonly isOpen: boolean;
  readonly buffers: Account;
  readonly counters: EndpointCounters;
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
  mayRead(): boolean;
  isTurnOver(): boolean;
  /** Stops delivering data to handlers for this event-loop iteration. */
  endTurn(): void;
  retire(stream: TcpStream): void;
}

/** Stream ids follow QUIC (RFC 9000, section 2.1). */
export function isUnidirectional(id: number): boolean {
  return (id & 2) !== 0;
}

const WRITE_BYTES_MAX = 256 * 1024;
/** The approximate memory overhead of a received chunk. A peer can send one byte per chunk. */
const CHUNK_BYTES = 256;
const NOTHING = Buffer.alloc(0);
const SENT = { control: 'controlBytesSent', data: 'dataBytesSent', bulk: 'bulkBytesSent' } as const;
const RECEIVED = { control: 'controlBytesReceived', data: 'dataBytesReceived', bulk: 'bulkBytesReceived' } as const;
