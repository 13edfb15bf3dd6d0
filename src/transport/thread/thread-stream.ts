import { FixedQueue, LIMITS, SendBuffer } from '../../base/index.js';
import type { Stream, StreamHandler, TrafficClass } from '../connection.js';
import { copyOf, REFILL_BYTES } from './messages.js';
import type { ThreadConnection } from './thread-connection.js';

/**
 * A stream of a {@link ThreadConnection}. The block of `out` is transferred to the thread with all its bytes, when the thread has
 * little left to send. So `out` contains only bytes that are certainly unsent and may still be changed, as with any stream. The others
 * count in `unsentBytes` of the connection until the thread has sent them.
 */
export class ThreadStream implements Stream {
  readonly id: number;
  readonly out = new SendBuffer();
  trafficClass: TrafficClass;
  /** How many bytes are included in the `unsentBytes` of the connection. */
  countedBytes = 0;
  private handler: StreamHandler;
  private localDone: boolean;
  private remoteDone: boolean;
  private ending = false;
  private finSent = false;
  private paused = false;
  private drainOwed = false;
  /** Bytes that the thread has got, and may not have sent yet. */
  private aheadBytes = 0;
  private keptBytes = 0;
  private readonly unread = new FixedQueue<Arrived>();
  /** What the handler has put back, to get it again in a later turn. */
  private held: Arrived | undefined;
  private readonly connection: ThreadConnection;

  constructor(connection: ThreadConnection, id: number, trafficClass: TrafficClass, handler: StreamHandler) {
    this.connection = connection;
    this.id = id;
    this.trafficClass = trafficClass;
    this.handler = handler;
    const isLocal = ((id & 1) === 0) === connection.initiator;
    const isUnidirectional = (id & 2) !== 0;
    this.localDone = isUnidirectional && !isLocal;
    this.remoteDone = isUnidirectional && isLocal;
  }

  get unsentBytes(): number {
    return this.out.length + this.aheadBytes;
  }

