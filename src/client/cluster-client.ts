import { ClusterAdmin, type ClusterMember, ClusterService, type ClusterStatus } from '../admin/index.js';
import { pause, RpcError } from '../base/index.js';
import { requireFactory } from '../config/index.js';
import type { Metadata } from '../metadata/index.js';
import type { Metric } from '../observability/index.js';
import type { WorkerRecord } from '../registry/index.js';
import {
  beginCapture,
  CALL_OPTIONS,
  type Caller,
  type ClientInvoke,
  type ClientRequest,
  type ClusterCallOptions,
  captureInput,
  capturingChain,
  copyInput,
  endCapture,
  failedCall,
  failedStream,
  type InterceptingCaller,
  type Messages,
  type MethodRef,
  type Methods,
  methodRef,
  ownStream,
  type Service,
  type ServiceClient,
  serviceClient,
  withShard,
  workerOptionError,
} from '../rpc/index.js';
import { assembleClient, type ClusterClientDependencies } from './assemble.js';
import { noWorker } from './balancing/no-worker.js';
import { advertisedBy } from './balancing/router.js';
import { broadcast, type ServiceScatter, serviceScatter, type WorkerResult } from './calls/broadcast.js';
import { ClusterCall } from './calls/call.js';
import type { CallEnvironment } from './calls/environment.js';
import { withNamedWorker } from './calls/named-worker.js';
import { resumableStream } from './calls/resumable-stream.js';
import {
  type Gathering,
  type Outcome,
  type Scatter,
  scatterOf,
  type TargetCall,
  TargetCalls,
} from './calls/scatter.js';
import { streamReplies, streamReply } from './calls/stream.js';
import { closedError } from './calls/waiting-calls.js';
import { openParts } from './connect.js';
import { CurrentDirector } from './current-director.js';
import { type DrainOptions, drainTimeoutMs } from './drain.js';
import { JobPolls, type PollRequest } from './job-polls.js';
import { type ClusterClientOptions, clientNumbers } from './options.js';
import { type ClientStats, clientMetrics, clientStats } from './stats.js';
import type { WorkerRegistry } from './worker-registry.js';
import type { RemoteWorker } from './workers/remote-worker.js';

/**
 * The client of a cluster. Each call goes directly to a worker: the balancing strategy picks one from those that serve
 * the method and match the filter. Calls that certainly were not executed, and failed calls of idempotent methods, are
 * retried at another worker within their deadline and the retry budget.
 *
 * `ClusterClient.connect` creates a client. It resolves when a director has sent the list of workers. The other methods
 * form four groups:
 *
 * - *Calls by definition*: `service` returns the typed client of a service. That client uses `unary`, `serverStream`,
 *   `clientStream` and `bidiStream`, which you only need to call yourself when you have no service definition.
 *   `all` returns a typed client that calls every worker.
 * - *Calls by name*: `callWorker` calls one worker, `callAllWorkers` calls every worker that matches.
 * - *The cluster*: `registry`, `workers` and `stats` return immediately from local state. `status`, `members`, `admin`
 *   and `metadata` send requests to directors.
 * - *Closing*: `drain` lets calls finish and closes the client, `close` does not wait for them.
 */
export class ClusterClient implements Caller<ClusterCallOptions>, AsyncDisposable {
  /** The client's copy of the directors' worker registry. */
  readonly registry: WorkerRegistry;
  /** Operations on the cluster itself: members, leadership, backups. */
  readonly admin: ClusterAdmin;
  /** @internal */
  readonly lifetime: InterceptingCaller;
  /** @internal */
  readonly buffers: ClusterClientDependencies['buffers'];
  private readonly closed = new AbortController();
  private readonly deps: ClusterClientDependencies;
  private readonly env: CallEnvironment;
  private readonly director: CurrentDirector;
  private openedMetadata: Metadata | undefined;
  private jobPolls: JobPolls | undefined;
  private interceptedCount = 0;
  private isDraining = false;
  private readonly chain: ClientInvoke<ClusterCallOptions>;
  private readonly services = new WeakMap<Service, unknown>();

