import { AccessControl, AccessFollower } from '../access/index.js';
import { LIMITS, Quota, type SocketAddress } from '../base/index.js';
import { type ClientSettings, classTimeoutsMs } from '../config/index.js';
import { Directors, type DirectorsDependencies } from '../discovery/index.js';
import { Metadata, RemoteBackend } from '../metadata/index.js';
import { channelOpener, closeSockets, commonMetrics, type NodeRuntime } from '../node/index.js';
import type { Metric } from '../observability/index.js';
import {
  RegistryWatcher,
  type RegistryWatcherDependencies,
  type WorkerRecord,
  WorkerTable,
} from '../registry/index.js';
import {
  type ChannelPool,
  type ChannelTarget,
  type ClientInterceptor,
  type ClusterCallOptions,
  type NodeChannel,
  RetryBudget,
} from '../rpc/index.js';
import { type Reserve, Router } from './balancing/router.js';
import { clientSizes } from './balancing/sizes.js';
import type { Strategy } from './balancing/strategy.js';
import { createStrategy } from './balancing/strategy.js';
import type { SubsetOptions } from './balancing/subset/policy.js';
import type { CallEnvironment } from './calls/environment.js';
import { CallQueue } from './calls/queue/call-queue.js';
import { WaitingCalls } from './calls/waiting-calls.js';
import { ClientReporter } from './client-reporter.js';
import type { CheckedClientOptions } from './options.js';
import { createListRouter, WorkerRegistry } from './worker-registry.js';
import { OutlierDetector } from './workers/outlier-detection.js';
import type { RemoteWorker } from './workers/remote-worker.js';
import { WorkerSet } from './workers/worker-set.js';

/** Dependencies shared by every kind of client. The sockets are already open. */
export interface CommonParts {
  readonly runtime: Pick<NodeRuntime, 'clock' | 'random' | 'logger' | 'resolve' | 'buffers'>;
  readonly settings: Pick<
    ClientSettings,
    'balancing' | 'network' | 'outlier' | 'reconnect' | 'retry' | 'rpc' | 'transport'
  >;
  /** The seeds, or the view of the node that the client belongs to, which that node closes. */
  readonly directors: readonly SocketAddress[] | Directors;
  readonly open: (target: ChannelTarget) => NodeChannel;
  /** Replaces the strategy that `settings.balancing` names. */
  readonly strategy: Strategy | undefined;
  /** Holds the cluster's certificate deny list. Without it, only the node's own deny list applies. */
  readonly access?: AccessControl | undefined;
  /** Returns the socket metrics. Absent if the sockets belong to another node. */
  readonly measure?: (() => readonly Metric[]) | undefined;
  /** Counts the application's active `registry.watch()` loops. */
  readonly watches?: { count: number } | undefined;
  /** Further options of the registry watcher. @internal */
  readonly watching?: Pick<RegistryWatcherDependencies, 'directorsOnly' | 'onDenied'> | undefined;
  /** Closes the sockets. */
  readonly dispose: () => Promise<void>;
}

/** The dependencies of a client that does not belong to a director or worker. */
export interface StandaloneParts extends CommonParts {
  readonly directors: readonly SocketAddress[];
}

export interface AssembleClientOptions extends CommonParts {
  readonly interceptors: readonly ClientInterceptor<ClusterCallOptions>[];
  readonly warmMax: number;
  readonly slowStartMs: number;
  /** The id of the worker that the client belongs to, if any. @internal */
  readonly ownId?: WorkerRecord['id'] | undefined;
}

/** The parts of a `ClusterClient`. */
export interface ClusterClientDependencies {
  readonly env: CallEnvironment;
  readonly buffers: NodeRuntime['buffers'];
  readonly registry: WorkerRegistry;
  readonly watcher: RegistryWatcher;
  /** Keeps the list of denied workers up to date. */
  readonly accessFollower?: AccessFollower | undefined;
  readonly interceptors: readonly ClientInterceptor<ClusterCallOptions>[];
  readonly measure: () => readonly Metric[];
  /** Creates the metadata client. Called when it is first used. */
  readonly openMetadata: () => Metadata;
  /** Closes the sockets. */
  readonly dispose: () => Promise<void>;
}

