import type { Random } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { ClusterCallOptions, MethodRef } from '../../rpc/index.js';
import { type Filter, parseFilter } from './filter.js';
import { type Candidate, type PickContext, type Strategy, USABILITY, type Usability } from './strategy.js';

/** A worker that a router can choose. Methods and filters are compared with its registry record. */
export interface RoutedWorker extends Candidate {
  readonly record: WorkerRecord;
  /** Whether the worker's lease has expired or gossip has declared it failed. A change must invalidate the router. */
  readonly isDemoted?: boolean;
  /** Whether the worker is demoted, but responds to this client and can take calls. */
  readonly isConfirmed?: boolean;
  /** Until this time, the worker counts as overloaded. */
  readonly overloadedUntilMs?: number;
}

/** The workers that serve a method and match a filter. Routes are cached; `Router.route` brings `workers` up to date. */
export interface WorkerRoute<L extends RoutedWorker = RoutedWorker> {
  /** The name of the method, empty for any. */
  readonly method: string;
  readonly filterText: string | undefined;
  readonly filter: Filter;
  version: number;
  workers: readonly L[];
  /** Whether one of `workers` advertises a `concurrency` for the method. */
  isLimited: boolean;
  /** How many of `workers` are demoted. */
  demotedCount: number;
  /** Until this time, {@link Router.pickAlive} assumes that none of `workers` is healthy. */
  noneAliveUntilMs: number;
}

/** Workers that get no calls at the moment, but could. */
export interface Reserve<L extends RoutedWorker> {
  /** Tries to make more workers of a route usable, now or later. */
  seek(route: WorkerRoute<L>): void;
}

/**
 * Finds the worker for a call. The workers that match a method and a filter are computed once per change of the
 * registry. After that a call costs two map look-ups and the strategy's pick.
 */
export class Router<L extends RoutedWorker = RoutedWorker> {
  private readonly strategy: Strategy;
  private readonly context: PickContext;
  private readonly routes = new Map<string, MethodRoutes<L>>();
  private readonly source: () => readonly L[];
  private readonly reserve: Reserve<L> | undefined;
  private workers: readonly L[] = [];
  private workersVersion = 0;
  private version = 1;

  /**
   * @param source returns the workers to choose from; called by the first call after `invalidate`
   * @param reserve asked when a route needs more workers than those that are alive
   */
  constructor(strategy: Strategy, random: Random, source: () => readonly L[], reserve?: Reserve<L>) {
    this.strategy = strategy;
    this.source = source;
    this.reserve = reserve;
    this.context = { random, hashKey: undefined, excluded: undefined, usabilityMin: USABILITY.alive, zone: undefined };
  }

  /** Must be called when the set of workers, their tags or their methods have changed. */
  invalidate(): void {
    this.version += 1;
  }

  /**
   * Returns the current route for a filter and a method; an empty method means any.
   *
   * @throws FlotillaError `FILTER_INVALID`
   */
  route(method: string, filterText: string | undefined): WorkerRoute<L> {
    let routes = this.routes.get(method);
    if (routes === undefined) {
      if (this.routes.size >= ROUTES_MAX) this.routes.clear();
      routes = { unfiltered: newRoute(method, undefined), filtered: new Map(), ref: undefined, refVersion: -1 };
      this.routes.set(method, routes);
    }
    let route: WorkerRoute<L> | undefined = routes.unfiltered;
    if (filterText !== undefined && filterText !== '') {
      route = routes.filtered.get(filterText);
      if (route === undefined) {
        route = newRoute(method, filterText);
        if (routes.filtered.size >= ROUTES_MAX) routes.filtered.clear();
        routes.filtered.set(filterText, route);
      }
    }
    if (route.version !== this.version) this.renew(route);
    return route;
  }

  /** Whether this client has looked for workers of a method. */
  hasRouted(method: string): boolean {
    return this.routes.has(method);
  }

  /** All workers that `route` has chosen from. The list is replaced when it changes. */
  get known(): readonly L[] {
    return this.workers;
  }

  /**
   * Picks the worker for a call: an alive one, otherwise a demoted one that responds, otherwise a suspected one. Returns
   * `undefined` when none can be used.
   *
   * When most workers of a route are demoted, the fault is probably not theirs, and the others could not carry the load.
   * Those that respond are then equal to the alive ones, like the hosts of a cluster in Envoy's panic mode.
   */
  pick(route: WorkerRoute<L>, options: ClusterCallOptions | undefined, excluded?: readonly L[]): L | undefined {
    if (2 * route.demotedCount <= route.workers.length) {
      const alive = this.pickAmong(route.workers, USABILITY.alive, options, excluded);
      if (alive !== undefined) return alive;
    }
    this.reportShortage(route);
    const healthy = this.pickAmong(route.workers.filter(isHealthy), USABILITY.suspected, options, excluded);
    return healthy ?? this.pickAmong(route.workers, USABILITY.suspected, options, excluded);
  }

