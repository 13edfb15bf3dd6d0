import type { WorkerRecord } from '../../registry/index.js';
import { hasStreamResult } from '../../rpc/index.js';
import { parseWorkerFilter, type WorkerFilter } from './filter.js';
import { MethodLoad } from './load.js';
import type { Standing } from './standing.js';
import { type Candidate, USABILITY } from './strategy.js';

/** A worker that a router can choose. Methods and filters are compared with its registry record. */
export interface RoutedWorker extends Candidate {
  readonly record: WorkerRecord;
  /** @internal */
  readonly standing?: Standing;
  /** Until this time, the worker counts as overloaded. */
  readonly overloadedUntilMs?: number;
  /** The moving average of `othersLoad` without streams, which does not expire. `undefined` without a report. @internal */
  reportedLoad?: number | undefined;
  /** Set if the client has a channel to the worker. @internal */
  readonly openChannel?: object | undefined;
  /** Whether the worker has answered on a connection that is open. @internal */
  readonly isConnected?: boolean;
  /** Whether a handshake is running, and is not overdue. @internal */
  readonly isDialing?: boolean;
  /** Whether the client has no connection to the worker, and no room for one. @internal */
  readonly isOutOfReach?: boolean;
  /** The round-trip time in milliseconds; 0 if unknown. @internal */
  readonly rttMs?: number;
  /** The worker is in a subset, so that a connection to it is worth keeping. @internal */
  keep?(nowMs: number): void;
  /** The worker has left a subset. @internal */
  release?(): void;
}

/** The workers that serve a method and match a filter. Routes are cached; `Router.route` brings `workers` up to date. */
export interface WorkerRoute<L extends RoutedWorker = RoutedWorker> {
  /** The name of the method, empty for any. */
  readonly method: string;
  readonly filterText: string | undefined;
  readonly filter: WorkerFilter;
  /** Shared by all routes of the method. @internal */
  readonly load: MethodLoad;
  version: number;
  /** The list is replaced when it or one of its records changes, so strategies may cache what they derive from it. */
  workers: readonly L[];
  /** Whether one of `workers` advertises a `concurrency` for the method. */
  isLimited: boolean;
  /** How many of `workers` are demoted. */
  demotedCount: number;
  /** Until this time, `Router.pickAlive` assumes that none of `workers` is healthy. */
  noneAliveUntilMs: number;
}

/** A worker has appeared, changed or left. */
export interface RouteChange<L extends RoutedWorker> {
  readonly worker: L;
  readonly isPresent: boolean;
}

/** A route that follows changes of single workers without comparing all the others with its method and filter again. */
export class Route<L extends RoutedWorker> implements WorkerRoute<L> {
  readonly method: string;
  readonly filterText: string | undefined;
  readonly filter: WorkerFilter;
  readonly load: MethodLoad;
  version = -1;
  workers: readonly L[] = [];
  isLimited = false;
  demotedCount = 0;
  noneAliveUntilMs = 0;
  private readonly demoted = new Set<L>();
  /** The workers that advertise a `concurrency` for the method. */
  private readonly limited = new Set<L>();

  /** @throws FlotillaError `FILTER_INVALID` */
  constructor(method: string, filterText: string | undefined, load = new MethodLoad(method)) {
    this.method = method;
    this.load = load;
    this.filterText = filterText;
    this.filter = parseWorkerFilter(filterText ?? '');
  }

  /** Selects the route's workers from all workers. */
  rebuild(all: readonly L[]): void {
    this.demoted.clear();
    this.limited.clear();
    this.workers = all.filter(({ record }) => matchesRoute(record, this));
    for (const worker of this.workers) this.classify(worker);
    this.summarise();
  }

  /** Applies changes of any workers, and returns how they have changed this route. */
  apply(changes: readonly RouteChange<L>[]): RouteChange<L>[] {
    const applied: RouteChange<L>[] = [];
    let copy: L[] | undefined;
    for (const change of changes) {
      const { worker } = change;
      const isPresent = change.isPresent && matchesRoute(worker.record, this);
      const index = this.workers.indexOf(worker);
      if (index < 0 && !isPresent) continue;
      copy ??= this.workers.slice();
      this.workers = copy;
      if (index < 0) copy.push(worker);
      else if (!isPresent) copy.splice(index, 1);
      this.demoted.delete(worker);
      this.limited.delete(worker);
      if (isPresent) this.classify(worker);
      applied.push({ worker, isPresent });
    }
    this.summarise();
    return applied;
  }

  private classify(worker: L): void {
    if (worker.standing?.isDemoted === true) this.demoted.add(worker);
    const method = worker.record.methods.find(({ name }) => name === this.method);
    if (method === undefined) return;
    if (method.concurrency !== undefined) this.limited.add(worker);
    this.load.isStream = hasStreamResult(method.kind);
  }

  private summarise(): void {
    this.demotedCount = this.demoted.size;
    this.noneAliveUntilMs = 0;
    this.isLimited = false;
    for (const worker of this.limited) {
      this.isLimited = describesMethod(worker, this);
      if (this.isLimited) return;
    }
  }
}

/** Whether a worker serves the method of a route and matches its filter. */
export function matchesRoute(record: WorkerRecord, { filter, method }: WorkerRoute): boolean {
  return filter(record) && (method === '' || record.methods.some(({ name }) => name === method));
}

/** Whether a worker's record is among the best descriptions. A demoted one may be a dead process of an earlier version. */
export function describesMethod({ standing }: RoutedWorker, { demotedCount, workers }: WorkerRoute): boolean {
  return standing?.isDemoted !== true || demotedCount === workers.length;
}

/** Whether a worker can take calls, and this client has no reason to suspect it. */
export function isHealthy({ usability, standing }: RoutedWorker): boolean {
  return usability === USABILITY.alive || standing?.tier === 'confirmed';
}

/**
 * When most workers of a route are demoted, the fault is probably not theirs, and the others could not carry the load.
 * Those that respond are then equal to the alive ones, like the hosts of a cluster in Envoy's panic mode.
 */
export function isInPanic({ demotedCount, workers }: WorkerRoute): boolean {
  return 2 * demotedCount > workers.length;
}

/** This client's calls at a worker, including those that it is about to send. */
export function ownLoadOf({ outstanding, slotsToRequest = 0 }: RoutedWorker): number {
  return outstanding + slotsToRequest;
}
