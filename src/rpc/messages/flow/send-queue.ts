import { type Clock, LIMITS, Tally, type Timer } from '../../../base/index.js';
import { type ConnectionMemory, SMALL_MESSAGE_BYTES } from './connection-memory.js';

/**
 * Decides when the large messages of one connection and traffic class are written to their streams. The transport interleaves
 * streams, so of 200 messages that were written together, all would be incomplete at the receiver until the very end. Only a
 * few megabytes are therefore written at a time, and only while the node has memory for them.
 *
 * The others wait in the order in which they would finish with equal shares of the link (weighted fair queueing). A small message
 * overtakes larger ones, but cannot starve them.
 */
export class SendQueue {
  waitingBytes = 0;
  /** The number of streams with unsent bytes, however small their messages are. */
  bufferingStreams = 0;
  private readonly clock: Clock;
  private readonly memory: ConnectionMemory;
  /** Sorted by `rank`. */
  private readonly waiting: WaitingMessage[] = [];
  private readonly waitingByMethod = new Tally();
  /** The room that each written message uses until it has been sent. */
  private readonly sending = new Map<OutgoingMessage, number>();
  private sendingBytes = 0;
  /** The bytes that a message would have got with equal shares, had it always been waiting. */
  private sharedBytes = 0;
  private overload: Overload | undefined;
  private isScheduled = false;
  private isClosed = false;
  private timer: Timer | undefined;

  constructor(clock: Clock, memory: ConnectionMemory) {
    this.clock = clock;
    this.memory = memory;
  }

  /** The unsent bytes of a stream beyond which its producer waits. The streams share them equally. */
  get highWaterBytes(): number {
    if (this.memory.isPeerUncontrolled) return LIMITS.streamBufferHighWaterBytes;
    if (!this.memory.hasRoomToSend(0)) return 0;
    return Math.min(LIMITS.streamBufferHighWaterBytes, STREAM_ROOM_BYTES / this.bufferingStreams);
  }

  isBacklogged(method: string): boolean {
    if (this.waitingBytes === 0) return false;
    return this.waitingByMethod.of(method) > Math.min(LIMITS.connectionBufferBytesMax, this.memory.bytesMax / 2);
  }

  /** Whether a message may be written immediately. If not, pass it to {@link add}. */
  admits(message: OutgoingMessage): boolean {
    if (message.sizeBytes <= SMALL_MESSAGE_BYTES) return true;
    if (this.waiting.length > 0 || this.isThreatened(message)) return false;
    return this.hasRoomFor(message) && this.memory.hasRoomToSend(message.sizeBytes);
  }

  /** Calls `write` when the message may be written, never synchronously. */
  add(message: OutgoingMessage, write: () => void): void {
    const rank = this.sharedBytes + message.sizeBytes;
    this.waiting.splice(this.waiting.findLastIndex((other) => other.rank <= rank) + 1, 0, { message, rank, write });
    this.countWaiting(1, message);
    this.schedule();
  }

  remove(message: OutgoingMessage): void {
    const at = this.waiting.findIndex((other) => other.message === message);
    if (at < 0) return;
    this.waiting.splice(at, 1);
    this.countWaiting(-1, message);
    this.schedule();
  }

  /** Records how many bytes the transport has yet to accept before a written message is sent. */
  setUnsent(message: OutgoingMessage, bytes: number): void {
    const usedBytes = Math.min(bytes, STREAM_ROOM_BYTES);
    this.sendingBytes += usedBytes - (this.sending.get(message) ?? 0);
    if (usedBytes > 0) this.sending.set(message, usedBytes);
    else this.sending.delete(message);
    this.schedule();
  }

  /**
   * A message has been given up. If that was a reply at its deadline, replies come faster than the link carries them. Neither
   * equal shares nor the order of arrival would then complete any. So for a while, similar replies are sent one at a time, the
   * newest first.
   */
  onAbandoned({ sizeBytes, timeoutMs, deadlineMs }: OutgoingMessage): void {
    const nowMs = this.clock.nowMs();
    // The caller's cancellation may arrive just before the deadline.
    const hasTimedOut = Number.isFinite(deadlineMs) && deadlineMs - nowMs <= timeoutMs / 10;
    if (!hasTimedOut || this.memory.isPeerUncontrolled || this.sending.size + this.waiting.length === 0) return;
    const earlier = this.currentOverload();
    this.overload = {
      untilMs: Math.max(nowMs + timeoutMs, earlier?.untilMs ?? nowMs),
      sizeBytes: Math.min(sizeBytes, earlier?.sizeBytes ?? sizeBytes),
      timeoutMs: Math.max(timeoutMs, earlier?.timeoutMs ?? timeoutMs),
    };
  }

