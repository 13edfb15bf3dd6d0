import type { Random } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { ClusterCallOptions, MethodRef } from '../../rpc/index.js';
import { type Filter, parseFilter } from './filter.js';
import { type Candidate, type PickContext, type Strategy, USABILITY } from './strategy.js';

/** A worker that a router can choose. Methods and filters are compared with its registry record. */
export interface RoutedWorker extends Candidate {
  readonly record: WorkerRecord;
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
  /** Until this time, {@link Router.pickAlive} assumes that none of `workers` is healthy. */
  noneAliveUntilMs: number;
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
  private workers: readonly L[] = [];
  private workersVersion = 0;
  private version = 1;

  /** @param source returns the workers to choose from; called by the first call after `invalidate` */
  constructor(strategy: Strategy, random: Random, source: () => readonly L[]) {
    this.strategy = strategy;
    this.source = source;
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

  /** All workers that `route` has chosen from. The list is replaced when it changes. */
  get known(): readonly L[] {
    return this.workers;
  }

  /**
   * Picks the worker for a call, a suspected one only when no other is left. Returns `undefined` when none can be used.
   */
  pick(route: WorkerRoute<L>, options: ClusterCallOptions | undefined, excluded?: readonly L[]): L | undefined {
    const { context, strategy } = this;
    context.hashKey = options?.hashKey;
    context.excluded = excluded;
    context.usabilityMin = USABILITY.alive;
    const worker = strategy.pick(route.workers, context);
    if (worker !== undefined) return worker;
    context.usabilityMin = USABILITY.suspected;
    return strategy.pick(route.workers, context);
  }

  /**
   * Like {@link pick}, but only among healthy workers. A miss is cached briefly, because thousands of calls to
   * unresponsive workers may look for an alternative in one event-loop iteration.
   */
  pickAlive(
    route: WorkerRoute<L>,
    options: ClusterCallOptions | undefined,
    excluded: readonly L[],
    nowMs: number,
  ): L | undefined {
    if (nowMs < route.noneAliveUntilMs) return undefined;
    const worker = this.pick(route, options, excluded);
    if (worker?.usability === USABILITY.alive) return worker;
    if (!route.workers.some(({ usability }) => usability === USABILITY.alive))
      route.noneAliveUntilMs = nowMs + NONE_ALIVE_MS;
    return undefined;
  }

  /** Returns a method's definition as the workers advertise it, for callers that only know its name. */
  advertised(name: string): MethodRef | undefined {
    const { workers, version } = this.route(name, undefined);
    const routes = this.routes.get(name) as MethodRoutes<L>;
    if (routes.refVersion !== version) {
      const method = workers[0]?.record.methods.find((candidate) => candidate.name === name);
      routes.ref = method && { name, definition: { kind: method.kind, idempotent: method.idempotent } };
      routes.refVersion = version;
    }
    return routes.ref;
  }

  private renew(route: WorkerRoute<L>): void {
    if (this.workersVersion !== this.version) {
      this.workers = this.source();
      this.workersVersion = this.version;
    }
    route.workers = this.workers.filter(
      ({ record }) =>
        route.filter(record.tags) &&
        (route.method === '' || record.methods.some((method) => method.name === route.method)),
    );
    route.isLimited = route.workers.some(({ record }) =>
      record.methods.some(({ name, concurrency }) => concurrency !== undefined && name === route.method),
    );
    route.noneAliveUntilMs = 0;
    route.version = this.version;
  }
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
    noneAliveUntilMs: 0,
  };
}

/** Maximum number of cached methods, and of cached filters per method. A full cache is cleared. */
const ROUTES_MAX = 1_000;
/** Shorter than the interval at which calls to unresponsive workers look for an alternative. */
const NONE_ALIVE_MS = 50;
