import { matchesRoute, type WorkerRoute } from '../../balancing/route.js';
import type { Router } from '../../balancing/router.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { QueueGroups } from './queue-groups.js';
import { type QueuedCall, type QueueEntry, Subqueue } from './subqueue.js';

/** Groups the waiting calls of a method by the workers that may serve them. */
export class Subqueues {
  private readonly method: string;
  private readonly router: Router<RemoteWorker>;
  private readonly byKey = new Map<string, Subqueue>();
  /** By `pinned`. Calls with a `hashKey` can make as many subqueues as there are workers. */
  private readonly byWorker = new Map<RemoteWorker | undefined, readonly Subqueue[]>();

  constructor(method: string, router: Router<RemoteWorker>) {
    this.method = method;
    this.router = router;
  }

  values(): IterableIterator<Subqueue> {
    return this.byKey.values();
  }

  /** The subqueues that are not pinned to another worker. */
  openTo(worker: RemoteWorker): readonly Subqueue[] {
    const shared = this.byWorker.get(undefined) ?? NONE;
    const pinned = this.byWorker.get(worker);
    return pinned === undefined ? shared : shared.concat(pinned);
  }

  /** Returns the subqueue of a call, and creates it if necessary. */
  obtain({ call, needsSlot }: QueuedCall): Subqueue {
    const { options } = call;
    const failedAt = (needsSlot ? call.failedAt : undefined) ?? NONE;
    const filter = options?.filter;
    const route = this.router.route(this.method, filter);
    const isAlternative = (worker: RemoteWorker): boolean =>
      worker.usability !== USABILITY.failed && !failedAt.includes(worker);
    const avoided = failedAt.length > 0 && route.workers.some(isAlternative) ? failedAt : NONE;
    const isKeyed = options?.hashKey !== undefined;
    const pinned = isKeyed ? this.router.pick(route, options, avoided) : undefined;
    const eligible = isKeyed ? `${KEYED}${pinned?.record.id ?? ''}` : avoided.map(({ record }) => record.id).join();
    const key = `${eligible} ${filter ?? ''}`;
    let subqueue = this.byKey.get(key);
    if (subqueue === undefined) {
      subqueue = new Subqueue(key, route.filter, pinned, isKeyed ? NONE : avoided);
      this.byKey.set(key, subqueue);
      this.byWorker.set(pinned, [...(this.byWorker.get(pinned) ?? NONE), subqueue]);
    }
    return subqueue;
  }

  delete(subqueue: Subqueue): void {
    const { key, pinned } = subqueue;
    const others = this.byWorker.get(pinned)?.filter((other) => other !== subqueue) ?? NONE;
    this.byKey.delete(key);
    if (others.length === 0) this.byWorker.delete(pinned);
    else this.byWorker.set(pinned, others);
  }

  /** For a retry or a call with a `hashKey`, the subqueue depends on the set of workers. */
  get dependOnWorkers(): boolean {
    for (const { key, avoided } of this.values()) if (key.startsWith(KEYED) || avoided.length > 0) return true;
    return false;
  }

  /** Replaces all subqueues by those that their calls belong to now. */
  regroup(groups: QueueGroups): void {
    const entries: QueueEntry[] = [];
    for (const subqueue of this.values()) {
      for (let entry = subqueue.first; entry !== undefined; entry = subqueue.first) {
        subqueue.remove(entry);
        entries.push(entry);
      }
    }
    this.byKey.clear();
    this.byWorker.clear();
    for (const entry of entries.sort((a, b) => (a.precedes(b) ? -1 : 1))) this.obtain(entry.queued).add(entry, groups);
  }

  /** The first call that a worker may serve, optionally among those of one fairness key. */
  firstFor(worker: RemoteWorker, key?: string): QueueEntry | undefined {
    let best: QueueEntry | undefined;
    for (const subqueue of this.openTo(worker)) {
      const first = key === undefined ? subqueue.first : subqueue.firstWith(key);
      if (first !== undefined && (best === undefined || first.precedes(best)) && subqueue.accepts(worker)) best = first;
    }
    return best;
  }

  routeOf({ first }: Subqueue): WorkerRoute<RemoteWorker> {
    return this.router.route(this.method, first?.call.options?.filter);
  }

  /** Whether the client uses only a subset of the workers that match these calls. */
  isLarge(subqueue: Subqueue): boolean {
    return this.router.subsetOf(this.routeOf(subqueue)) !== undefined;
  }

  /** Whether the strategy can pick this many more workers to ask without leaving the subset. */
  mayProbe(subqueue: Subqueue, count: number): boolean {
    const subset = this.router.subsetOf(this.routeOf(subqueue));
    if (subset === undefined || subqueue.pinned !== undefined) return true;
    subset.refresh();
    return subqueue.requested.size + subqueue.avoided.length + count <= Math.min(subset.size, PROBED_WORKERS_MAX);
  }

  /**
   * The workers from which a backlog requests slots.
   *
   * @param isStarved whether the backlog has not moved for a while
   */
  sourcesOf(subqueue: Subqueue, isStarved = false): readonly RemoteWorker[] {
    const { pinned, size } = subqueue;
    const route = this.routeOf(subqueue);
    if (pinned !== undefined) return subqueue.accepts(pinned) && matchesRoute(pinned.record, route) ? [pinned] : NONE;
    const workers = this.router.subsetOf(route)?.slotSources(size, isStarved) ?? route.workers;
    return workers.filter((worker) => subqueue.accepts(worker));
  }

  /** Whether any worker that passes `test` may serve these calls. */
  hasWorker(subqueue: Subqueue, test: (worker: RemoteWorker) => boolean = () => true): boolean {
    const workers = subqueue.pinned === undefined ? this.routeOf(subqueue).workers : this.sourcesOf(subqueue);
    return workers.some((worker) => subqueue.accepts(worker) && test(worker));
  }
}

/** Fewer than one pick compares. */
const PROBED_WORKERS_MAX = 32;
const NONE: readonly never[] = [];
/** Key prefix of a subqueue whose calls have a `hashKey`. Worker ids cannot contain it. */
const KEYED = '#';