  setClass(trafficClass: TrafficClass): void {
    if (this.trafficClass === trafficClass) return;
    this.trafficClass = trafficClass;
    if (this.localDone) return;
    this.connection.order({ type: 'class', stream: this.id, trafficClass });
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.localDone) {
      this.out.clear();
      return;
    }
    if (this.out.length > LIMITS.streamBufferHighWaterBytes) this.drainOwed = true;
    if (this.connection.countUnsent(this)) this.connection.flush(this, now);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.flush();
  }

  reset(code: number): void {
    if (this.localDone) return;
    this.connection.order({ type: 'reset', stream: this.id, code });
    this.dropUnsent();
  }

  stop(code: number): void {
    if (this.remoteDone) return;
    this.connection.order({ type: 'stop', stream: this.id, code });
    this.endReceiving();
  }

  isTurnOver(): boolean {
    return this.connection.isTurnOver();
  }

  putBack(rest: Buffer, fin: boolean): void {
    this.held = { data: Buffer.from(rest), fin };
  }

  keep(bytes: number): boolean {
    const change = Math.max(bytes, -this.keptBytes);
    if (!this.connection.buffers.keep(change)) return false;
    this.keptBytes += change;
    return true;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    if (this.hasUnread) this.connection.defer(this.deliverUnread);
  }

  /** Gives the thread all bytes of `out`, unless it has enough to send. */
  send(): void {
    if (this.localDone || this.finSent) return;
    const { out, ending: fin } = this;
    if (out.length === 0 ? !fin : this.aheadBytes > REFILL_BYTES) return;
    // A writer may have seen that `out` is full, and not have called `flush` yet.
    if (out.length > LIMITS.streamBufferHighWaterBytes) this.drainOwed = true;
    const bytes = out.giveAway(this.aheadBytes > 0 ? WAITING_SHARE_MIN : undefined) ?? takeCopy(out);
    this.aheadBytes += bytes.length;
    this.finSent = fin;
    const block = bytes.buffer as ArrayBuffer;
    const start = bytes.byteOffset;
    this.connection.order({ type: 'write', stream: this.id, block, start, end: start + bytes.length, fin }, block);
    // This may be within a call of `flush`.
    if (this.drainOwed) this.connection.defer(this.tellDrained);
    if (fin && this.aheadBytes === 0) this.endSending();
  }

  // Events of the thread

  onWritten(bytes: number): void {
    if (this.localDone) return;
    this.aheadBytes -= bytes;
    this.connection.countUnsent(this);
    this.send();
    this.tellDrained();
    if (this.finSent && this.aheadBytes === 0) this.endSending();
  }

  /** `data` is valid only during this call. */
  onData(data: Buffer, fin: boolean): void {
    if (this.remoteDone) {
      this.credit(data);
      return;
    }
    if (!this.paused && !this.hasUnread) {
      this.deliver({ data, fin });
      return;
    }
    this.unread.push({ data: Buffer.from(data), fin });
    this.connection.buffers.change(data.length);
  }

  onReset(code: number): void {
    if (this.remoteDone) return;
    this.endReceiving();
    this.handler.onReset(code);
  }

  onStopped(code: number): void {
    if (this.localDone) return;
    this.dropUnsent();
    this.handler.onStopped(code);
  }

  /** The connection has ended. All methods do nothing from now on. */
  connectionEnded(): void {
    this.localDone = true;
    this.remoteDone = true;
    this.held = undefined;
    this.countedBytes = 0;
    this.aheadBytes = 0;
    this.drainOwed = false;
    this.unread.clear();
    this.out.clear();
  }

  private readonly tellDrained = (): void => {
    if (!this.drainOwed || this.out.length > LIMITS.streamBufferLowWaterBytes) return;
    // After a very long message the writer waits until most of it has left. So do all while the peer is behind on many streams.
    const isBehind = this.connection.unsentBytes > EARLY_DRAIN_BYTES_MAX;
    if (isBehind ? this.unsentBytes > LIMITS.streamBufferLowWaterBytes : this.aheadBytes > DRAINED_AHEAD_BYTES_MAX)
      return;
    this.drainOwed = false;
    this.handler.onDrained();
  };

  private get hasUnread(): boolean {
    return this.unread.length > 0 || this.held !== undefined;
  }

  private deliver({ data, fin }: Arrived, isNew = true): void {
    if (fin) this.remoteDone = true;
    this.handler.onData(data, fin);
    if (this.held !== undefined) {
      this.remoteDone = false;
      this.connection.defer(this.deliverUnread);
    }
    if (isNew) this.credit(data);
    if (fin && this.remoteDone) this.retire();
  }

  private readonly deliverUnread = (): void => {
    const { held } = this;
    if (held !== undefined && !this.paused) {
      this.held = undefined;
      this.deliver(held, false);
    }
    while (!this.paused && !this.remoteDone && this.held === undefined) {
      const next = this.unread.shift();
      if (next === undefined) return;
      this.connection.buffers.change(-next.data.length);
      this.deliver(next);
    }
  };

  /** Lets the thread read as much again. */
  private credit({ length }: Buffer): void {
    this.connection.credit(this, length);
  }

  private dropUnsent(): void {
    this.out.clear();
    this.aheadBytes = 0;
    this.drainOwed = false;
    this.connection.countUnsent(this);
    this.endSending();
  }

  private endSending(): void {
    this.localDone = true;
    this.retire();
  }

  private endReceiving(): void {
    this.remoteDone = true;
    this.held = undefined;
    for (let next = this.unread.shift(); next !== undefined; next = this.unread.shift()) {
      this.connection.buffers.change(-next.data.length);
      this.credit(next.data);
    }
    this.retire();
  }

  private retire(): void {
    if (!this.localDone || !this.remoteDone) return;
    this.keep(Number.NEGATIVE_INFINITY);
    this.connection.order({ type: 'forget', stream: this.id });
    this.connection.forget(this);
  }
}

interface Arrived {
  readonly data: Buffer;
  readonly fin: boolean;
}

/** Empties the buffer, and returns its bytes in a block of their own. */
function takeCopy(out: SendBuffer): Buffer {
  const copy = copyOf(out.view(out.length));
  out.clear();
  return Buffer.from(copy);
}

/** A writer may go on while the thread has no more than a refill, and what the writer of a transfer adds at once. */
const DRAINED_AHEAD_BYTES_MAX = REFILL_BYTES + 1.5 * LIMITS.streamBufferHighWaterBytes;
const EARLY_DRAIN_BYTES_MAX = 8 * 1024 * 1024;
/** A block that has to wait behind others is at least half full, so that the memory of a stream is about what is counted. */
const WAITING_SHARE_MIN = 1 / 2;
