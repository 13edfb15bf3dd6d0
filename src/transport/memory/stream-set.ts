import { CLOSE_CODES, type Clock, Denque, LIMITS } from '../../base/index.js';
import { BaseStream, firstStreamIds, isOwnStream, type StreamKind, streamKind } from '../base-stream.js';
import { UNSENT_LIMIT_MESSAGE } from '../close-reasons.js';
import { SILENT_STREAM_HANDLER, type Stream, type StreamHandler, type TrafficClass } from '../connection.js';
import type { SendScheduler } from '../send-scheduler.js';
import type { Frame } from './frame.js';
import type { MemoryNetworkOptions } from './options.js';

/**
 * The streams of one side of a connection. In each turn (see {@link SendScheduler}) it asks the scheduler which streams
 * may send how much, and sends all of it as one packet. A window, reopened by acknowledgements, limits the data in
 * flight.
 */
export class MemoryStreamSet {
  readonly carrier: MemoryStreamCarrier;
  readonly context: MemoryStreamContext;
  private readonly byId = new Map<number, MemoryStream>();
  private readonly nextIds: Record<StreamKind, number>;
  private readonly openCounts = { bidirectional: 0, unidirectional: 0 };
  private keptBytes = 0;
  readonly credits: PendingCredits;
  readonly scheduler: SendScheduler;
  private frames: Frame[] = [];
  private readonly pendingFins: MemoryStream[] = [];
  private inFlightBytes = 0;
  /** Pending bytes of all streams. */
  unsentBytes = 0;
  private isSendScheduled = false;
  private isSending = false;

  constructor(carrier: MemoryStreamCarrier, context: MemoryStreamContext) {
    this.carrier = carrier;
    this.context = context;
    this.nextIds = firstStreamIds(carrier.initiator);
    this.credits = new PendingCredits(context, (now) => (now ? this.sendPacket() : this.requestSend(false)));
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
        if (this.unsentBytes > 0) this.requestSend(false);
        break;
      case 'consumed': {
        const stream = this.byId.get(frame.id);
        if (stream === undefined) break;
        stream.creditBytes += frame.bytes;
        if (stream.flushedBytes > 0) this.requestSend(false);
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
    if (!stream.isDone || !this.byId.delete(stream.id)) return;
    stream.keep(Number.NEGATIVE_INFINITY);
    if (!isOwnStream(stream.id, this.carrier.initiator)) this.credits.endStream(stream.id);
  }

  /** The connection has ended. */
  close(): void {
    for (const stream of this.byId.values()) stream.abandon();
    this.byId.clear();
  }

  /** The stream has `addedBytes` more to send, or a FIN. */
  ready(stream: MemoryStream, addedBytes: number): void {
    this.unsentBytes += addedBytes;
    if (stream.flushedBytes > 0) this.scheduler.markReady(stream.id, stream.flushedBytes);
    else if (stream.ending) this.pendingFins.push(stream);
    if (this.unsentBytes <= LIMITS.connectionBufferBytesMax) return;
    this.carrier.close(CLOSE_CODES.EXCESSIVE_LOAD, UNSENT_LIMIT_MESSAGE);
  }

  /** Sends a frame that needs no capacity. */
  queue(frame: Frame): void {
    this.frames.push(frame);
    this.requestSend(false);
  }

  requestSend(now: boolean): void {
    if (now && !this.isSending) {
      this.sendPacket();
    } else if (!this.isSendScheduled) {
      this.isSendScheduled = true;
      this.context.defer(this.onSendDue);
    }
  }

  /** Sends everything that the windows and the scheduler allow. */
  sendPacket(): void {
    if (!this.carrier.usable || this.isSending) return;
    this.isSending = true;
    this.sendBytes();
    this.sendFins();
    this.isSending = false;
    this.credits.moveTo(this.frames);
    if (this.frames.length === 0) return;
    const frames = this.frames;
    this.frames = [];
    this.carrier.transmit(frames);
    if (this.scheduler.turnLimited) this.requestSend(false);
  }

  private readonly onSendDue = (): void => {
    this.isSendScheduled = false;
    this.sendPacket();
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
      else this.sendFrom(stream, bytesMax);
    }
  }

  private sendFrom(stream: MemoryStream, bytesMax: number): void {
    const bytes = stream.admit(Math.min(bytesMax, stream.creditBytes));
    if (bytes > 0) {
      const data = Buffer.from(stream.out.view(bytes));
      stream.consume(bytes);
      const fin = stream.ending && stream.out.length === 0;
      this.frames.push({ type: 'stream', id: stream.id, opens: stream.announce(), data, fin });
      stream.creditBytes -= bytes;
      this.unsentBytes -= bytes;
      this.inFlightBytes += bytes;
      this.scheduler.sent(stream.id, bytes, stream.flushedBytes);
      if (fin) this.finish(stream);
    }
    stream.isBlocked = stream.creditBytes === 0;
    if (bytes === 0 || (bytes < bytesMax && stream.isBlocked)) this.scheduler.blocked(stream.id);
    stream.notifyIfDrained();
  }

