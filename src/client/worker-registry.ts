import {
  hashId,
  interruptible,
  OPTION,
  OptionReader,
  offAbort,
  onAbort,
  operationError,
  type RpcError,
} from '../base/index.js';
import {
  type RegistryWatcher,
  type WorkerChange,
  type WorkerRecord,
  type WorkerTable,
  workerWeight,
} from '../registry/index.js';
import { parseWorkerFilter } from './balancing/filter.js';
import type { RoutedWorker } from './balancing/route.js';
import { Router } from './balancing/router.js';
import { type Strategy, USABILITY, type Usability } from './balancing/strategy.js';
import type { SubsetOptions } from './balancing/subset/policy.js';

export interface SelectOptions {
  /** Selects the worker by consistent hashing, under every built-in strategy. */
  readonly hashKey?: string | undefined;
}

/** A worker that `WorkerRegistry` can select. In a `ClusterClient` it is the client's own `RemoteWorker`. */
export interface SelectableWorker extends RoutedWorker {
  /** Counts the start of a use as an in-flight call. */
  countStart(): void;
  /** Counts the end of that use. */
  countEnd(): void;
}

export interface WorkerRegistryDependencies {
  readonly table: WorkerTable;
  readonly watcher: RegistryWatcher;
  readonly router: Router<SelectableWorker>;
  /** Counts the active `watch` loops. */
  readonly watches?: { count: number } | undefined;
  /** Closes the sockets, if the registry has its own. */
  readonly dispose: () => Promise<void>;
}

/**
 * The workers of a cluster: a copy of the directors' registry that is kept up to date in the background. Reading it
 * needs no request, and it remains usable while no director can be reached.
 */
export class WorkerRegistry implements AsyncDisposable {
  private readonly deps: WorkerRegistryDependencies;

  /** Programs get instances from the library. @hidden */
  constructor(deps: WorkerRegistryDependencies) {
    this.deps = deps;
  }

  /** Whether a director is currently keeping this copy up to date. If not, it may be stale. */
  get connected(): boolean {
    return this.deps.watcher.isConnected;
  }

  /** Why no director is keeping this copy up to date, if none is. @internal */
  get lastError(): RpcError | undefined {
    return this.deps.watcher.lastError;
  }

  /**
   * Returns the workers that match `filter` (default: all), sorted by id. Draining workers are included.
   *
   * @throws FlotillaError `FILTER_INVALID`
   */
  workers(filter?: string): readonly WorkerRecord[] {
    const workers = this.deps.table.list();
    if (filter === undefined) return workers;
    return workers.filter(parseWorkerFilter(filter));
  }

  /**
   * Returns the number of workers that match `filter` (default: all).
   *
   * @throws FlotillaError `FILTER_INVALID`
   */
  workerCount(filter?: string): number {
    return filter === undefined ? this.deps.table.size : this.workers(filter).length;
  }

  /**
   * Returns the worker that the balancing strategy picks from those that match `filter`.
   *
   * @throws RpcError `NO_WORKER`; FlotillaError `FILTER_INVALID`
   */
  selectWorker(filter?: string, options?: SelectOptions): WorkerRecord {
    return this.select(filter, options).record;
  }

  /**
   * Selects a worker and passes it to `use`. Until `use` has ended it counts as an in-flight call at that worker, so
   * that `leastConnections` takes it into account.
   *
   * @throws RpcError `NO_WORKER`; FlotillaError `FILTER_INVALID`; any error from `use`
   */
  async withWorker<T>(
    filter: string | undefined,
    use: (worker: WorkerRecord) => T | Promise<T>,
    options?: SelectOptions,
  ): Promise<T> {
    const selected = this.select(filter, options);
    selected.countStart();
    try {
      return await use(selected.record);
    } finally {
      selected.countEnd();
    }
  }