  private constructor(deps: ClusterClientDependencies) {
    requireFactory(deps?.env, 'ClusterClient.connect');
    this.deps = deps;
    this.env = deps.env;
    this.buffers = deps.buffers;
    this.registry = deps.registry;
    this.director = new CurrentDirector(deps.watcher, deps.env);
    this.admin = new ClusterAdmin(this.director);
    const countIntercepted = (change: number): void => {
      this.interceptedCount += change;
    };
    this.lifetime = { clock: deps.env.clock, ended: this.closed.signal, countIntercepted };
    this.chain = capturingChain<ClusterCallOptions>(
      this.lifetime,
      deps.interceptors,
      (request) => this.dispatch(request),
      isWorkerUnary,
    );
  }

  /**
   * Connects to a director, copies its worker registry and keeps the copy up to date.
   *
   * @throws RpcError `CONNECT_FAILED` when no director answers within `connectTimeoutMs`, `UNAUTHENTICATED` when one
   *   rejects the certificate; FlotillaError `OPTION_INVALID`, `ADDRESS_INVALID`, `CERT_MISSING`, `CERT_INVALID`
   */
  static async connect(options: ClusterClientOptions): Promise<ClusterClient> {
    const { connectTimeoutMs, slowStartMs, warmMax } = clientNumbers(options);
    const interceptors = options.interceptors ?? [];
    const parts = await openParts(options);
    const client = new ClusterClient(assembleClient({ ...parts, interceptors, warmMax, slowStartMs }));
    try {
      await client.begin(connectTimeoutMs);
    } catch (error) {
      await client.close();
      throw error;
    }
    parts.runtime.logger.debug({ workers: client.registry.workerCount() }, 'cluster client connected');
    return client;
  }

  /**
   * Creates a client from the parts that `assembleClient` returns, for example over simulated sockets. `begin` starts
   * it.
   *
   * @internal
   */
  static assemble(deps: ClusterClientDependencies): ClusterClient {
    return new ClusterClient(deps);
  }

  /**
   * The cluster's metadata store: keys and values, watches, leases, locks and elections. It connects to directors when
   * it is first used, and is closed with the client.
   */
  get metadata(): Metadata {
    this.openedMetadata ??= this.deps.openMetadata();
    return this.openedMetadata;
  }

  /** Returns the typed client of a service: `client.service(Text).count({ text }, { filter: 'zone=a' })`. */
  service<M extends Methods>(service: Service<M>): ServiceClient<M, ClusterCallOptions> {
    const known = this.services.get(service) as ServiceClient<M, ClusterCallOptions> | undefined;
    if (known !== undefined) return known;
    const client = serviceClient(service, this);
    this.services.set(service, client);
    return client;
  }

  /**
   * Returns a typed client whose methods call every worker that matches, like {@link callAllWorkers}:
   * `await client.all(Text).count({ text }, { timeoutMs: 200 })`. Their result can also be read with `for await`.
   */
  all<M extends Methods>(service: Service<M>): ServiceScatter<M> {
    return serviceScatter(service, (method, input, options) => this.gather(method, input, options));
  }

