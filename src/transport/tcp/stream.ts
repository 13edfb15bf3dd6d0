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
 * RST_STREAM would end both directions, and Node.js closes a session that receives many. So `reset` and `stop` are notices, and every
 * direction ends with END_STREAM. A side that resets delays its END_STREAM until the peer has answered with a stop. So an END_STREAM
 * that reaches a reader is always a FIN.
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
  /** The notices that wait for `attach`. */
  private early: [type: number, code: number][] | undefined;
  private localDone: boolean;
  private ending = false;
  private drainOwed = false;
  /** The bytes of `out` that are counted as unsent, and those of the one write that the session has not sent yet. */
  private countedBytes = 0;
  private writingBytes = 0;
  private remoteDone: boolean;
  private paused = false;
  /** Data that the handler has not got yet. While there is some, the session extends no window. */
  private readonly queue: Buffer[] = [];
  private hasFinArrived = false;
  /** The memory of received data, here and in the session, and of a message that the handler has in part. */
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

  /** Whether the handler has more to get. */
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
    // Data that came with the request is buffered already.
    if (wire.readableLength > 0) this.countArrival(wire.readableLength);
    // A paused readable has no event for new data, which has to be counted all the same.
    const push = wire.push.bind(wire);
    wire.push = (chunk: Buffer | null) => push(chunk === null ? null : this.onArrival(chunk));
    // If the end has arrived too, Node.js has added a listener that destroys the stream. `onEnd` has to run first.
    wire.on('data', this.onData).prependListener('end', this.onEnd).on('close', this.onClose);
    for (const [type, code] of this.early ?? []) link.notify(type, this.id, code);
    if (this.localDone && isUnidirectional(this.id) && this.early?.[0]?.[0] !== NOTICE.RESET) wire.end();
    else this.host.sendLater(this);
  }

  /** Passes the next bytes to the session, unless it or the socket still has some. With `isLast` it does so regardless. */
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
        // The session keeps the bytes, and `out` reuses its block.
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

  /** Passes waiting data to the handler, for as long as the connection may read in this event-loop iteration. */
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

  /** The link has ended. Takes what the session has received, before that is destroyed. */
  salvage(): void {
    while (this.wire?.destroyed === false && this.wire.read() !== null);
  }

  /** The connection has ended. All methods do nothing from now on. */
  abandon(): void {
    this.dropUnsent();
    this.dropUnread();
  }

  private notify(type: number, code: number): void {
    if (this.link !== undefined) this.link.notify(type, this.id, code);
    else if (!this.isAnnounced && this.localDone && this.remoteDone) this.host.retire(this);
    else {
      this.early = [...(this.early ?? []), [type, code]];
      // A peer that knows nothing of the stream sends nothing on it, so a stop can wait.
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

  /** A chunk is a view of all that was read from the socket with it. One that has to wait must not keep that alive. */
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

/** What streams need of their connection. */
export interface StreamHost {
  readonly isOpen: boolean;
  readonly buffers: Account;
  readonly counters: EndpointCounters;
  /** This may close connections, also this one. */
  countUnsent(changeBytes: number): void;
  /** Has the stream attached to a link. */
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
  /** No handler gets more data in this event-loop iteration. */
  endTurn(): void;
  retire(stream: TcpStream): void;
}

/** Ids are those of QUIC (RFC 9000, section 2.1). */
export function isUnidirectional(id: number): boolean {
  return (id & 2) !== 0;
}

const WRITE_BYTES_MAX = 256 * 1024;
/** About what a received chunk takes in addition to its bytes. A peer can send them one by one. */
const CHUNK_BYTES = 256;
const NOTHING = Buffer.alloc(0);
const SENT = { control: 'controlBytesSent', data: 'dataBytesSent', bulk: 'bulkBytesSent' } as const;
const RECEIVED = { control: 'controlBytesReceived', data: 'dataBytesReceived', bulk: 'bulkBytesReceived' } as const;
