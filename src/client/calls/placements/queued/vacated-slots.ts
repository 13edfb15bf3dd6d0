import { ANY_SLOT_FEATURE } from '../../../../rpc/index.js';
import { USABILITY } from '../../../balancing/strategy.js';
import type { RemoteWorker } from '../../../workers/remote-worker.js';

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
  private lastVacatedMs = Number.NEGATIVE_INFINITY;
  private clearedMs = Number.NEGATIVE_INFINITY;

  /** Whether no slot was vacated recently. */
  isStale(nowMs: number): boolean {
    return nowMs - this.lastVacatedMs >= VALID_MS.idempotent;
  }

  /** Records the success of a call that was made at `startedAtMs`. */
  add(worker: RemoteWorker, startedAtMs: number, nowMs: number): void {
    if (startedAtMs < this.clearedMs || worker.channel.supports?.(ANY_SLOT_FEATURE) !== true) return;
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

  has(worker: RemoteWorker, isIdempotent: boolean, nowMs: number): boolean {
    const vacatedMs = this.vacatedMs?.get(worker)?.at(-1);
    if (vacatedMs === undefined || nowMs - vacatedMs >= VALID_MS[isIdempotent ? 'idempotent' : 'other']) return false;
    return worker.usability === USABILITY.alive && worker.channel.state === 'ready' && worker.busyWith === undefined;
  }

  /** Must be called for every call that is sent to a worker, also with a reservation. */
  take(worker: RemoteWorker): void {
    this.vacatedMs?.get(worker)?.pop();
  }

  /** Forgets all slots, and ignores those of the calls that were made before now. */
  clear(nowMs: number): void {
    this.vacatedMs = undefined;
    this.clearedMs = nowMs;
  }
}

/** Reads the RTT only if necessary, because that costs more than most calls. */
function isShort(durationMs: number, { channel }: RemoteWorker): boolean {
  return durationMs <= SHORT_MS || durationMs <= SHORT_MS + SHORT_ROUND_TRIPS * channel.rttMs();
}

/** A call that is not idempotent fails if its worker has crashed, so the reply must be about as recent as a grant. */
const VALID_MS = { idempotent: 1_000, other: 5 };
/** A reservation adds less than 25 % to a call that takes longer than the sum of these two. */
const SHORT_MS = 20;
const SHORT_ROUND_TRIPS = 5;