  private sendFins(): void {
    for (const stream of this.pendingFins) {
      if (stream.localDone || stream.flushedBytes > 0) continue;
      this.frames.push({ type: 'stream', id: stream.id, opens: stream.announce(), data: NOTHING, fin: true });
      this.finish(stream);
    }
    this.pendingFins.length = 0;
  }

  private finish(stream: MemoryStream): void {
    stream.localDone = true;
    this.scheduler.remove(stream.id);
    this.retire(stream);
  }
}

/** What streams need from their connection. */
export interface MemoryStreamCarrier {
  readonly initiator: boolean;
  readonly usable: boolean;
  /** Returns the handler for a stream that the peer has opened. */
  onStream(stream: Stream): StreamHandler;
  transmit(frames: readonly Frame[]): void;
  close(code: number, reason: string): void;
}

/** What the streams of an endpoint share. */
export interface MemoryStreamContext {
  readonly options: MemoryNetworkOptions;
  readonly clock: Clock;
  /** Calls `run` in the next event-loop iteration. */
  defer(run: () => void): void;
}

/** One side of a stream. */
class MemoryStream extends BaseStream {
  /** How many bytes the peer's window for this stream still accepts. */
  creditBytes: number;
  /** Data that has arrived while the stream was paused. The stream window limits it. */
  private readonly unread = new Denque<{ readonly data: Buffer; readonly fin: boolean }>();
  private readonly set: MemoryStreamSet;

  constructor(set: MemoryStreamSet, id: number, trafficClass: TrafficClass, handler: StreamHandler) {
    super(id, isOwnStream(id, set.carrier.initiator), trafficClass, handler, set);
    this.set = set;
    this.creditBytes = set.context.options.streamWindowBytes;
  }

  override setClass(trafficClass: TrafficClass): void {
    super.setClass(trafficClass);
    this.set.scheduler.setClass(this.id, trafficClass);
  }

  isTurnOver(): boolean {
    return this.set.context.options.isTurnOver?.() ?? false;
  }

  override discardUnread(): void {
    super.discardUnread();
    this.unread.clear();
  }

  protected onFlush(addedBytes: number, now: boolean): void {
    this.set.ready(this, addedBytes);
    this.set.requestSend(now);
  }

  protected onUnsentDiscarded(bytes: number): void {
    this.set.unsentBytes -= bytes;
    this.set.scheduler.remove(this.id);
  }

  protected onResume(): void {
    if (this.hasUnread) this.set.context.defer(this.deliverUnread);
  }

  protected sendAbort(type: 'reset' | 'stop', code: number): void {
    this.set.queue({ type, id: this.id, opens: this.announce(), code });
    this.set.retire(this);
  }

  /** Returns true for the first frame of a stream, with which the peer opens its side. */
  announce(): boolean {
    const opens = !this.isAnnounced;
    this.isAnnounced = true;
    return opens;
  }

  receiveData(data: Buffer, fin: boolean): void {
    if (this.remoteDone) return;
    if (this.paused || this.hasUnread) this.unread.push({ data, fin });
    else this.deliver(data, fin);
  }

  receiveReset(code: number): void {
    if (this.remoteDone) return;
    this.discardUnread();
    this.set.retire(this);
    this.handler.onReset(code);
  }

  receiveStop(code: number): void {
    if (this.localDone) return;
    // The answer to STOP_SENDING is a reset (RFC 9000, section 3.5).
    this.reset(code);
    this.handler.onStopped(code);
  }

  private get hasUnread(): boolean {
    return this.unread.length > 0 || this.held !== undefined;
  }

  private deliver(data: Buffer, fin: boolean, creditBytes = data.length): void {
    if (fin) this.remoteDone = true;
    this.handler.onData(data, fin);
    if (this.held !== undefined) this.set.context.defer(this.deliverUnread);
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
class PendingCredits {
  private readonly context: MemoryStreamContext;
  private readonly send: (now: boolean) => void;
  private acknowledgedBytes = 0;
  private readonly consumedBytes = new Map<number, number>();
  private readonly streamsEnded = { bidirectional: 0, unidirectional: 0 };
  private isTimed = false;
  private isEmpty = true;

  /** @param send sends a packet, immediately or in the next event-loop iteration */
  constructor(context: MemoryStreamContext, send: (now: boolean) => void) {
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
  endStream(id: number): void {
    const kind = streamKind(id);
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