  /** Writes the messages that have room, once the transport's current callback has returned. */
  schedule(): void {
    if (this.isScheduled || this.waiting.length === 0) return;
    this.isScheduled = true;
    void Promise.resolve().then(this.advance);
  }

  /** The connection has ended. The calls remove their own messages. */
  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private readonly advance = (): void => {
    for (let next = this.next(); next !== undefined && this.hasRoomFor(next.message); next = this.next()) {
      if (!this.memory.hasRoomToSend(next.message.sizeBytes)) {
        this.awaitMemory();
        break;
      }
      this.sharedBytes += next.message.sizeBytes / this.waiting.length;
      this.remove(next.message);
      next.write();
    }
    this.isScheduled = false;
  };

  private next(): WaitingMessage | undefined {
    if (this.isClosed) return undefined;
    const [first] = this.waiting;
    if (first === undefined || !this.isThreatened(first.message)) return first;
    if ([...this.sending.keys()].some((message) => this.isThreatened(message))) {
      return this.waiting.find(({ message }) => !this.isThreatened(message));
    }
    return this.waiting
      .filter(({ message }) => this.isThreatened(message))
      .reduce((newest, other) => (other.message.deadlineMs > newest.message.deadlineMs ? other : newest));
  }

  /** A message may use half of the free room, so large ones always leave some for smaller ones. */
  private hasRoomFor({ sizeBytes }: OutgoingMessage): boolean {
    return (
      this.memory.isPeerUncontrolled || 2 * Math.min(sizeBytes, STREAM_ROOM_BYTES) <= ROOM_BYTES - this.sendingBytes
    );
  }

  /** Whether a message resembles those that have missed their deadlines. */
  private isThreatened({ sizeBytes, timeoutMs }: OutgoingMessage): boolean {
    const overload = this.currentOverload();
    return overload !== undefined && 2 * sizeBytes >= overload.sizeBytes && timeoutMs <= 2 * overload.timeoutMs;
  }

  private currentOverload(): Overload | undefined {
    if (this.overload !== undefined && this.clock.nowMs() >= this.overload.untilMs) this.overload = undefined;
    return this.overload;
  }

  /** Any connection of the node may free memory, and none reports that. */
  private awaitMemory(): void {
    if (this.timer !== undefined) return;
    this.memory.warnOfWait();
    this.timer = this.clock.setTimer(MEMORY_POLL_MS, () => {
      this.timer = undefined;
      this.schedule();
    });
  }

  private countWaiting(sign: 1 | -1, { method, sizeBytes }: OutgoingMessage): void {
    this.waitingBytes += sign * sizeBytes;
    this.memory.countQueued(sign * sizeBytes);
    this.waitingByMethod.add(method, sign * sizeBytes);
  }
}

export interface OutgoingMessage {
  readonly method: string;
  /** Before compression, because it also stands for the receiver's memory. */
  readonly sizeBytes: number;
  /** For the only reply of a call: its deadline, and the time that was left when it was ready. Otherwise `Infinity`. */
  readonly deadlineMs: number;
  readonly timeoutMs: number;
}

interface WaitingMessage {
  readonly message: OutgoingMessage;
  /** The value of `sharedBytes` at which it would finish. */
  readonly rank: number;
  write(): void;
}

/** The smallest size and the longest timeout of the replies that have recently missed their deadlines. */
interface Overload {
  readonly untilMs: number;
  readonly sizeBytes: number;
  readonly timeoutMs: number;
}

/** The most room that one stream uses, however large its message is. It exceeds what an event-loop iteration sends. */
const STREAM_ROOM_BYTES = 2 * LIMITS.streamBufferHighWaterBytes;
/** Two of the largest messages overlap, so that the link does not pause between them. */
const ROOM_BYTES = 3 * STREAM_ROOM_BYTES;
const MEMORY_POLL_MS = 5;
