import { USABILITY } from '../../balancing/strategy.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';

/**
 * The slots of a method that this client's short calls have just left. They are probably still free, so a call may be
 * sent to each without a reservation, which saves a round trip. If the slot is taken, the worker rejects the call.
 *
 * A reservation also proves that its worker has not crashed and is not blocked by a handler. A recent reply is weaker
 * evidence, so each reply covers only one call, and long calls, for which a round trip does not matter, always reserve.
 */
export class VacatedSlots {
  /** When each slot of a worker was vacated, the latest last. */
  private vacatedMs: WeakMap<RemoteWorker, number[]> | undefined;
  private readonly inFlight = new WeakMap<RemoteWorker, { all: number; unreserved: number }>();
  private lastVacatedMs = Number.NEGATIVE_INFINITY;
  private clearedMs = Number.NEGATIVE_INFINITY;

  /** Whether no slot was vacated recently. */
  isStale(nowMs: number): boolean {
    return nowMs - this.lastVacatedMs >= VALID_MS;
  }

  /** Records the success of a call that was made at `startedAtMs`. */
  add(worker: RemoteWorker, startedAtMs: number, nowMs: number): void {
    if (startedAtMs < this.clearedMs) return;
    if (!isShort(nowMs - startedAtMs, worker)) {
      this.clear(nowMs);
      return;
    }
    this.lastVacatedMs = nowMs;
    this.vacatedMs ??= new WeakMap();
    const vacatedMs = this.vacatedMs.get(worker);
    if (vacatedMs === undefined) this.vacatedMs.set(worker, [this.lastVacatedMs]);
    else vacatedMs.push(this.lastVacatedMs);
  }

  has(worker: RemoteWorker, nowMs: number): boolean {
    const vacatedMs = this.vacatedMs?.get(worker)?.at(-1);
    if (vacatedMs === undefined || nowMs - vacatedMs >= VALID_MS) return false;
    return worker.usability === USABILITY.alive && worker.connection === 'ready' && worker.busyWith === undefined;
  }

  /** Must be called for every call that is sent to a worker, and {@link leave} when it has ended. */
  take(worker: RemoteWorker, isReserved: boolean): void {
    this.vacatedMs?.get(worker)?.pop();
    this.count(1, worker, isReserved);
  }

  leave(worker: RemoteWorker, isReserved: boolean): void {
    this.count(-1, worker, isReserved);
  }

  /**
   * How many slots the client may request from a worker. A request can overtake a call without a reservation, and must
   * then not take its slot for a later call. The same holds for a queued upload, whose reservation can expire.
   */
  requestsMax(worker: RemoteWorker, method: string): number {
    const calls = this.inFlight.get(worker);
    if (calls === undefined) return Number.POSITIVE_INFINITY;
    if (calls.unreserved === 0 && !worker.openChannel?.hasQueuedUploads?.(method)) return Number.POSITIVE_INFINITY;
    const slots = worker.record.methods.find(({ name }) => name === method)?.concurrency;
    return slots === undefined ? Number.POSITIVE_INFINITY : Math.max(0, slots - calls.all);
  }

  /** Forgets all slots, and ignores those of the calls that were made before now. */
  clear(nowMs: number): void {
    this.vacatedMs = undefined;
    this.clearedMs = nowMs;
  }

  private count(by: 1 | -1, worker: RemoteWorker, isReserved: boolean): void {
    const calls = this.inFlight.get(worker) ?? { all: 0, unreserved: 0 };
    this.inFlight.set(worker, calls);
    calls.all += by;
    if (!isReserved) calls.unreserved += by;
  }
}

/** Reads the RTT only if necessary, because that costs more than most calls. */
function isShort(durationMs: number, { channel }: RemoteWorker): boolean {
  return durationMs <= SHORT_MS || durationMs <= SHORT_MS + SHORT_ROUND_TRIPS * channel.rttMs();
}

/** The reply must be about as recent as a grant would be. */
const VALID_MS = 5;
/** A reservation adds less than 25 % to a call that takes longer than the sum of these two. */
const SHORT_MS = 20;
const SHORT_ROUND_TRIPS = 5;
