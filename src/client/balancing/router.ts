import type { Clock, Random } from '../../base/index.js';
import { advertisedDefinition, type WorkerRecord } from '../../registry/index.js';
import type { ClusterCallOptions, MethodRef } from '../../rpc/index.js';
import { MethodLoad } from './load.js';
import {
  describesMethod,
  isHealthy,
  isInPanic,
  Route,
  type RouteChange,
  type RoutedWorker,
  type WorkerRoute,
} from './route.js';
import { type PickContext, type Strategy, USABILITY, type Usability } from './strategy.js';
import { type SubsetOptions, SubsetPolicy } from './subset/policy.js';
import { Subset } from './subset/subset.js';

/** Workers that get no calls at the moment, but could. */
export interface Reserve<L extends RoutedWorker> {
  /** Tries to make more workers of a route usable, now or later. With `subset`, it looks only there. */
  seek(route: WorkerRoute<L>, subset?: readonly L[]): void;
}

/**
 * Finds the worker for a call. The workers that match a method and a filter are cached as a route, so a call costs two
 * map look-ups and the strategy's pick. In a large route, the strategy picks from a {@link Subset}.
 */
export class Router<L extends RoutedWorker = RoutedWorker> {
  private readonly strategy: Strategy;
  private readonly context: PickContext;
  private readonly routes = new Map<string, MethodRoutes<L>>();
  private readonly source: () => readonly L[];
  private readonly reserve: Reserve<L> | undefined;
  private readonly subsetOptions: SubsetOptions | undefined;
  private readonly clock: Clock | undefined;
  private readonly subsets = new WeakMap<WorkerRoute<L>, Subset<L>>();
  private policy: SubsetPolicy<L> | undefined;
  private workers: readonly L[] | undefined;
  /** The latest changes. The last one has led to `version`. */
  private readonly changes: RouteChange<L>[] = [];
  private version = 1;

  /**
   * @param source returns all workers to choose from
   * @param reserve asked when a route needs more workers than those that are alive
   * @param clock needed if the outcomes of calls are reported
   */
  constructor(
    strategy: Strategy,
    random: Random,
    source: () => readonly L[],
    reserve?: Reserve<L>,
    subsets?: SubsetOptions,
    clock?: Clock,
  ) {
    this.strategy = strategy;
    this.source = source;
    this.reserve = reserve;
    this.subsetOptions = subsets;
    this.clock = clock;
    this.context = {
      random,
      hashKey: undefined,
      excluded: undefined,
      usabilityMin: USABILITY.alive,
      zone: undefined,
      subset: undefined,
      load: undefined,
    };
  }

  /** Rebuilds each route at its next use. */
  invalidate(): void {
    this.version += 1;
    this.workers = undefined;
    this.changes.length = 0;
  }