  /** Lets the client look for more workers for a route. */
  reportShortage(route: WorkerRoute<L>): void {
    this.reserve?.seek(route);
  }

  /**
   * Like {@link pick}, but only among healthy workers that are not overloaded. A miss is cached briefly, because
   * thousands of calls to unresponsive workers may look for an alternative in one event-loop iteration.
   */
  pickAlive(
    route: WorkerRoute<L>,
    options: ClusterCallOptions | undefined,
    excluded: readonly L[],
    nowMs: number,
  ): L | undefined {
    if (nowMs < route.noneAliveUntilMs) return undefined;
    const hasCapacity = ({ overloadedUntilMs = nowMs }: L): boolean => overloadedUntilMs <= nowMs;
    let worker = this.pick(route, options, excluded);
    if (worker !== undefined && !hasCapacity(worker)) {
      worker = this.pickAmong(route.workers.filter(hasCapacity), USABILITY.alive, options, excluded);
    }
    if (worker !== undefined && isHealthy(worker)) return worker;
    if (!route.workers.some(isHealthy)) route.noneAliveUntilMs = nowMs + NONE_ALIVE_MS;
    return undefined;
  }

  /** Returns a method's definition as the workers advertise it, for callers that only know its name. */
  advertised(name: string): MethodRef | undefined {
    const { workers, version } = this.route(name, undefined);
    const routes = this.routes.get(name) as MethodRoutes<L>;
    if (routes.refVersion !== version) {
      routes.ref = advertisedBy(describing(workers)[0]?.record, name);
      routes.refVersion = version;
    }
    return routes.ref;
  }

  private pickAmong(
    workers: readonly L[],
    usabilityMin: Usability,
    options: ClusterCallOptions | undefined,
    excluded: readonly L[] | undefined,
  ): L | undefined {
    const { context } = this;
    context.hashKey = options?.hashKey;
    context.excluded = excluded;
    context.usabilityMin = usabilityMin;
    return this.strategy.pick(workers, context);
  }

  private renew(route: WorkerRoute<L>): void {
    if (this.workersVersion !== this.version) {
      this.workers = this.source();
      this.workersVersion = this.version;
    }
    route.workers = this.workers.filter(({ record }) => matchesRoute(record, route));
    route.demotedCount = route.workers.filter(({ isDemoted }) => isDemoted === true).length;
    route.isLimited = describing(route.workers).some(({ record }) =>
      record.methods.some(({ name, concurrency }) => concurrency !== undefined && name === route.method),
    );
    route.noneAliveUntilMs = 0;
    route.version = this.version;
  }
}

/** Whether a worker serves the method of a route and matches its filter. */
export function matchesRoute({ tags, methods }: WorkerRecord, { filter, method }: WorkerRoute): boolean {
  return filter(tags) && (method === '' || methods.some(({ name }) => name === method));
}

/** A method as one worker advertises it. */
export function advertisedBy(record: WorkerRecord | undefined, name: string): MethodRef | undefined {
  const method = record?.methods.find((candidate) => candidate.name === name);
  return method && { name, definition: { kind: method.kind, idempotent: method.idempotent } };
}

/** The workers whose records describe a method best. A demoted one may be a dead process of an earlier version. */
function describing<L extends RoutedWorker>(workers: readonly L[]): readonly L[] {
  const current = workers.filter(({ isDemoted }) => isDemoted !== true);
  return current.length > 0 ? current : workers;
}

/** Whether a worker can take calls, and this client has no reason to suspect it. */
export function isHealthy({ usability, isConfirmed }: RoutedWorker): boolean {
  return usability === USABILITY.alive || isConfirmed === true;
}

interface MethodRoutes<L extends RoutedWorker> {
  readonly unfiltered: WorkerRoute<L>;
  readonly filtered: Map<string, WorkerRoute<L>>;
  /** The method as the workers advertised it when the route had `refVersion`. */
  ref: MethodRef | undefined;
  refVersion: number;
}

function newRoute<L extends RoutedWorker>(method: string, filterText: string | undefined): WorkerRoute<L> {
  return {
    method,
    filterText,
    filter: parseFilter(filterText ?? ''),
    version: -1,
    workers: [],
    isLimited: false,
    demotedCount: 0,
    noneAliveUntilMs: 0,
  };
}

/** Maximum number of cached methods, and of cached filters per method. A full cache is cleared. */
const ROUTES_MAX = 1_000;
/** Shorter than the interval at which calls to unresponsive workers look for an alternative. */
const NONE_ALIVE_MS = 50;
