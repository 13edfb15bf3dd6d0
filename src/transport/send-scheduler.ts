import type { TrafficClass } from './connection.js';

/**
 * Decides which stream of a connection passes how many bytes to the transport next.
 *
 * The streams share the connection's send capacity (congestion window and flow control), and bytes that the transport
 * has accepted cannot be preempted. So the connection consults the scheduler before each write. One pass of this loop
 * is a *turn*:
 *
 * ```
 *   scheduler.beginTurn();
 *   while ((pick = scheduler.pick(capacity)) !== null) {
 *     accepted = write at most pick.bytesMax bytes of pick.streamId;
 *     scheduler.sent(pick.streamId, accepted, bytes still pending on it);
 *     if (stream-level flow control blocked the rest) scheduler.blocked(pick.streamId);
 *     capacity = what the connection accepts now;
 *   }
 *   send the datagrams;
 *   if (scheduler.turnLimited) run another turn in the next event-loop iteration (setImmediate);
 * ```
 *
 * The implementation is in `transport/scheduling`. Transports depend only on a {@link SendSchedulerFactory}.
 *
 * Calls with an unknown or removed stream id are no-ops, so a stream may end during a turn. Every method is O(1), and
 * only `add` allocates.
 */
export interface SendScheduler {
  /**
   * True if only the bulk quantum keeps bulk bytes from being sent in this turn. No acknowledgement will trigger the
   * next turn in that case, so the transport must schedule it.
   */
  readonly turnLimited: boolean;

  /** Registers a stream with no pending bytes. If it is already registered, only its class changes. */
  add(streamId: number, trafficClass: TrafficClass): void;

  /** Moves a stream to another class. If it has pending bytes, it joins the end of that class's ready queue. */
  setClass(streamId: number, trafficClass: TrafficClass): void;

  /** Removes a stream and its pending bytes, when it or its connection has ended. */
  remove(streamId: number): void;

  /**
   * Sets a stream's total number of pending bytes. Above 0 the stream is ready: it joins the end of its class's queue,
   * or keeps its position if it was already ready. At 0 it is not ready. A blocked stream stays blocked until the next
   * turn. A FIN without data needs neither capacity nor this call: the transport sends it directly.
   */
  markReady(streamId: number, bytesWaiting: number): void;

  /** Starts a turn: refills the bulk quantum and moves blocked streams to the end of their ready queues. */
  beginTurn(): void;

  /**
   * Sets the congestion window, the maximum number of bytes in flight. The control reserve is capped at 25 % of it, so
   * that data still fits in a small window. Until the first call, the scheduler assumes the minimum window of 2
   * datagrams of 1,200 bytes (RFC 9002, section 7.2).
   *
   * With `datagramBytes`, the reserve also stays well below one datagram. Congestion control grows a window only while
   * it is fully used (RFC 9002, section 7.8), so a larger reserve would keep it from ever growing. Bulk leaves
   * less than the headers of one packet.
   *
   * Occasional calls suffice, for example in turns where `pick` returned null although `capacityBytes` was positive.
   */
  setWindow(windowBytes: number, datagramBytes?: number): void;

  /**
   * Returns the next stream to send from, or null if nothing more may be sent now.
   *
   * The result's `bytesMax` is at least 1, and is capped by the stream's pending bytes, the allowance of its class and
   * `capacityBytes`. The returned object is reused by the next call. Picking changes no state: without a `sent` or
   * `blocked` in between, the next call returns the same.
   *
   * @param capacityBytes how many bytes the connection currently accepts; `Infinity` if unknown
   */
  pick(capacityBytes: number): SendPick | null;

  /**
   * Reports that the transport accepted `bytes` (0 to `bytesMax`) from the stream, and that `bytesWaiting` remain.
   * Accepting 0 blocks the stream, so that a loop over `pick` always terminates. A stream that sent less than
   * `bytesMax` joins the end of its queue, so that streams behind one `SendGate` are served round-robin.
   */
  sent(streamId: number, bytes: number, bytesWaiting: number): void;

  /** Reports that stream-level flow control blocks the stream. It alone is skipped until `beginTurn`. */
  blocked(streamId: number): void;
}

/** The result of {@link SendScheduler.pick}. There is one object per scheduler, valid until the next call. */
export interface SendPick {
  streamId: number;
  bytesMax: number;
}

/** Creates the scheduler for one connection. */
export type SendSchedulerFactory = () => SendScheduler;