  /** Must be called when a worker has appeared or left, or its record or demotion has changed. @internal */
  update(worker: L, isPresent: boolean): void {
    this.version += 1;
    this.workers = undefined;
    if (this.changes.push({ worker, isPresent }) > CHANGES_MAX) this.changes.shift();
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
      const unfiltered = new Route<L>(method, undefined, new MethodLoad(method, this.clock));
      routes = { unfiltered, filtered: new Map(), ref: undefined, refVersion: -1 };
      this.routes.set(method, routes);
    }
    let route: Route<L> | undefined = routes.unfiltered;
    if (filterText !== undefined && filterText !== '') {
      route = routes.filtered.get(filterText);
      if (route === undefined) {
        route = new Route(method, filterText, routes.unfiltered.load);
        if (routes.filtered.size >= ROUTES_MAX) routes.filtered.clear();
        routes.filtered.set(filterText, route);
      }
    }
    if (route.version !== this.version) this.renew(route);
    return route;
  }

  /** The load for a method for which this client has looked for workers. @internal */
  loadOf(method: string): MethodLoad | undefined {
    return this.routes.get(method)?.unfiltered.load;
  }

  /** Whether this client has looked for workers of a method. */
  hasRouted(method: string): boolean {
    return this.routes.has(method);
  }

  /** All workers that `route` chooses from. The list is replaced when it changes. */
  get known(): readonly L[] {
    this.workers ??= this.source();
    return this.workers;
  }

  /**
   * Picks the worker for a call: an alive one, otherwise a demoted one that responds, otherwise a suspected one. Returns
   * `undefined` when none can be used.
   */
  pick(route: WorkerRoute<L>, options: ClusterCallOptions | undefined, excluded?: readonly L[]): L | undefined {
    const subset = this.subsetFor(route, options);
    if (subset !== undefined) {
      let member = this.pickMember(route, subset, excluded);
      if (member === undefined && subset.replaceUnhealthy()) member = this.pickMember(route, subset, excluded);
      if (member?.isOutOfReach === true && route.method !== '') return this.pickConnected(route, excluded) ?? member;
      if (member !== undefined) return member;
    }
    if (!isInPanic(route)) {
      const alive = this.pickAmong(route, route.workers, USABILITY.alive, options, excluded);
      if (alive !== undefined) return alive;
    }
    this.reserve?.seek(route, subset?.workers);
    if (options?.hashKey !== undefined && this.subsetFor(route, undefined) !== undefined) {
      // The strategy has an index of this list, but would have to build one for a filtered copy.
      const owner = this.pickAmong(route, route.workers, USABILITY.suspected, options, excluded);
      if (owner === undefined || isHealthy(owner)) return owner;
    }
    const healthy = this.pickAmong(route, route.workers.filter(isHealthy), USABILITY.suspected, options, excluded);
    return healthy ?? this.pickAmong(route, route.workers, USABILITY.suspected, options, excluded);
  }

  /** Picks among the healthy workers that need no handshake. @internal */
  pickConnected(route: WorkerRoute<L>, excluded: readonly L[] | undefined): L | undefined {
    const isReady = (worker: L): boolean => worker.isConnected === true && isHealthy(worker);
    const members = this.subsetFor(route, undefined)?.candidates().filter(isReady) ?? NONE;
    const workers = members.length > 0 ? members : route.workers.filter(isReady);
    return this.pickAmong(route, workers, USABILITY.suspected, undefined, excluded);
  }

  /** Lets the client look for more workers for a route. */
  reportShortage(route: WorkerRoute<L>): void {
    const subset = this.subsetOf(route);
    subset?.refresh();
    this.reserve?.seek(route, subset?.workers);
  }

  /** The subset of a route; `undefined` if the route is so small that the client uses all its workers. @internal */
  subsetOf(route: WorkerRoute<L>, used: readonly L[] = NONE): Subset<L> | undefined {
    const { subsetOptions } = this;
    if (subsetOptions === undefined || route.workers.length <= subsetOptions.meshMax) return undefined;
    let subset = this.subsets.get(route);
    if (subset === undefined) {
      this.policy ??= new SubsetPolicy(subsetOptions, () => this.known);
      subset = new Subset(route, this.policy, used);
      this.subsets.set(route, subset);
    }
    return subset;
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
      const { workers } = this.subsetFor(route, options) ?? route;
      worker = this.pickAmong(route, workers.filter(hasCapacity), USABILITY.alive, options, excluded);
    }
    if (worker !== undefined && isHealthy(worker)) return worker;
    if (!route.workers.some(isHealthy)) route.noneAliveUntilMs = nowMs + NONE_ALIVE_MS;
    return undefined;
  }

  /** Returns a method's definition as the workers advertise it, for callers that only know its name. */
  advertised(name: string): MethodRef | undefined {
    const route = this.route(name, undefined);
    const routes = this.routes.get(name) as MethodRoutes<L>;
    if (routes.refVersion !== route.version) {
      routes.ref = advertisedBy(route.workers.find((worker) => describesMethod(worker, route))?.record, name);
      routes.refVersion = route.version;
    }
    return routes.ref;
  }

  private subsetFor(route: WorkerRoute<L>, options: ClusterCallOptions | undefined): Subset<L> | undefined {
    return this.subsetOptions?.limitsPicks === true && options?.hashKey === undefined
      ? this.subsetOf(route)
      : undefined;
  }

  private pickMember(route: WorkerRoute<L>, subset: Subset<L>, excluded: readonly L[] | undefined): L | undefined {
    const candidates = subset.candidates();
    if (!isInPanic(route)) return this.pickAmong(route, candidates, USABILITY.alive, undefined, excluded, subset);
    this.reserve?.seek(route, candidates);
    return this.pickAmong(route, candidates.filter(isHealthy), USABILITY.suspected, undefined, excluded, subset);
  }

  private pickAmong(
    { load }: WorkerRoute<L>,
    workers: readonly L[],
    usabilityMin: Usability,
    options: ClusterCallOptions | undefined,
    excluded: readonly L[] | undefined,
    subset?: Subset<L>,
  ): L | undefined {
    const { context } = this;
    load.onPick(workers);
    context.load = load;
    context.subset = subset;
    context.hashKey = options?.hashKey;
    context.excluded = excluded;
    context.usabilityMin = usabilityMin;
    return this.strategy.pick(workers, context);
  }

  private renew(route: Route<L>): void {
    const before = route.workers;
    const subset = this.subsets.get(route);
    const missed = this.version - route.version;
    if (missed > this.changes.length) {
      route.rebuild(this.known);
      subset?.rank();
    } else {
      const applied = route.apply(this.changes.slice(-missed));
      subset?.apply(applied);
    }
    route.version = this.version;
    const { meshMax = 0 } = this.subsetOptions ?? {};
    if (route.workers.length <= meshMax) this.subsets.delete(route);
    // A route that has just outgrown the full mesh hands its connections over, so that the surplus is closed.
    else if (before.length > 0 && before.length <= meshMax) this.subsetOf(route, before);
  }
}

/** A method as one worker advertises it. */
export function advertisedBy(record: WorkerRecord | undefined, name: string): MethodRef | undefined {
  const method = record?.methods.find((candidate) => candidate.name === name);
  return method && { name, definition: advertisedDefinition(method) };
}

interface MethodRoutes<L extends RoutedWorker> {
  readonly unfiltered: Route<L>;
  readonly filtered: Map<string, Route<L>>;
  /** The method as the workers advertised it when the route had `refVersion`. */
  ref: MethodRef | undefined;
  refVersion: number;
}

const NONE: readonly never[] = [];
/** A route that has missed more changes is rebuilt, which is then cheaper. */
const CHANGES_MAX = 128;
/** Maximum number of cached methods, and of cached filters per method. A full cache is cleared. */
const ROUTES_MAX = 1_000;
/** Shorter than the interval at which calls to unresponsive workers look for an alternative. */
const NONE_ALIVE_MS = 50;
