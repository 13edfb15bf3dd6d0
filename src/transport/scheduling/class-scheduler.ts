import { assert } from '../../base/index.js';
import type { TrafficClass } from '../connection.js';
import type { SendPick, SendScheduler } from '../send-scheduler.js';

/**
 * The send scheduler of a connection; see {@link SendScheduler} for the contract. Classes have strict priority:
 *
 * - `control` is sent first, limited only by the connection's capacity.
 * - `data` is next. It never uses the last `controlReserveBytes` of the capacity.
 * - `bulk` is last and leaves the reserve free too, but over QUIC only a few bytes of it. All bulk streams together send
 *   at most `bulkQuantumBytes` per turn. Bulk waits while control or data uses the whole capacity.
 *
 * A new control frame therefore waits at most for the next acknowledgement, and behind at most one bulk quantum.
 *
 * The streams of a class share its capacity by deficit round robin (Shreedhar and Varghese, SIGCOMM 1995). A stream
 * keeps its position until its quantum is used up, even across turns, so the shares are equal in bytes.
 */
export class TrafficClassScheduler implements SendScheduler {
  turnLimited = false;
  private readonly streams = new Map<number, ScheduledStream>();
  private readonly queues: Readonly<Record<TrafficClass, ClassQueue>>;
  private readonly control: ClassQueue;
  private readonly data: ClassQueue;
  private readonly bulk: ClassQueue;
  private readonly picked: SendPick = { streamId: 0, bytesMax: 0 };
  private readonly bulkQuantumBytes: number;
  private readonly controlReserveBytes: number;
  private bulkLeftBytes: number;
  private reserveBytes: number;
  private bulkReserveBytesMax = Number.POSITIVE_INFINITY;
  private turn = 0;

  constructor(options: SchedulerOptions) {
    this.control = new ClassQueue(options.streamQuantumBytes);
    this.data = new ClassQueue(options.streamQuantumBytes);
    this.bulk = new ClassQueue(options.bulkQuantumBytes);
    this.queues = { control: this.control, data: this.data, bulk: this.bulk };
    this.bulkQuantumBytes = options.bulkQuantumBytes;
    this.bulkLeftBytes = options.bulkQuantumBytes;
    this.controlReserveBytes = options.controlReserveBytes;
    this.reserveBytes = reserveWithin(WINDOW_BYTES_MIN, options.controlReserveBytes);
  }

  add(streamId: number, trafficClass: TrafficClass): void {
    if (this.streams.has(streamId)) this.setClass(streamId, trafficClass);
    else this.streams.set(streamId, new ScheduledStream(streamId, this.queues[trafficClass]));
  }

  setClass(streamId: number, trafficClass: TrafficClass): void {
    const stream = this.streams.get(streamId);
    const queue = this.queues[trafficClass];
    if (stream === undefined || stream.queue === queue) return;
    stream.unlink();
    stream.queue = queue;
    this.updateMembership(stream);
  }

  remove(streamId: number): void {
    this.streams.get(streamId)?.unlink();
    this.streams.delete(streamId);
  }

  markReady(streamId: number, bytesWaiting: number): void {
    const stream = this.streams.get(streamId);
    if (stream === undefined) return;
    stream.bytesWaiting = bytesWaiting;
    this.updateMembership(stream);
  }

  beginTurn(): void {
    this.turn += 1;
    this.turnLimited = false;
    this.bulkLeftBytes = this.bulkQuantumBytes;
    this.control.unblockAll();
    this.data.unblockAll();
    this.bulk.unblockAll();
  }

  setWindow(windowBytes: number, datagramBytes?: number): void {
    this.reserveBytes = reserveWithin(windowBytes, this.controlReserveBytes);
    if (datagramBytes === undefined) return;
    const headerBytes = Math.floor(windowBytes / datagramBytes) * HEADER_BYTES;
    this.reserveBytes = Math.floor(Math.min(this.reserveBytes, datagramBytes * DATAGRAM_SHARE, headerBytes));
    // A transfer refills its window with each acknowledgement, so the headers of one packet must be enough to fill it.
    this.bulkReserveBytesMax = HEADER_BYTES;
  }

  pick(capacityBytes: number): SendPick | null {
    const control = this.control.ready.first();
    if (control !== undefined) return this.offer(control, capacityBytes);
    const data = this.data.ready.first();
    if (data !== undefined) return this.offer(data, capacityBytes - this.reserveBytes);
    const openBytes = capacityBytes - Math.min(this.reserveBytes, this.bulkReserveBytesMax);
    const bulk = this.bulk.ready.first();
    if (bulk === undefined || openBytes < 1) return null;
    this.turnLimited = this.bulkLeftBytes < 1;
    return this.offer(bulk, Math.min(openBytes, this.bulkLeftBytes));
  }

  sent(streamId: number, bytes: number, bytesWaiting: number): void {
    const stream = this.streams.get(streamId);
    if (stream === undefined) return;
    if (stream.queue === this.bulk) this.bulkLeftBytes -= bytes;
    stream.bytesWaiting = bytesWaiting;
    stream.quantumLeftBytes -= bytes;
    if (bytes === 0) this.blocked(streamId);
    else if (stream.quantumLeftBytes < 1 || bytes < this.picked.bytesMax) stream.unlink();
    this.updateMembership(stream);
  }

  blocked(streamId: number): void {
    const stream = this.streams.get(streamId);
    if (stream === undefined) return;
    stream.unlink();
    stream.blockedTurn = this.turn;
    this.updateMembership(stream);
  }

