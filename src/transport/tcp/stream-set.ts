import type { ClientHttp2Session, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import { LIMITS, loopBudget } from '../../base/index.js';
import { setImmediate } from '../../system/index.js';
import { firstStreamIds, isOwnStream, type StreamKind, streamKind } from '../base-stream.js';
import type { BufferAccount, BufferOwner } from '../buffer-budget.js';
import { type CloseReason, overloaded, UNSENT_LIMIT_MESSAGE } from '../close-reasons.js';
import {
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from '../connection.js';
import type { EndpointCounters } from '../endpoint-counters.js';
import { ReadSlice } from '../read-slice.js';
import type { TcpContext } from './context.js';
import { ignoreError, type TcpLink } from './link.js';
import { TcpStream, type TcpStreamHost } from './stream.js';
import { NOTICE, streamIdIn } from './wire.js';

/** The streams of one connection: their ids and limits, their links, and when they send and read. */
export class TcpStreamSet implements TcpStreamHost {
  readonly buffers: BufferAccount;
  readonly counters: EndpointCounters;
  /** How many streams this side may open now. */
  readonly left = { bidirectional: 0, unidirectional: 0 };
  private readonly slice: ReadSlice;
  /** Separate, so that a transfer cannot use up the reading time of small calls. */
  private readonly bulkSlice: ReadSlice;
  private isOpen = true;
  /** Stream bytes that the kernel has not accepted yet. */
  unsentBytes = 0;
  private readonly carrier: TcpStreamCarrier;
  private readonly context: TcpContext;
  private readonly byId = new Map<number, TcpStream>();
  private readonly nextId: Record<StreamKind, number>;
  /** The peer's streams that count against its limit, and how many of them have ended since the last credit. */
  private readonly accepted = { bidirectional: 0, unidirectional: 0 };
  private readonly ended = { bidirectional: 0, unidirectional: 0 };
  private readonly toSend = new Set<TcpStream>();
  private readonly toRead = new Set<TcpStream>();
  private readonly toAnnounce = new Set<TcpStream>();
  /** Streams waiting for their link to open, and streams waiting for its backlog to shrink. */
  private readonly awaitingLink = new Map<TcpStream, TrafficClass>();
  private readonly congested = new Set<TcpStream>();
  private isScheduled = false;

  constructor(carrier: TcpStreamCarrier, context: TcpContext) {
    this.carrier = carrier;
    this.context = context;
    this.counters = context.counters;
    this.buffers = context.buffers.open(carrier);
    this.nextId = firstStreamIds(carrier.initiator);
    this.slice = new ReadSlice(context.clock, context.budget);
    this.bulkSlice = new ReadSlice(context.clock, loopBudget(context.clock, 'bulk'));
  }

  /** Whether any stream has undelivered data. */
  get hasUndelivered(): boolean {
    return this.toRead.size > 0;
  }

  /** Returns `undefined` if the peer's stream limit is reached. */
  open(trafficClass: TrafficClass, handler: StreamHandler, kind: StreamKind): Stream | undefined {
    if (this.left[kind] <= 0) return undefined;
    const stream = new TcpStream(this, this.nextId[kind], true, trafficClass, handler);
    this.left[kind] -= 1;
    this.nextId[kind] += 4;
    this.byId.set(stream.id, stream);
    return stream;
  }

  /** The client has sent the request for a stream that it opened, or for one that this side announced. */
  onRequest(link: TcpLink, http2Stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const id = streamIdIn(headers);
    let stream: TcpStream | undefined;
    if (id !== undefined) stream = this.isOwn(id) ? this.byId.get(id) : this.accept(id);
    if (stream?.isAnnounced !== true || stream.link !== undefined) {
      link.closeForViolation('the peer has requested a stream that is unknown, in use, or beyond transport.streamsMax');
    } else if (http2Stream.destroyed || http2Stream.closed) link.onStreamBroken();
    else {
      http2Stream.respond({ ':status': 200 });
      stream.attach(link, http2Stream);
      if (!this.isOwn(stream.id)) this.notifyHandler(stream);
    }
  }

  onNotice(link: TcpLink, type: number, id: number, value: number): void {
    if (type === NOTICE.CREDIT) this.left[streamKind(id)] += value;
    else if (type === NOTICE.OPEN) {
      const stream = this.carrier.initiator && !this.isOwn(id) ? this.accept(id) : undefined;
      if (stream === undefined) {
        link.closeForViolation('the peer has announced a stream that is in use, or beyond transport.streamsMax');
        return;
      }
      this.sendRequest(stream, TRAFFIC_CLASSES[value] ?? 'data');
      this.notifyHandler(stream);
    } else if (this.byId.get(id)?.link === link) this.byId.get(id)?.onNotice(type, value);
  }

  /** The link for a class has opened, or has failed and another link carries the class. */
  onLinkSettled(): void {
    for (const [stream, trafficClass] of [...this.awaitingLink]) {
      this.awaitingLink.delete(stream);
      this.sendRequest(stream, trafficClass);
    }
  }

  onLinkDrained(): void {
    for (const stream of this.congested) this.sendLater(stream);
    this.congested.clear();
  }

  /** The peer has closed the link. Data already received is still delivered. */
  drainReceived(link: TcpLink): void {
    for (const stream of this.byId.values()) if (stream.link === link) stream.drainReceived();
    this.schedule();
  }

  /** The connection has ended. With `flushes`, each stream first writes its next chunk to its link. */
  close(flushes: boolean): void {
    this.isOpen = false;
    this.buffers.close();
    for (const stream of this.byId.values()) {
      if (flushes) stream.send(true);
      stream.abandon();
    }
    for (const each of [this.byId, this.toSend, this.toRead, this.toAnnounce, this.awaitingLink, this.congested])
      each.clear();
    this.unsentBytes = 0;
  }

  countUnsent(changeBytes: number): void {
    if (!this.isOpen) return;
    this.unsentBytes += changeBytes;
    this.buffers.changeUnsent(changeBytes);
    if (changeBytes > 0 && this.unsentBytes > LIMITS.connectionBufferBytesMax) {
      this.carrier.closeWith(overloaded(UNSENT_LIMIT_MESSAGE));
    }
  }

  announce(stream: TcpStream): void {
    if (stream.isAnnounced || !this.isOpen || !this.byId.has(stream.id)) return;
    stream.isAnnounced = true;
    if (this.carrier.initiator) this.sendRequest(stream, stream.linkClass);
    else this.carrier.linkFor('control')?.notify(NOTICE.OPEN, stream.id, TRAFFIC_CLASSES.indexOf(stream.linkClass));
  }

  announceLater(stream: TcpStream): void {
    this.toAnnounce.add(stream);
    this.schedule();
  }

  sendLater(stream: TcpStream): void {
    this.toSend.add(stream);
    this.schedule();
  }

  sendWhenDrained(stream: TcpStream): void {
    this.congested.add(stream);
  }

  readLater(stream: TcpStream): void {
    this.toRead.add(stream);
    this.schedule();
  }

  sliceOf({ link }: TcpStream): ReadSlice {
    return link?.isBulk === true ? this.bulkSlice : this.slice;
  }

  readNow(stream: TcpStream): void {
    const slice = this.sliceOf(stream);
    slice.begin();
    try {
      stream.read();
    } catch (error) {
      this.carrier.failWith(error);
    }
    slice.check();
    slice.end();
    this.schedule();
  }

  retire(stream: TcpStream): void {
    if (!this.byId.delete(stream.id)) return;
    const kind = streamKind(stream.id);
    this.congested.delete(stream);
    if (!stream.isAnnounced) this.left[kind] += 1;
    else if (!this.isOwn(stream.id)) {
      this.buffers.change(-STREAM_BYTES);
      this.ended[kind] += 1;
      this.schedule();
    }
  }

  private isOwn(id: number): boolean {
    return isOwnStream(id, this.carrier.initiator);
  }

  /** Creates a peer-initiated stream. Returns `undefined` if the peer may not open it. */
  private accept(id: number): TcpStream | undefined {
    const kind = streamKind(id);
    if (this.byId.has(id) || this.accepted[kind] >= this.context.options.streamsMax) return undefined;
    const stream = new TcpStream(this, id, false, 'data', SILENT_STREAM_HANDLER);
    this.accepted[kind] += 1;
    this.byId.set(id, stream);
    return stream;
  }

  private notifyHandler(stream: TcpStream): void {
    this.buffers.change(STREAM_BYTES);
    if (this.isOpen) stream.handler = this.carrier.onStream(stream);
  }

  /** Sends a stream's request on the link for a class. Clients only. */
  private sendRequest(stream: TcpStream, trafficClass: TrafficClass): void {
    const link = this.carrier.linkFor(trafficClass);
    if (link === undefined) this.awaitingLink.set(stream, trafficClass);
    else if (!link.isEnded && link.session?.destroyed === false) {
      const http2Stream = (link.session as ClientHttp2Session).request({ ':method': 'POST', ':path': `/${stream.id}` });
      stream.attach(link, http2Stream.on('error', ignoreError));
    }
  }

  private schedule(): void {
    if (this.isScheduled || !this.isOpen) return;
    this.isScheduled = true;
    setImmediate(this.runDeferred);
  }

  /** Runs deferred reads, and sends everything written in this event-loop iteration. */
  private readonly runDeferred = (): void => {
    this.slice.reset();
    this.bulkSlice.reset();
    try {
      // A stream with more data is re-added at the end, so that streams are read round-robin.
      for (const stream of this.toRead) {
        if (this.sliceOf(stream).isOver) continue;
        this.toRead.delete(stream);
        this.readNow(stream);
      }
      for (const stream of this.toAnnounce) this.announce(stream);
      this.toAnnounce.clear();
      for (const stream of this.toSend) {
        this.toSend.delete(stream);
        stream.send();
      }
      this.grantCredit('bidirectional', 0);
      this.grantCredit('unidirectional', 2);
      this.carrier.onIterationEnd();
    } catch (error) {
      this.carrier.failWith(error);
    }
    this.isScheduled = false;
    const hasRead = this.slice.spentMs > 0 || this.bulkSlice.spentMs > 0;
    if (this.toRead.size > 0 || this.toAnnounce.size > 0 || hasRead) this.schedule();
  };

  private grantCredit(kind: StreamKind, id: number): void {
    const count = this.ended[kind];
    if (count === 0) return;
    this.accepted[kind] -= count;
    this.ended[kind] = 0;
    this.carrier.linkFor('control')?.notify(NOTICE.CREDIT, id, count);
  }
}

/** What the streams need from their connection. */
export interface TcpStreamCarrier extends BufferOwner {
  readonly initiator: boolean;
  /** Returns `undefined` during the link's handshake; `onLinkSettled` is called afterwards. */
  linkFor(trafficClass: TrafficClass): TcpLink | undefined;
  /** Returns the handler for a stream that the peer has opened. */
  onStream(stream: Stream): StreamHandler;
  onIterationEnd(): void;
  closeWith(reason: CloseReason): void;
  /** Closes the connection after an exception in its own code or in a handler. */
  failWith(error: unknown): void;
}

/** The approximate memory of a stream, here and in the session. A peer can open many and leave them idle. */
const STREAM_BYTES = 6_144;
