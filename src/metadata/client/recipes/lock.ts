import { brandClass, type Clock, linkSignals, RpcError } from '../../../base/index.js';
import { bytesOfValue, type MetadataValue } from '../entry.js';
import { LOCK_OPTIONS } from '../options.js';
import { type LockQueue, leaseLost, type QueuePlace } from './lock-queue.js';

export interface LockOptions {
  /**
   * How long the lock outlives a holder that has died, in milliseconds. Default 10,000. A smaller value frees it
   * sooner, but the lock is lost when the holder or the cluster stalls for that long.
   */
  readonly ttlMs?: number | undefined;
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting. */
  readonly signal?: AbortSignal | undefined;
  /** The value of the lock's key while the lock is held, which others can read. Default empty. */
  readonly value?: MetadataValue | undefined;
}

/** A lock that is held. It lasts until {@link release}, or until `lost` is aborted. */
export class MetadataLock implements AsyncDisposable {
  static {
    brandClass(MetadataLock, 'MetadataLock');
  }

  readonly name: string;
  /**
   * Larger than that of every earlier holder. Send it with each request to the protected resource, which must reject
   * tokens smaller than the largest it has seen. This also guards against a holder that was paused and has not yet
   * detected the loss of the lock.
   */
  readonly fencingToken: number;
  /**
   * Aborted with an `RpcError` `LOCK_LOST` when the lock is lost, but not by {@link release}. If its lease cannot be renewed or the node
   * drains, that happens before anyone else can acquire the lock. If someone removes its key, it happens just afterwards: normally
   * within a round trip, and at the latest after `ttlMs`.
   */
  readonly lost: AbortSignal;
  /**
   * The lock's key in the store. While the lock is held, its `createRevision` equals `fencingToken`: compare the two to
   * restrict a transaction to the holder.
   */
  readonly key: string;
  private readonly place: QueuePlace;

  /** @hidden */
  constructor(name: string, place: QueuePlace) {
    this.name = name;
    this.place = place;
    this.key = place.key;
    this.fencingToken = place.revision;
    this.lost = lostSignal(place, `lock ${JSON.stringify(name)}`);
  }

  /** Whether the lock is held, under the conditions of {@link lost}. Computed from the clock, so timers that fire late do not matter. */
  get isHeld(): boolean {
    return this.place.lease.isHeld;
  }

  /**
   * Releases the lock to the next waiter. Idempotent.
   *
   * @throws RpcError when the cluster cannot be reached; then the lock is free once its lease expires
   */
  async release(): Promise<void> {
    await this.place.lease.revoke();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release();
  }
}

/**
 * Joins the queue and waits until the entry reaches its head.
 *
 * @throws RpcError `DEADLINE` after `timeoutMs`, `LOCK_LOST`, `CANCELLED_BY_CALLER`, or any write error
 */
export async function acquire(queue: LockQueue, options: LockOptions, clock: Clock): Promise<QueuePlace> {
  const { ttlMs = LOCK_TTL_MS, timeoutMs, signal, value = '' } = LOCK_OPTIONS.read(options);
  const bytes = bytesOfValue(value);
  const timeout = new AbortController();
  const timer =
    timeoutMs === undefined
      ? undefined
      : clock.setTimer(timeoutMs, () =>
          timeout.abort(RpcError.of('DEADLINE', `not free within ${timeoutMs} ms`, { maybeExecuted: false })),
        );
  const { signal: ending, unlink } = linkSignals(timeout.signal, signal);
  try {
    const place = await queue.join(bytes, ttlMs, ending);
    try {
      await queue.waitUntilFirst(place, ending);
      return place;
    } catch (error) {
      void place.lease.revoke().catch(() => undefined);
      throw error;
    }
  } catch (thrown) {
    throw ending.aborted ? reasonOf(ending) : thrown;
  } finally {
    timer?.cancel();
    unlink();
  }
}

/** Joins the queue, and leaves immediately unless the entry is at its head. */
export async function tryAcquire(queue: LockQueue, options: LockOptions): Promise<QueuePlace | undefined> {
  const { ttlMs = LOCK_TTL_MS, signal, value = '' } = LOCK_OPTIONS.read(options);
  const place = await queue.join(bytesOfValue(value), ttlMs, signal);
  try {
    if ((await queue.predecessorOf(place, signal ?? new AbortController().signal)) === undefined) return place;
  } catch (error) {
    void place.lease.revoke().catch(() => undefined);
    throw error;
  }
  await place.lease.revoke();
  return undefined;
}

/** Aborted with `LOCK_LOST` when the lease of `position` is lost. */
export function lostSignal({ lease }: QueuePlace, what: string): AbortSignal {
  const controller = new AbortController();
  const onLost = (): void => controller.abort(leaseLost(what, lease.lost.reason));
  if (lease.lost.aborted) onLost();
  else lease.lost.addEventListener('abort', onLost, { once: true });
  return controller.signal;
}

function reasonOf({ reason }: AbortSignal): RpcError {
  if (reason instanceof RpcError) return reason;
  return RpcError.of('CANCELLED_BY_CALLER', 'the caller stopped waiting', { cause: reason, maybeExecuted: false });
}

const LOCK_TTL_MS = 10_000;