/** Creates the dependencies shared by every kind of client. The sockets may be simulated. */
export function commonParts(
  { settings, directors, strategy }: CheckedClientOptions,
  runtime: NodeRuntime,
): StandaloneParts {
  const open = channelOpener(runtime, settings);
  const dispose = () => closeSockets(runtime, 'closed by the client');
  const access = new AccessControl();
  access.denyAt([runtime.endpoint, runtime.bulkEndpoint]);
  const measure = () => commonMetrics(runtime, 'client');
  return { runtime, settings, directors, open, strategy, access, measure, dispose };
}

/** Creates the parts of a `ClusterClient`. Nothing is sent before `watcher.start()` is called. */
export function assembleClient(
  options: AssembleClientOptions,
): ClusterClientDependencies & { readonly table: WorkerTable } {
  const { runtime, settings } = options;
  const { clock, random } = runtime;
  const table = new WorkerTable();
  const { watcher, accessFollower } = directorWatches(options, table, () => workersToAsk(table, workers.list()));
  const reporter = new ClientReporter(watcher, clock);
  const waiting = new WaitingCalls(clock);
  const reserve: Reserve<RemoteWorker> = { seek: (route, subset) => workers.seek(route, subset) };
  const subsets = subsetOptions(options, options.warmMax);
  const router = new Router<RemoteWorker>(strategyOf(options), random, () => workers.list(), reserve, subsets, clock);
  const queue = new CallQueue({
    router,
    clock,
    reporter,
    // A call without a reservation holds back its client's further requests for slots until it is answered. It would wait
    // forever for a nested call of the same client, which needs one of the slots that a pool lends to workers.
    alwaysReserves: options.ownId !== undefined,
    callsMax: settings.rpc.queuedCallsMax,
  });
  const workers: WorkerSet = workerSet(options, table, watcher, { router, queue, reporter });
  const env: CallEnvironment = {
    watcher,
    router,
    workers,
    silenceMs: settings.rpc.silenceMs,
    waiting,
    queue,
    uploadMemory: new Quota(LIMITS.allBufferedUploadBytesMax),
    interrupted: { count: 0, countMax: settings.rpc.queuedCallsMax },
    budget: new RetryBudget(settings.retry.budget),
    clock,
    random,
    classTimeoutsMs: classTimeoutsMs(settings),
    attemptsMax: settings.retry.attemptsMax,
    backoff: settings.retry.backoff,
    waitForReconnect: settings.retry.waitForReconnect,
    loadShedding: settings.rpc.loadShedding,
    methodCalls: new Map(),
    streamCalls: new Map(),
    shards: new Map(),
    reporter,
    counters: { retries: 0, rescues: 0, hedges: 0, retriesDenied: 0, callsShed: 0 },
    closed: false,
  };
  const registry = new WorkerRegistry({
    table,
    watcher,
    router,
    watches: options.watches,
    dispose: async () => undefined,
  });
  const onShed = (): void => {
    env.counters.callsShed += 1;
  };
  // An owner of the former history answers from its former state until it reaches the new directors.
  const unsubscribe = watcher.directors.onNewHistory(() => env.shards.clear());
  const dispose = disposerOf(watcher.directors, options);
  const { interceptors, measure = () => [] } = options;
  return {
    table,
    env,
    buffers: runtime.buffers,
    registry,
    watcher,
    accessFollower,
    measure,
    openMetadata: () => openMetadata(options, watcher.directors, onShed),
    interceptors,
    dispose: () => dispose().finally(unsubscribe),
  };
}

/** Creates the client's workers, which keep its router and its queue up to date. */
function workerSet(
  options: AssembleClientOptions,
  table: WorkerTable,
  watcher: RegistryWatcher,
  { router, queue, reporter }: Pick<CallEnvironment, 'router' | 'queue' | 'reporter'>,
): WorkerSet {
  const { runtime, settings, open } = options;
  const { clock, logger } = runtime;
  return new WorkerSet({
    table,
    router,
    ownId: options.ownId,
    isRegistryCurrent: () => watcher.isConnected,
    open: ({ address, id, instance }) =>
      open({ address, role: 'worker', id, instance, cluster: watcher.directors.cluster }),
    outliers: new OutlierDetector(settings.outlier),
    clock,
    logger,
    ...clientSizes(settings, options.warmMax),
    warmMax: options.warmMax,
    slowStartMs: options.slowStartMs,
    silenceMs: settings.rpc.silenceMs,
    lapsedMsMax: settings.balancing.lapsedMsMax,
    onChanged: (worker) => {
      router.update(worker, !worker.retired && worker.standing.presence !== 'dropped');
      queue.wake(worker);
    },
    onEjected: (id) => reporter.reportEjection(id),
    onUsable: (worker) => queue.wake(worker),
  });
}