  private offer(stream: ScheduledStream, bytesMax: number): SendPick | null {
    if (bytesMax < 1) return null;
    const bytes = Math.min(stream.bytesWaiting, stream.quantumLeftBytes, Math.floor(bytesMax));
    assert(bytes >= 1, 'a ready stream has bytes waiting and quantum left');
    this.picked.streamId = stream.streamId;
    this.picked.bytesMax = bytes;
    return this.picked;
  }

  /** Maintains the invariant that a stream is in a list if and only if it has pending bytes. */
  private updateMembership(stream: ScheduledStream): void {
    if (stream.bytesWaiting < 1) stream.unlink();
    else if (!stream.linked) stream.queue.append(stream, stream.blockedTurn === this.turn);
  }
}

/** The streams of one class that have pending bytes. */
class ClassQueue {
  readonly ready: ReadyList = new ReadyList(this);
  private readonly blocked: ReadyList = new ReadyList(this);
  private readonly quantumBytes: number;

  constructor(quantumBytes: number) {
    this.quantumBytes = quantumBytes;
  }

  append(stream: ScheduledStream, isBlocked: boolean): void {
    stream.quantumLeftBytes = this.quantumBytes;
    (isBlocked ? this.blocked : this.ready).append(stream);
  }

  unblockAll(): void {
    this.ready.appendAll(this.blocked);
  }
}

function reserveWithin(windowBytes: number, controlReserveBytes: number): number {
  return Math.floor(Math.min(controlReserveBytes, windowBytes / 4));
}

/**
 * The reserve is at most `DATAGRAM_SHARE` of a datagram, and at most `HEADER_BYTES` per datagram in the window (real
 * headers take 42 bytes or more). With a larger reserve, the data and its headers leave part of the window free. quiche
 * 0.18 then treats the window as underused and never grows it, which caps a transfer at 10 datagrams per RTT.
 */
const DATAGRAM_SHARE = 0.4;
const HEADER_BYTES = 24;
/** The smallest congestion window a sender may have: 2 datagrams of 1,200 bytes (RFC 9002, section 7.2). */
const WINDOW_BYTES_MIN = 2_400;

/** How the traffic classes share the send capacity of a connection. */
export interface SchedulerOptions {
  /**
   * Send capacity in bytes that data and bulk never use, so that a control frame always fits. It is capped at 25 % of
   * the congestion window and 40 % of a datagram, and for bulk over QUIC at 24 bytes, because the window would not grow
   * otherwise.
   *
   * A larger value lets more control frames through immediately on a saturated connection. A smaller value leaves more
   * of a small window for data. With 0, a control frame may wait a round trip for an acknowledgement.
   */
  readonly controlReserveBytes: number;
  /**
   * Bytes that a control or data stream may send before yielding to the next ready stream of its class.
   *
   * A larger value means fewer, larger writes, each of which is a native call. A smaller value interleaves saturated
   * streams more finely. A lane frame above this size is split and interleaved with frames of other lanes.
   */
  readonly streamQuantumBytes: number;
  /**
   * Bytes that all bulk streams together may send per event-loop iteration.
   *
   * A larger value raises bulk throughput. A smaller value lowers the latency of control and data frames, because fewer
   * bulk bytes can be queued ahead of them.
   */
  readonly bulkQuantumBytes: number;
}

/**
 * A scheduled stream, which is also a node of an intrusive doubly linked list:
 *
 * ```
 *   +-> head -> stream -> stream -> stream -+
 *   +---------------------------------------+      (both directions)
 * ```
 *
 * The links are fields of the stream. So moving a stream to another list, or removing it from the middle of one, needs
 * no search and no allocation.
 */
class ScheduledStream {
  readonly streamId: number;
  queue: ClassQueue;
  /** Pending bytes, as reported by the transport. At least 1 while the stream is in a list. */
  bytesWaiting = 0;
  /** Bytes that it may still send before yielding to the next stream of its class. At least 1 while it is ready. */
  quantumLeftBytes = 0;
  /** The last turn in which flow control blocked the stream. It is blocked only during that turn. */
  blockedTurn = -1;
  next: ScheduledStream = this;
  previous: ScheduledStream = this;

  constructor(streamId: number, queue: ClassQueue) {
    this.streamId = streamId;
    this.queue = queue;
  }

  get linked(): boolean {
    return this.next !== this;
  }

  /** Removes the stream from its list. Does nothing if it is in none. */
  unlink(): void {
    this.previous.next = this.next;
    this.next.previous = this.previous;
    this.next = this;
    this.previous = this;
  }
}

/** A circular list. Its head is a node without a stream. All methods are O(1). */
class ReadyList {
  private readonly head: ScheduledStream;

  constructor(queue: ClassQueue) {
    this.head = new ScheduledStream(-1, queue);
  }

  first(): ScheduledStream | undefined {
    const first = this.head.next;
    return first === this.head ? undefined : first;
  }

  /** Moves a stream from its current list, if any, to the end of this one. */
  append(stream: ScheduledStream): void {
    stream.unlink();
    const last = this.head.previous;
    last.next = stream;
    stream.previous = last;
    stream.next = this.head;
    this.head.previous = stream;
  }

  /** Moves all streams of `other` to the end of this list and keeps their order. */
  appendAll(other: ReadyList): void {
    const first = other.head.next;
    if (first === other.head) return;
    const last = other.head.previous;
    other.head.next = other.head;
    other.head.previous = other.head;
    const ownLast = this.head.previous;
    ownLast.next = first;
    first.previous = ownLast;
    last.next = this.head;
    this.head.previous = last;
  }
}
