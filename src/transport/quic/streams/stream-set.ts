import { CLOSE_CODES, LIMITS, SendBuffer } from '../../../base/index.js';
import {
  type CloseReason,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  type TrafficClass,
} from '../../connection.js';
import type { BufferAccount } from '../buffer-budget.js';
import { isStreamGone, type NativeConnection, SHUTDOWN_READ, SHUTDOWN_WRITE } from '../native.js';
import { type ReaderContext, type ReceivingStream, StreamReader } from './reader.js';
import { type SendingStream, StreamWriter, type WriterContext } from './writer.js';

/** The streams of one connection, from their opening until quiche has released them. */
export class StreamSet {
  readonly byId = new Map<number, QuicStream>();
  readonly reader: StreamReader<QuicStream>;
  readonly writer: StreamWriter<QuicStream>;
  private readonly carrier: StreamCarrier;
  private readonly stopped = new StoppedStreams();
  /** The next ids of this side. Streams of one kind have every fourth number (RFC 9000, section 2.1). */
  private nextBidirectional: number;
  private nextUnidirectional: number;
  private acceptedCount = 0;

  constructor(carrier: StreamCarrier, context: StreamContext) {
    this.carrier = carrier;
    this.reader = new StreamReader(this, context, carrier.initiator);
    this.writer = new StreamWriter(this, context, carrier.buffers);
    this.nextBidirectional = carrier.initiator ? 0 : 1;
    this.nextUnidirectional = carrier.initiator ? 2 : 3;
  }

  get usable(): boolean {
    return this.carrier.usable;
  }

  /** Returns `undefined` if the peer allows no further stream now. */
  open(
    native: NativeConnection,
    trafficClass: TrafficClass,
    handler: StreamHandler,
    isUnidirectional: boolean,
  ): Stream | undefined {
    if ((isUnidirectional ? native.peerStreamsLeftUni() : native.peerStreamsLeftBidi()) <= 0) return undefined;
    const id = isUnidirectional ? this.nextUnidirectional : this.nextBidirectional;
    const stream = this.add(native, id, trafficClass, handler);
    if (isUnidirectional) this.nextUnidirectional += 4;
    else this.nextBidirectional += 4;
    return stream;
  }

  accept(native: NativeConnection, id: number): QuicStream | undefined {
    if (this.isOwn(id)) {
      this.shutdown(id, SHUTDOWN_READ, CLOSE_CODES.CANCELLED);
      return undefined;
    }
    this.acceptedCount += 1;
    const stream = this.add(native, id, 'data', SILENT_STREAM_HANDLER);
    this.carrier.buffers.change(STREAM_BYTES);
    stream.handler = this.carrier.onStream(stream);
    return stream;
  }

  /** Whether this side has opened the stream. */
  isOwn(id: number): boolean {
    return ((id & 1) === 0) === this.carrier.initiator;
  }

  checkStopped(native: NativeConnection, stream: QuicStream): void {
    if (!stream.localDone) this.writer.checkStopped(native, stream);
  }

  /** Sends STOP_SENDING (direction 0) or RESET_STREAM (direction 1). */
  shutdown(id: number, direction: 0 | 1, code: number): void {
    try {
      this.carrier.native?.streamShutdown(id, direction, code);
    } catch {
      // The stream has already ended, so there is nothing to tell the peer.
    }
    if (direction === SHUTDOWN_READ) this.stopped.add(id);
  }

  /** Forgets a stream if both of its directions have ended. */
  retire(stream: QuicStream): void {
    if (!stream.localDone || !stream.remoteDone || !this.byId.delete(stream.id)) return;
    stream.keep(Number.NEGATIVE_INFINITY);
    if (!this.isOwn(stream.id)) this.carrier.buffers.change(-STREAM_BYTES);
    this.reader.remove(stream);
  }

  /** Has quiche release stopped streams, and returns whether something has to be sent for that. */
  sweep(native: NativeConnection): boolean {
    return this.stopped.size > 0 && this.stopped.sweep(native, this.byId);
  }

  /**
   * Whether past streams keep too much memory. quiche 0.18 remembers the id of every stream for as long as the connection
   * exists, and it does not release some streams at all.
   */
  isWornOut(streamsMax: number): boolean {
    return this.stopped.stuck > streamsMax / 2 || this.acceptedCount > LIMITS.connectionStreamsMax;
  }

  /** The connection has ended. All methods of its streams do nothing from now on. */
  close(): void {
    for (const stream of this.byId.values()) {
      stream.localDone = true;
      stream.remoteDone = true;
      stream.held = undefined;
      stream.countedBytes = 0;
      stream.out.clear();
    }
    this.byId.clear();
  }

  private add(native: NativeConnection, id: number, trafficClass: TrafficClass, handler: StreamHandler): QuicStream {
    const stream = new QuicStream(this, this.carrier, id, trafficClass, handler);
    this.writer.add(native, stream);
    this.byId.set(id, stream);
    this.reader.add(stream);
    return stream;
  }
}

export type StreamContext = ReaderContext & WriterContext;

/** What streams need of their connection. */
export interface StreamCarrier {
  readonly initiator: boolean;
  readonly usable: boolean;
  readonly native: NativeConnection | undefined;
  readonly buffers: BufferAccount;
  /** Returns the handler for a stream that the peer has opened. */
  onStream(stream: Stream): StreamHandler;
  /** A large message has arrived whole, and no other one in part. */
  onWholeMessage(): void;
  requestFlush(now: boolean): void;
  refuse(reason: CloseReason): void;
}

