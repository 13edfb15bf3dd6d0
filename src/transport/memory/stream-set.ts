import { CLOSE_CODES, type Clock, FixedQueue, LIMITS, SendBuffer } from '../../base/index.js';
import { SILENT_STREAM_HANDLER, type Stream, type StreamHandler, type TrafficClass } from '../connection.js';
import type { SendScheduler } from '../send-scheduler.js';
import type { Frame, StreamKind } from './frame.js';
import type { MemoryNetworkOptions } from './options.js';

/**
 * The streams of one side of a connection. In each turn (see {@link SendScheduler}) it asks the scheduler which streams
 * may send how much, and sends all of it as one packet. A window, reopened by acknowledgements, limits the data in
 * flight.
 */
export class StreamSet {
  readonly carrier: StreamCarrier;
  readonly context: StreamContext;
  private readonly byId = new Map<number, MemoryStream>();
  private readonly nextIds: Record<StreamKind, number>;
  private readonly openCounts = { bidirectional: 0, unidirectional: 0 };
  private keptBytes = 0;
  readonly credits: Credits;
  private readonly scheduler: SendScheduler;
  private frames: Frame[] = [];
  private readonly finishing: MemoryStream[] = [];
  private inFlightBytes = 0;
  /** Pending bytes of all streams. */
  unsentBytes = 0;
  private turnRequested = false;
  private inTurn = false;

  constructor(carrier: StreamCarrier, context: StreamContext) {
    this.carrier = carrier;
    this.context = context;
    this.nextIds = carrier.initiator
      ? { bidirectional: 0, unidirectional: 2 }
      : { bidirectional: 1, unidirectional: 3 };
    this.credits = new Credits(context, (now) => (now ? this.turn() : this.requestTurn(false)));
    this.scheduler = context.options.scheduler();
    this.scheduler.setWindow(context.options.windowBytes);
  }

  /** Returns `undefined` if the peer's stream limit is reached. */
  open(kind: StreamKind, trafficClass: TrafficClass, handler: StreamHandler): Stream | undefined {
    if (this.openCounts[kind] >= this.context.options.streamsMax) return undefined;
    const id = this.nextIds[kind];
    this.nextIds[kind] += 4;
    this.openCounts[kind] += 1;
    return this.add(id, trafficClass, handler);
  }

  /** Handles a frame that concerns streams or their windows. */
  onFrame(frame: Frame): void {
    switch (frame.type) {
      case 'stream':
        this.streamOf(frame)?.receiveData(frame.data, frame.fin);
        break;
      case 'reset':
        this.streamOf(frame)?.receiveReset(frame.code);
        break;
      case 'stop':
        this.streamOf(frame)?.receiveStop(frame.code);
        break;
      case 'acknowledged':
        this.inFlightBytes -= frame.bytes;
        if (this.unsentBytes > 0) this.requestTurn(false);
        break;
      case 'consumed': {
        const stream = this.byId.get(frame.id);
        if (stream === undefined) break;
        stream.creditBytes += frame.bytes;
        if (stream.countedBytes > 0) this.requestTurn(false);
        break;
      }
      case 'streamsEnded':
        this.openCounts[frame.kind] -= frame.count;
    }
  }

  /** Reserves memory for partially received messages. Returns false, and reserves nothing, if over the limit. */
  keep(bytes: number): boolean {
    if (bytes > 0 && this.keptBytes + bytes > LIMITS.reassemblyBytesMax) return false;
    this.keptBytes += bytes;
    return true;
  }

  /** Forgets a stream if both of its directions have ended. */
  retire(stream: MemoryStream): void {
    if (!stream.localDone || !stream.remoteDone || !this.byId.delete(stream.id)) return;
    stream.keep(Number.NEGATIVE_INFINITY);
    if (!stream.isLocal) this.credits.endStream(stream.id, stream.unidirectional ? 'unidirectional' : 'bidirectional');
  }

  /** The connection has ended. */
  close(): void {
    this.byId.clear();
  }

  setClass(stream: MemoryStream): void {
    this.scheduler.setClass(stream.id, stream.trafficClass);
  }

  /** The stream has pending bytes or a pending FIN. */
  ready(stream: MemoryStream): void {
    const waitingBytes = stream.out.length;
    this.unsentBytes += waitingBytes - stream.countedBytes;
    stream.countedBytes = waitingBytes;
    if (waitingBytes > 0) this.scheduler.markReady(stream.id, waitingBytes);
    else if (stream.ending) this.finishing.push(stream);
    if (this.unsentBytes <= LIMITS.connectionBufferBytesMax) return;
    this.carrier.close(
      CLOSE_CODES.EXCESSIVE_LOAD,
      `more than ${LIMITS.connectionBufferBytesMax} bytes are buffered for a peer that does not read them`,
    );
  }