  /**
   * Yields the workers known now as `added`, then every change. It ends when the loop is left, `signal` is aborted or
   * the registry is closed. Changes that have not been read yet are kept in memory.
   */
  watch(options: { readonly signal?: AbortSignal } = {}): AsyncGenerator<WorkerChange, void, undefined> {
    return interruptible((left) => this.changes(options, left));
  }

  private async *changes(
    options: { readonly signal?: AbortSignal },
    left: AbortSignal,
  ): AsyncGenerator<WorkerChange, void, undefined> {
    const { table, watcher, watches = { count: 0 } } = this.deps;
    const unread: WorkerChange[] = table.list().map((worker) => ({ type: 'added', worker }));
    let wake: () => void = () => undefined;
    const given = OPTIONS.read(options).signal;
    const signals = given === undefined ? [watcher.closed, left] : [watcher.closed, left, given];
    const wakeUp = (): void => wake();
    const stop = table.onChange((change) => {
      unread.push(change);
      wake();
    });
    for (const signal of signals) onAbort(signal, wakeUp);
    watches.count += 1;
    try {
      while (!signals.some((signal) => signal.aborted)) {
        const change = unread.shift();
        if (change !== undefined) yield change;
        else {
          await new Promise<void>((resolve) => {
            wake = resolve;
          });
        }
      }
    } finally {
      watches.count -= 1;
      stop();
      for (const signal of signals) offAbort(signal, wakeUp);
    }
  }

  async close(): Promise<void> {
    await this.deps.watcher.close();
    await this.deps.dispose();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private select(filter: string | undefined, options: SelectOptions | undefined): SelectableWorker {
    const { router } = this.deps;
    const selected = router.pick(router.route('', filter), OPTIONS.read(options));
    if (selected !== undefined) return selected;
    const matching = filter === undefined ? '' : ` that matches ${JSON.stringify(filter)}`;
    const known = this.deps.table.size;
    throw operationError('NO_WORKER', `no worker${matching} accepts calls at the moment (${known} known in total)`);
  }
}

const OPTIONS = new OptionReader('INPUT_INVALID', { hashKey: OPTION.key, signal: OPTION.signal });

/** Creates the router of a registry that is used without a client. It only counts calls made with `withWorker`. */
export function createListRouter(
  table: WorkerTable,
  strategy: Strategy,
  subsets: SubsetOptions,
): Router<SelectableWorker> {
  const listed = new Map<string, ListedWorker>();
  const source = (): ListedWorker[] => {
    const before = new Map(listed);
    listed.clear();
    for (const record of table.list()) {
      const known = before.get(record.id);
      const worker = known?.record.instance === record.instance ? known : new ListedWorker(record, table);
      worker.update(record);
      listed.set(record.id, worker);
    }
    return [...listed.values()];
  };
  const router = new Router<SelectableWorker>(strategy, subsets.random, source, undefined, subsets);
  table.onChange(() => router.invalidate());
  return router;
}

class ListedWorker implements SelectableWorker {
  record: WorkerRecord;
  outstanding = 0;
  readonly othersLoad = 0;
  readonly latencyMs = 0;
  readonly hash: number;
  zone: string | undefined;
  capacity = 1;
  weight = 1;
  private readonly table: WorkerTable;

  constructor(record: WorkerRecord, table: WorkerTable) {
    this.record = record;
    this.table = table;
    this.hash = hashId(record.id);
  }

  update(record: WorkerRecord): void {
    this.record = record;
    this.zone = Object.hasOwn(record.tags, 'zone') ? record.tags.zone : undefined;
    this.capacity = workerWeight(record.tags);
    this.weight = this.capacity;
  }

  get usability(): Usability {
    const { id, state, unready } = this.record;
    return state === 'active' && unready === undefined ? USABILITY[this.table.livenessOf(id)] : USABILITY.failed;
  }

  countStart(): void {
    this.outstanding += 1;
  }

  countEnd(): void {
    this.outstanding -= 1;
  }
}