/** A QUIC stream. It holds the state on which the reader and the writer work. */
class QuicStream implements Stream, ReceivingStream, SendingStream {
  readonly id: number;
  readonly out = new SendBuffer();
  trafficClass: TrafficClass;
  handler: StreamHandler;
  localDone: boolean;
  remoteDone: boolean;
  ending = false;
  paused = false;
  countedBytes = 0;
  held: ReceivingStream['held'];
  drainOwed = false;
  /** What the handler uses for a message that has arrived in part. */
  private keptBytes = 0;
  private readonly set: StreamSet;
  private readonly carrier: StreamCarrier;

  constructor(set: StreamSet, carrier: StreamCarrier, id: number, trafficClass: TrafficClass, handler: StreamHandler) {
    this.set = set;
    this.carrier = carrier;
    this.id = id;
    this.trafficClass = trafficClass;
    this.handler = handler;
    const isUnidirectional = (id & 2) !== 0;
    this.localDone = isUnidirectional && !set.isOwn(id);
    this.remoteDone = isUnidirectional && set.isOwn(id);
  }

  setClass(trafficClass: TrafficClass): void {
    if (this.trafficClass === trafficClass) return;
    this.trafficClass = trafficClass;
    const { native } = this.carrier;
    if (native !== undefined) this.set.writer.setClass(native, this);
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.localDone) {
      this.out.clear();
      return;
    }
    const { carrier } = this;
    const { writer } = this.set;
    writer.count(this);
    if (!carrier.usable) return;
    if (writer.unsentBytes > LIMITS.connectionBufferBytesMax) {
      const message = `more than ${LIMITS.connectionBufferBytesMax} bytes wait for a peer that does not read them`;
      carrier.refuse({ by: 'local', code: CLOSE_CODES.EXCESSIVE_LOAD, message, reason: 'OVERLOADED', wasOpen: true });
      return;
    }
    writer.markReady(this);
    carrier.requestFlush(now);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.flush();
  }

  reset(code: number): void {
    if (this.localDone) return;
    this.set.writer.drop(this);
    this.shutdown(SHUTDOWN_WRITE, code);
  }

  stop(code: number): void {
    if (this.remoteDone) return;
    this.set.reader.discard(this.carrier.native, this);
    this.shutdown(SHUTDOWN_READ, code);
  }

  isTurnOver(): boolean {
    return this.set.reader.isTurnOver();
  }

  putBack(rest: Buffer, fin: boolean): void {
    this.held = { data: Buffer.from(rest), fin };
  }

  keep(bytes: number): boolean {
    const change = Math.max(bytes, -this.keptBytes);
    if (!this.carrier.buffers.keep(change)) return false;
    this.keptBytes += change;
    return true;
  }

  longMessageEnded(): void {
    if (this.trafficClass !== 'bulk' && this.carrier.buffers.keptBytes === 0) this.carrier.onWholeMessage();
  }

  pause(): void {
    if (!this.remoteDone) this.set.reader.setPaused(this, true);
  }

  resume(): void {
    if (!this.paused || this.remoteDone) return;
    const { reader } = this.set;
    reader.setPaused(this, false);
    // It reads at the end of this turn, because the receive buffer may be in use now.
    reader.isPending = true;
    this.carrier.requestFlush(false);
  }

  private shutdown(direction: 0 | 1, code: number): void {
    this.set.shutdown(this.id, direction, code);
    this.set.retire(this);
    this.carrier.requestFlush(false);
  }
}

/** About what a stream takes here and in quiche. A peer can open many and send nothing on them. */
const STREAM_BYTES = 3_072;

/**
 * The streams that this side has stopped and that quiche has not released yet.
 *
 * quiche 0.18 releases a stream, so that the peer may open another one, when its send side is acknowledged or when the
 * application reads its end. Neither happens if a stream is stopped after its send side was acknowledged, so it would
 * stay as long as the connection. Sending its empty FIN once more brings another acknowledgement.
 */
class StoppedStreams {
  /** How many sweeps each stream has survived, by stream id. */
  private readonly sweeps = new Map<number, number>();

  get size(): number {
    return this.sweeps.size;
  }

  /** How many streams quiche will probably never release. */
  stuck = 0;

  add(id: number): void {
    this.sweeps.set(id, 0);
  }

  /**
   * Has quiche release streams, and returns whether something has to be sent for that.
   *
   * @param open the streams that are still in use. This side may go on writing to them, so they must not get a FIN
   */
  sweep(native: NativeConnection, open: ReadonlyMap<number, unknown>): boolean {
    let hasToSend = false;
    this.stuck = 0;
    for (const [id, survived] of this.sweeps) {
      if (open.has(id)) continue;
      if (isReleased(native, id)) {
        this.sweeps.delete(id);
        continue;
      }
      this.sweeps.set(id, survived + 1);
      if (survived > SWEEPS_MAX) this.stuck += 1;
      if (native.streamFinished(id) && resendFin(native, id)) hasToSend = true;
    }
    return hasToSend;
  }
}

function isReleased(native: NativeConnection, id: number): boolean {
  try {
    native.streamCapacity(id);
    return false;
  } catch (error) {
    return isStreamGone(error);
  }
}

function resendFin(native: NativeConnection, id: number): boolean {
  try {
    return native.streamSend(id, NOTHING, true) !== null;
  } catch {
    return false;
  }
}

/** A sweep is made about once a second. */
const SWEEPS_MAX = 30;
const NOTHING = Buffer.alloc(0);