  /** Nothing more is sent on the stream. */
  drop(stream: MemoryStream): void {
    this.unsentBytes -= stream.countedBytes;
    stream.countedBytes = 0;
    this.finish(stream);
  }

  /** Sends a frame that needs no capacity. */
  queue(frame: Frame): void {
    this.frames.push(frame);
    this.requestTurn(false);
  }

  requestTurn(now: boolean): void {
    if (now && !this.inTurn) {
      this.turn();
    } else if (!this.turnRequested) {
      this.turnRequested = true;
      this.context.defer(this.requestedTurn);
    }
  }

  /** Sends everything that the windows and the scheduler allow. */
  turn(): void {
    if (!this.carrier.usable || this.inTurn) return;
    this.inTurn = true;
    this.sendBytes();
    this.sendFins();
    this.inTurn = false;
    this.credits.moveTo(this.frames);
    if (this.frames.length === 0) return;
    const frames = this.frames;
    this.frames = [];
    this.carrier.transmit(frames);
    if (this.scheduler.turnLimited) this.requestTurn(false);
  }

  private readonly requestedTurn = (): void => {
    this.turnRequested = false;
    this.turn();
  };

  /** Returns a frame's stream, or `undefined` if it has ended. A stream's first frame opens it on this side. */
  private streamOf(frame: { readonly id: number; readonly opens: boolean }): MemoryStream | undefined {
    if (!frame.opens) return this.byId.get(frame.id);
    const stream = this.add(frame.id, 'data', SILENT_STREAM_HANDLER);
    stream.setHandler(this.carrier.onStream(stream));
    return stream;
  }

  private add(id: number, trafficClass: TrafficClass, handler: StreamHandler): MemoryStream {
    const stream = new MemoryStream(this, id, trafficClass, handler);
    this.byId.set(id, stream);
    if (!stream.localDone) this.scheduler.add(id, trafficClass);
    return stream;
  }

  private sendBytes(): void {
    const { scheduler, carrier } = this;
    const { windowBytes } = this.context.options;
    scheduler.beginTurn();
    while (carrier.usable) {
      const pick = scheduler.pick(windowBytes - this.inFlightBytes);
      if (pick === null) return;
      const { streamId, bytesMax } = pick;
      const stream = this.byId.get(streamId);
      if (stream === undefined) scheduler.remove(streamId);
      else this.handOver(stream, bytesMax);
    }
  }

  private handOver(stream: MemoryStream, bytesMax: number): void {
    const bytes = Math.min(bytesMax, stream.creditBytes);
    if (bytes > 0) {
      const data = Buffer.from(stream.out.view(bytes));
      stream.out.consume(bytes);
      const fin = stream.ending && stream.out.length === 0;
      this.frames.push({ type: 'stream', id: stream.id, opens: stream.announce(), data, fin });
      stream.creditBytes -= bytes;
      stream.countedBytes -= bytes;
      this.unsentBytes -= bytes;
      this.inFlightBytes += bytes;
      this.scheduler.sent(stream.id, bytes, stream.countedBytes);
      if (fin) this.finish(stream);
    }
    if (bytes < bytesMax) this.scheduler.blocked(stream.id);
    stream.onSent();
  }

  private sendFins(): void {
    for (const stream of this.finishing) {
      if (stream.localDone || stream.countedBytes > 0) continue;
      this.frames.push({ type: 'stream', id: stream.id, opens: stream.announce(), data: NOTHING, fin: true });
      this.finish(stream);
    }
    this.finishing.length = 0;
  }

  private finish(stream: MemoryStream): void {
    stream.localDone = true;
    this.scheduler.remove(stream.id);
    this.retire(stream);
  }
}

/** What streams need from their connection. */
export interface StreamCarrier {
  readonly initiator: boolean;
  readonly usable: boolean;
  /** Returns the handler for a stream that the peer has opened. */
  onStream(stream: Stream): StreamHandler;
  transmit(frames: readonly Frame[]): void;
  close(code: number, reason: string): void;
}

/** What the streams of an endpoint share. */
export interface StreamContext {
  readonly options: MemoryNetworkOptions;
  readonly clock: Clock;
  /** Calls `run` in the next event-loop iteration. */
  defer(run: () => void): void;
}