/**
 * Mirrors the registry into `table`, and the deny list of the same director. If no known director has a leader, discovers
 * other directors through the known ones and through `workers`.
 */
function directorWatches(
  parts: CommonParts,
  table: WorkerTable,
  workers: () => readonly WorkerRecord[],
): Pick<ClusterClientDependencies, 'watcher' | 'accessFollower'> {
  const { runtime, settings, watching } = parts;
  const directors = directorsOf(parts, { workers, onFound: (address) => accessFollower?.onDirectorFound(address) });
  const accessFollower = accessFollowerOf(parts, directors.channels, () => directors.current);
  if (accessFollower !== undefined) directors.onNewHistory(() => accessFollower.onNewHistory());
  const onDenied = accessFollower?.onDenied.bind(accessFollower);
  const watcher = new RegistryWatcher({
    onDenied,
    ...runtime,
    ...watching,
    directors,
    table,
    reconnect: settings.reconnect,
  });
  return { watcher, accessFollower };
}

export function directorsOf(
  { runtime, directors, open }: CommonParts,
  hooks?: Pick<DirectorsDependencies, 'workers' | 'onFound'>,
): Directors {
  return directors instanceof Directors ? directors : new Directors({ ...runtime, ...hooks, open, seeds: directors });
}

/** Returns the connected workers, which are probably alive, or all workers if none is connected. */
function workersToAsk(table: WorkerTable, workers: readonly RemoteWorker[]): readonly WorkerRecord[] {
  const connected = workers.filter(({ connection }) => connection === 'ready').map(({ record }) => record);
  return connected.length > 0 ? connected : table.list();
}

export function openMetadata({ runtime, settings }: CommonParts, directors: Directors, onShed?: () => void): Metadata {
  const { clock, random, logger } = runtime;
  const backend = new RemoteBackend(directors, clock, logger);
  return new Metadata({ clock, random, logger, loadShedding: settings.rpc.loadShedding, onShed, backend });
}

/** Creates a `WorkerRegistry` that is used without a `ClusterClient`. Nothing is sent before `start` is called. */
export function assembleRegistry(options: CommonParts): {
  readonly registry: WorkerRegistry;
  readonly watcher: RegistryWatcher;
  start(): void;
} {
  const table = new WorkerTable();
  const { watcher, accessFollower: follower } = directorWatches(options, table, () => table.list());
  const router = createListRouter(table, strategyOf(options), subsetOptions(options, 0));
  const { watches } = options;
  const close = disposerOf(watcher.directors, options);
  const dispose = async (): Promise<void> => {
    await follower?.close();
    await close();
  };
  const start = (): void => {
    watcher.start();
    follower?.start();
  };
  return { registry: new WorkerRegistry({ table, watcher, router, watches, dispose }), watcher, start };
}

/** Keeps the deny list of a client up to date. `undefined` when only the node's own deny list applies. */
export function accessFollowerOf(
  { runtime, settings, access: control }: CommonParts,
  channels: Pick<ChannelPool, 'acquire'>,
  director: () => SocketAddress | undefined,
): AccessFollower | undefined {
  if (control === undefined) return undefined;
  return new AccessFollower({ ...runtime, control, channels, director, reconnect: settings.reconnect });
}

function disposerOf(view: Directors, { directors, dispose }: CommonParts): () => Promise<void> {
  return async () => {
    if (view !== directors) await view.close();
    await dispose();
  };
}

function subsetOptions({ runtime, settings, strategy }: CommonParts, warmMax: number): SubsetOptions {
  const { clock, random } = runtime;
  const { balancing } = settings;
  const limitsPicks = strategy === undefined && balancing.strategy !== 'roundRobin';
  // A custom strategy replaces the preference for a zone too.
  const zone = strategy === undefined ? balancing.zone : undefined;
  return { ...clientSizes(settings, warmMax), clock, random, zone, limitsPicks };
}

function strategyOf({ strategy, settings }: CommonParts): Strategy {
  return strategy ?? createStrategy(settings.balancing);
}