  /**
   * Calls a unary method by its full name, `service.method`. Whether it is idempotent is taken from the registry.
   *
   * @param filter the workers that may serve the call; overrides `options.filter`
   * @throws RpcError `NO_WORKER` when no worker serves the method and matches, `METHOD_UNKNOWN` when all workers of the
   *   service lack the method, `KIND_MISMATCH` when it is a streaming method, and every error that a call can fail with
   */
  callWorker(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<unknown> {
    const ref = this.env.router.advertised(method) ?? this.unadvertised(method);
    if (ref.definition.kind !== 'unary') return Promise.reject(kindMismatch(ref));
    if (filter === undefined) return this.unary(ref, input, options);
    try {
      return this.unary(ref, input, withFilter(options, filter));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /**
   * Calls a unary method once at every worker of its service that matches. Resolves to one result per worker, sorted by
   * worker id; the list is empty when the filter matches none. A worker's failure is part of its result, also if it is
   * draining or lacks the method. A worker whose lease has expired counts only if it answers a ping. `timeoutMs`
   * is the time budget of a {@link Scatter}.
   *
   * @throws RpcError `NO_WORKER` when no worker has the service, `METHOD_UNKNOWN`, `KIND_MISMATCH`, `CLOSED`,
   *   `INPUT_INVALID` (options); FlotillaError `FILTER_INVALID`
   */
  async callAllWorkers(
    method: string,
    input: unknown,
    filter?: string,
    options?: ClusterCallOptions,
  ): Promise<WorkerResult[]> {
    const ref = this.env.router.advertised(method) ?? { name: method, definition: UNADVERTISED };
    return await (await this.gather(ref, input, withFilter(options, filter))).entries();
  }

  /** Starts the calls of `all` and `callAllWorkers`. @internal */
  async gather(method: MethodRef, input: unknown, given?: ClusterCallOptions): Promise<Gathering<WorkerResult>> {
    if (this.env.closed || this.isDraining) throw closedError();
    const options = CALL_OPTIONS.read(given);
    if (options.worker !== undefined) throw workerOptionError('a call of all workers');
    if (method.definition.kind !== 'unary') throw kindMismatch(method);
    const { router } = this.env;
    if (router.advertised(method.name) === undefined)
      throw noWorker(router.route(method.name, undefined), router.known);
    return broadcast(this.env, this.lifetime, { method, input, options }, this.deps.interceptors);
  }

  /** Returns the workers that are known now, like `registry.workers(filter)`. */
  workers(filter?: string): readonly WorkerRecord[] {
    return this.registry.workers(filter);
  }

  /** Returns the status of the connected director and of the cluster. */
  async status(options?: ClusterCallOptions): Promise<ClusterStatus> {
    return (await this.queryDirector(STATUS, options)) as ClusterStatus;
  }

  /** Returns all directors and workers, as reported by the connected director. */
  async members(options?: ClusterCallOptions): Promise<readonly ClusterMember[]> {
    return ((await this.queryDirector(MEMBERS, options)) as { readonly members: readonly ClusterMember[] }).members;
  }

  /** Returns the client's metrics. `formatMetrics` renders them as text. */
  metrics(): readonly Metric[] {
    return [...this.deps.measure(), ...clientMetrics(this.env, this.stats())];
  }

  /** Returns a snapshot of the client's counters and of each worker's state. */
  stats(): ClientStats {
    return clientStats(this.env, this.deps.watcher.isConnected);
  }

  unary(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<unknown> {
    if (method.definition.isServedByDirectors === true) return this.callDirectors(method, input, options ?? {});
    try {
      const sharded = withShard(method, input);
      if (this.deps.interceptors.length > 0 || this.isDraining) {
        return this.invoke({ method: sharded, input, options: options ?? {} }) as Promise<unknown>;
      }
      return this.startUnary(sharded, input, options === undefined ? undefined : CALL_OPTIONS.read(options));
    } catch (error) {
      return Promise.reject(RpcError.from(error));
    }
  }

  serverStream(method: MethodRef, input: unknown, options?: ClusterCallOptions): AsyncIterable<unknown> {
    const { resume } = method.definition;
    const open = (message: unknown, given: ClusterCallOptions) =>
      this.invoke({ method: withShard(method, message), input: message, options: given }) as AsyncIterable<unknown>;
    try {
      if (resume === undefined) return open(input, options ?? {});
      const checked = CALL_OPTIONS.read(options);
      const first = copyInput('serverStream', input);
      const start: ClientInvoke<ClusterCallOptions> = (owned) =>
        resumableStream(this.env, resume, first, owned.options, open);
      return ownStream(this.lifetime, { method, input: first, options: checked }, start) as AsyncIterable<unknown>;
    } catch (error) {
      return failedStream(error);
    }
  }

  clientStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): Promise<unknown> {
    return this.invoke({ method, input: inputs, options: options ?? {} }) as Promise<unknown>;
  }

  bidiStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): AsyncIterable<unknown> {
    return this.invoke({ method, input: inputs, options: options ?? {} }) as AsyncIterable<unknown>;
  }

  /**
   * Rejects new calls, waits at most `timeoutMs` for in-flight calls, releases the client's locks and resigns its
   * leaderships after aborting their `lost` signals, and closes the client.
   *
   * @returns whether all calls ended in that time
   */
  async drain(options?: DrainOptions): Promise<boolean> {
    const { clock, workers, waiting } = this.env;
    const endMs = clock.nowMs() + drainTimeoutMs(options);
    this.isDraining = true;
    const isBusy = (): boolean => workers.outstanding() > 0 || waiting.size > 0 || this.interceptedCount > 0;
    while (isBusy() && clock.nowMs() < endMs) await pause(clock, DRAIN_POLL_MS);
    const idle = !isBusy();
    await this.openedMetadata?.heldLeases.surrender();
    await this.close();
    return idle;
  }

  /** Fails in-flight calls with `CLOSED` and closes all connections. May be called more than once. */
  async close(): Promise<void> {
    this.env.closed = true;
    this.env.waiting.close();
    this.closed.abort(closedError());
    // The report is sent over the registry's director connection.
    const registryClosed = this.env.reporter.close().then(() => this.registry.close());
    await Promise.all([registryClosed, this.env.workers.close(), this.openedMetadata?.close()]);
    await this.deps.accessFollower?.close();
    await this.deps.dispose();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /**
   * Connects to a director and waits until it has sent the list of workers. If this fails, the client must be closed.
   *
   * @internal
   */
  async begin(connectTimeoutMs: number): Promise<void> {
    this.deps.watcher.start();
    this.deps.accessFollower?.start();
    await this.deps.watcher.firstSnapshot(connectTimeoutMs);
    this.env.workers.start();
  }

  /**
   * Snapshots an input for a call that is made later. It stays a value if interceptors or `resume` will read it, and is
   * encoded otherwise, so the method must have its shard already.
   *
   * @internal
   */
  capture(method: MethodRef, input: unknown): unknown {
    const { kind, resume } = method.definition;
    const isRead = this.deps.interceptors.length > 0 || resume !== undefined;
    return isRead ? copyInput(kind, input) : captureInput(method, input);
  }

  /** Calls every target with `call`, which makes a unary call of this client. @internal */
  scatter<Target extends object, T>(
    targets: readonly Target[],
    options: ClusterCallOptions | undefined,
    call: TargetCall<Target, T>,
  ): Scatter<Target & Outcome<T>> {
    return scatterOf(() => new TargetCalls(this.env, targets, options, call));
  }

  /** The default timeout of a call, by its priority. @internal */
  get classTimeoutsMs(): CallEnvironment['classTimeoutsMs'] {
    return this.env.classTimeoutsMs;
  }

  /** The id of the cluster that answers this client, which names the store's history. @internal */
  get clusterId(): string | undefined {
    return this.deps.watcher.directors.clusterId;
  }

  /** The workers that calls may go to: the registered ones, followed by lapsed ones. @internal */
  callableWorkers(): readonly WorkerRecord[] {
    const lapsed = this.env.workers.lapsed();
    return lapsed.length === 0 ? this.workers() : [...this.workers(), ...lapsed.map(({ record }) => record)];
  }

  /** The workers with their live counters and health, which stay readable after a worker has left. @internal */
  observedWorkers(): readonly RemoteWorker[] {
    return this.env.workers.list();
  }

  /** A method as workers advertise it; `undefined` if none serves it. @internal */
  advertised(method: string): MethodRef | undefined {
    return this.env.router.advertised(method);
  }

  /** A method that no worker serves now. If its worker has just lapsed, an idempotent call waits for a successor. */
  private unadvertised(method: string): MethodRef {
    const { router, workers } = this.env;
    const last = workers.demoted.justLapsed(router.route(method, undefined));
    return advertisedBy(last?.record, method) ?? { name: method, definition: UNADVERTISED };
  }

  /** Makes a new call of a worker. A drain rejects it before the interceptors, so that the calls in them can continue. */
  private invoke(request: ClientRequest<ClusterCallOptions>): Promise<unknown> | AsyncIterable<unknown> {
    return this.isDraining ? ownStream(this.lifetime, request, rejectAsClosed) : this.chain(request);
  }

  /** Starts a call of any kind. With interceptors, this is what the last of them calls. */
  private dispatch(request: ClientRequest<ClusterCallOptions>): Promise<unknown> | AsyncIterable<unknown> {
    const { method, input, options } = request;
    const { kind, isServedByDirectors } = method.definition;
    if (isServedByDirectors === true) return this.director.leader(method, input, options);
    if (kind === 'unary') return this.startUnary(method, input, options);
    try {
      const routed = { ...request, options: withNamedWorker(method, options) };
      return (kind === 'clientStream' ? streamReply : streamReplies)(this.env, routed);
    } catch (error) {
      return failedCall(kind, error);
    }
  }

  private startUnary(method: MethodRef, input: unknown, options: ClusterCallOptions | undefined): Promise<unknown> {
    try {
      const routed = withNamedWorker(method, options);
      const message = beginCapture(input, method);
      const result = new ClusterCall(this.env, method, message, routed).start();
      endCapture(message);
      return result;
    } catch (error) {
      return Promise.reject(RpcError.from(error));
    }
  }

  /** Interceptors see the submits of jobs, so that the headers that they add reach the handler. */
  private callDirectors(method: MethodRef, input: unknown, options: ClusterCallOptions): Promise<unknown> {
    if (method.definition.isSharedPoll === true) {
      this.jobPolls ??= new JobPolls(method, this.director, this.env);
      return this.jobPolls.wait(input as PollRequest, options);
    }
    if (method.definition.requestId !== 'given') return this.director.leader(method, input, options);
    return this.chain({ method, input, options }) as Promise<unknown>;
  }

  private async queryDirector(method: MethodRef, options: ClusterCallOptions | undefined): Promise<unknown> {
    const checked = CALL_OPTIONS.read(options);
    return await this.director.repeatable(method, {}, { ...checked, timeoutMs: checked.timeoutMs ?? QUERY_TIMEOUT_MS });
  }
}

/** @throws RpcError `INPUT_INVALID` */
function withFilter(options: ClusterCallOptions | undefined, filter: string | undefined): ClusterCallOptions {
  const checked = CALL_OPTIONS.read(options);
  if (filter === undefined || filter === null) return checked;
  return Object.assign(checked, { filter: CALL_OPTIONS.argument('filter', filter) });
}

function rejectAsClosed({ method }: ClientRequest): Promise<unknown> | AsyncIterable<unknown> {
  return failedCall(method.definition.kind, closedError());
}

function isWorkerUnary({ definition }: MethodRef): boolean {
  return definition.kind === 'unary' && definition.isServedByDirectors !== true;
}

function kindMismatch({ name, definition }: MethodRef): RpcError {
  return RpcError.of('KIND_MISMATCH', `${name} is a ${definition.kind} method: call it through its service definition`);
}

const UNADVERTISED = { kind: 'unary' } as const;
const STATUS = methodRef(ClusterService, 'status');
const MEMBERS = methodRef(ClusterService, 'members');
/** Timeout of cluster queries. They wait while the client fails over to another director. */
const QUERY_TIMEOUT_MS = 10_000;
const DRAIN_POLL_MS = 10;