/** One side of a stream. */
class MemoryStream implements Stream {
  readonly id: number;
  readonly out = new SendBuffer();
  trafficClass: TrafficClass;
  /**
   * Nothing more will be sent: FIN or a reset has been sent, the peer has stopped the stream, or it is a unidirectional
   * stream of the peer.
   */
  localDone: boolean;
  /** The handler will receive no more data. */
  remoteDone: boolean;
  /** `end()` was called. */
  ending = false;
  /** Whether the peer knows the stream, because a frame has been sent or received. */
  announced: boolean;
  /** How many bytes the peer's window for this stream still accepts. */
  creditBytes: number;
  /** How many bytes of `out` are included in the `unsentBytes` of the connection. */
  countedBytes = 0;
  private handler: StreamHandler;
  private paused = false;
  private drainOwed = false;
  /** The memory that the handler has reserved for a partially received message. */
  private keptBytes = 0;
  /** Data that has arrived while the stream was paused. The stream window limits it. */
  private readonly unread = new FixedQueue<{ readonly data: Buffer; readonly fin: boolean }>();
  /** Data that the handler has put back, for redelivery in a later event-loop iteration. */
  private held: { readonly data: Buffer; readonly fin: boolean } | undefined;
  private readonly set: StreamSet;

  constructor(set: StreamSet, id: number, trafficClass: TrafficClass, handler: StreamHandler) {
    this.set = set;
    this.id = id;
    this.trafficClass = trafficClass;
    this.handler = handler;
    this.creditBytes = set.context.options.streamWindowBytes;
    this.announced = !this.isLocal;
    this.localDone = this.unidirectional && !this.isLocal;
    this.remoteDone = this.unidirectional && this.isLocal;
  }

  /** Whether this side opened the stream. Client-initiated streams have even ids (RFC 9000, section 2.1). */
  get isLocal(): boolean {
    return ((this.id & 1) === 0) === this.set.carrier.initiator;
  }

  get unidirectional(): boolean {
    return (this.id & 2) !== 0;
  }

  setClass(trafficClass: TrafficClass): void {
    this.trafficClass = trafficClass;
    this.set.setClass(this);
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.localDone || !this.set.carrier.usable) {
      this.out.clear();
      return;
    }
    if (this.out.length > LIMITS.streamBufferHighWaterBytes) this.drainOwed = true;
    this.set.ready(this);
    this.set.requestTurn(now);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.flush();
  }

  reset(code: number): void {
    if (this.localDone || !this.set.carrier.usable) return;
    this.set.queue({ type: 'reset', id: this.id, opens: this.announce(), code });
    this.dropUnsent();
  }

  stop(code: number): void {
    if (this.remoteDone || !this.set.carrier.usable) return;
    this.set.queue({ type: 'stop', id: this.id, opens: this.announce(), code });
    this.endReceiving();
  }

  isTurnOver(): boolean {
    return this.set.context.options.isTurnOver?.() ?? false;
  }

  putBack(rest: Buffer, fin: boolean): void {
    this.held = { data: Buffer.from(rest), fin };
  }

  keep(bytes: number): boolean {
    const change = Math.max(bytes, -this.keptBytes);
    if (!this.set.keep(change)) return false;
    this.keptBytes += change;
    return true;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    if (this.hasUnread) this.set.context.defer(this.deliverUnread);
  }

  /** Returns true for the first frame of a stream, with which the peer opens its side. */
  announce(): boolean {
    const opens = !this.announced;
    this.announced = true;
    return opens;
  }

  /** Bytes from `out` were sent. Notifies the handler if it may write again. */
  onSent(): void {
    if (!this.drainOwed || this.out.length > LIMITS.streamBufferLowWaterBytes) return;
    this.drainOwed = false;
    this.handler.onDrained();
  }

  receiveData(data: Buffer, fin: boolean): void {
    if (this.remoteDone) return;
    if (this.paused || this.hasUnread) this.unread.push({ data, fin });
    else this.deliver(data, fin);
  }

  receiveReset(code: number): void {
    if (this.remoteDone) return;
    this.endReceiving();
    this.handler.onReset(code);
  }

  receiveStop(code: number): void {
    if (this.localDone) return;
    // The answer to STOP_SENDING is a reset (RFC 9000, section 3.5).
    this.set.queue({ type: 'reset', id: this.id, opens: this.announce(), code });
    this.dropUnsent();
    this.handler.onStopped(code);
  }

  private get hasUnread(): boolean {
    return this.unread.length > 0 || this.held !== undefined;
  }

  private dropUnsent(): void {
    this.out.clear();
    this.drainOwed = false;
    this.set.drop(this);
  }

  private endReceiving(): void {
    this.remoteDone = true;
    this.unread.clear();
    this.held = undefined;
    this.set.retire(this);
  }

  private deliver(data: Buffer, fin: boolean, creditBytes = data.length): void {
    if (fin) this.remoteDone = true;
    this.handler.onData(data, fin);
    if (this.held !== undefined) {
      this.remoteDone = false;
      this.set.context.defer(this.deliverUnread);
    }
    // Data is valid only during the call. Overwriting it exposes a handler that keeps it, before production does.
    data.fill(STALE);
    if (fin && this.remoteDone) this.set.retire(this);
    else if (creditBytes > 0) this.set.credits.consume(this.id, creditBytes);
  }

  private readonly deliverUnread = (): void => {
    const { held } = this;
    if (held !== undefined && !this.paused && this.set.carrier.usable) {
      this.held = undefined;
      this.deliver(held.data, held.fin, 0);
      if (this.held !== undefined) return;
    }
    while (!this.paused && !this.remoteDone && this.set.carrier.usable) {
      const next = this.unread.shift();
      if (next === undefined) return;
      this.deliver(next.data, next.fin);
      if (this.held !== undefined) return;
    }
  };
}

/**
 * Collects the frames that grant the peer more credit. Like QUIC acknowledgements (RFC 9000, section 13.2.1), they are
 * sent with the next packet, or after `ACK_DELAY_MS` at the latest. Once they amount to a large part of a window, they
 * are sent in the next event-loop iteration.
 */
class Credits {
  private readonly context: StreamContext;
  private readonly send: (now: boolean) => void;
  private acknowledgedBytes = 0;
  private readonly consumedBytes = new Map<number, number>();
  private readonly streamsEnded = { bidirectional: 0, unidirectional: 0 };
  private isTimed = false;
  private isEmpty = true;

  /** @param send sends a packet, immediately or in the next event-loop iteration */
  constructor(context: StreamContext, send: (now: boolean) => void) {
    this.context = context;
    this.send = send;
  }

  /** `bytes` of stream data have arrived. */
  acknowledge(bytes: number): void {
    this.acknowledgedBytes += bytes;
    this.added(this.acknowledgedBytes, this.context.options.windowBytes);
  }

  /** A stream's handler has consumed `bytes`. */
  consume(streamId: number, bytes: number): void {
    const total = (this.consumedBytes.get(streamId) ?? 0) + bytes;
    this.consumedBytes.set(streamId, total);
    this.added(total, this.context.options.streamWindowBytes);
  }

  /** A stream that the peer had opened has ended. */
  endStream(id: number, kind: StreamKind): void {
    this.consumedBytes.delete(id);
    this.streamsEnded[kind] += 1;
    this.added(this.streamsEnded[kind], this.context.options.streamsMax);
  }

  /** Adds the frames to a packet. */
  moveTo(frames: Frame[]): void {
    if (this.isEmpty) return;
    this.isEmpty = true;
    if (this.acknowledgedBytes > 0) frames.push({ type: 'acknowledged', bytes: this.acknowledgedBytes });
    this.acknowledgedBytes = 0;
    for (const [id, bytes] of this.consumedBytes) frames.push({ type: 'consumed', id, bytes });
    this.consumedBytes.clear();
    for (const kind of ['bidirectional', 'unidirectional'] as const) {
      if (this.streamsEnded[kind] > 0) frames.push({ type: 'streamsEnded', kind, count: this.streamsEnded[kind] });
      this.streamsEnded[kind] = 0;
    }
  }

  private added(value: number, window: number): void {
    this.isEmpty = false;
    if (value * URGENT_PARTS >= window) {
      this.send(false);
    } else if (!this.isTimed) {
      this.isTimed = true;
      this.context.clock.setTimer(ACK_DELAY_MS, this.onTimer, { unref: true });
    }
  }

  private readonly onTimer = (): void => {
    this.isTimed = false;
    if (!this.isEmpty) this.send(true);
  };
}

const NOTHING = Buffer.alloc(0);
const STALE = 0xdd;
/** The default of `max_ack_delay` (RFC 9000, section 18.2). */
const ACK_DELAY_MS = 25;
/** Credit for `1 / URGENT_PARTS` of a window is sent without delay. */
const URGENT_PARTS = 4;
