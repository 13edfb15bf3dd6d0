import { abortError, asOperationError, eitherSignal, operationError, waitAtMost } from '../base/index.js';
import type { Metadata } from '../metadata/index.js';
import {
  CALL_OPTIONS,
  type CallContext,
  type Caller,
  type CallerLifetime,
  type ClientRequest,
  type ClusterCallOptions,
  callOf,
  failedStream,
  type Messages,
  type MethodRef,
  type Methods,
  ownStream,
  type Service,
  type ServiceClient,
  serviceClient,
  watchSignals,
  withInheritedHeaders,
  withQueueBudget,
  withShard,
} from '../rpc/index.js';
import { type ServiceScatter, serviceScatter, type WorkerResult } from './calls/broadcast.js';
import {
  type Gathering,
  type Outcome,
  type Scatter,
  type ScatterScope,
  scatterOf,
  type TargetCall,
  TargetCalls,
} from './calls/scatter.js';
import type { ClusterClient } from './cluster-client.js';

declare module '../rpc/service.js' {
  interface CallContext {
    /**
     * Calls other services and uses the cluster's metadata with this node's certificate. Its operations end with the
     * handler's own call, at the deadline or on cancellation, except those that cancel or remove a job. Workers need
     * permissions for them (`flotilla access set`).
     */
    readonly client: ContextClient;
  }
}

/**
 * Comma-separated ids of the lock holders that are waiting for this call. A handler that needs one of those locks uses it
 * to reject a call that would deadlock.
 */
export const CHAIN_HEADER = 'flotilla-chain';

/** The ids of the actors' turns and the partitions that wait for a call, the outermost first. */
export function chainOf({ headers }: CallContext): readonly string[] {
  return headers[CHAIN_HEADER]?.split(',') ?? NO_CHAIN;
}

/** The part of a node's client that handlers use. */
export interface ClientOfNode {
  /** The client, which may have no list of workers yet. */
  readonly client: ClusterClient;
  /** Whether the client has a list of workers. */
  readonly isReady: boolean;
  /** Resolves when it has one. */
  ready(): Promise<ClusterClient>;
}

/** The cluster client of one handler invocation: `context.client`. Calls have the options of a `ClusterClient`. */
export class ContextClient implements Caller<ClusterCallOptions> {
  private readonly node: ClientOfNode;
  private readonly context: CallContext;

  /** Programs get instances from the library. @hidden */
  constructor(node: ClientOfNode, context: CallContext) {
    this.node = node;
    this.context = context;
  }

  /** The cluster's metadata store. Pending operations are cancelled when the call ends. */
  get metadata(): Metadata {
    return this.node.client.metadata.within(this.context);
  }

  /** Returns the typed client of a service. */
  service<M extends Methods>(service: Service<M>): ServiceClient<M, ClusterCallOptions> {
    return serviceClient(service, this);
  }

  /** Returns a typed client whose methods call every worker that matches, as `ClusterClient.all`. */
  all<M extends Methods>(service: Service<M>): ServiceScatter<M> {
    return serviceScatter(service, (method, input, options) => this.gather(method, input, options));
  }

  /** Starts the calls of {@link all}. @internal */
  async gather(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<Gathering<WorkerResult>> {
    return await this.whenReady(method, input, options, (client, captured, within) =>
      client.gather(method, captured, within),
    );
  }

  /** Calls a unary method by its full name, as `ClusterClient.callWorker`. */
  async callWorker(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<unknown> {
    return await this.whenReady({ name: method, definition: BY_NAME }, input, options, (client, captured, within) =>
      client.callWorker(method, captured, filter, within),
    );
  }

  /** Calls a unary method at every worker of its service that matches, as `ClusterClient.callAllWorkers`. */
  async callAllWorkers(
    method: string,
    input: unknown,
    filter?: string,
    options?: ClusterCallOptions,
  ): Promise<WorkerResult[]> {
    return await this.whenReady({ name: method, definition: BY_NAME }, input, options, (client, captured, within) =>
      client.callAllWorkers(method, captured, filter, within),
    );
  }

  async unary(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<unknown> {
    const { node } = this;
    const { isCleanup, isSharedPoll } = method.definition;
    if (isCleanup === true) {
      const headers = withInheritedHeaders({ context: this.context, headers: options?.headers });
      return await (await node.ready()).unary(method, input, { ...options, headers });
    }
    // A poll needs no list of workers, and outlasts any failure to connect.
    if (isSharedPoll === true && !node.isReady) node.ready().catch(() => undefined);
    if (isSharedPoll === true || node.isReady) return await node.client.unary(method, input, this.within(options));
    const sharded = withShard(method, input);
    return await this.whenReady(sharded, input, options, (client, captured, within) =>
      client.unary(sharded, captured, within),
    );
  }

  async clientStream(method: MethodRef, inputs: Messages, options: ClusterCallOptions = {}): Promise<unknown> {
    return await ownStream(this.lifetime(), { method, input: inputs, options }, (owned) =>
      this.whenReady(method, owned.input, owned.options, (client, captured, within) =>
        client.clientStream(method, captured as Messages, within),
      ),
    );
  }

  serverStream(method: MethodRef, input: unknown, options: ClusterCallOptions = {}): AsyncGenerator<unknown> {
    const sharded = withShard(method, input);
    return this.replies({ method: sharded, input, options }, (client, captured, within) =>
      client.serverStream(sharded, captured, within),
    );
  }

  bidiStream(method: MethodRef, inputs: Messages, options: ClusterCallOptions = {}): AsyncGenerator<unknown> {
    return this.replies({ method, input: inputs, options }, (client, captured, within) =>
      client.bidiStream(method, captured as Messages, within),
    );
  }

  /** Calls every target with `call`, which makes a unary call of this client. @internal */
  scatter<Target extends object, T>(
    targets: readonly Target[],
    options: ClusterCallOptions | undefined,
    call: TargetCall<Target, T>,
  ): Scatter<Target & Outcome<T>> {
    const { classTimeoutsMs, context } = this;
    const scope = { clock: this.node.client.lifetime.clock, classTimeoutsMs, handlerDeadlineMs: context.deadline };
    return scatterOf(() => new TargetCalls(scope, targets, options, call));
  }

  /** The default timeout of a call, by its priority. @internal */
  get classTimeoutsMs(): ScatterScope['classTimeoutsMs'] {
    return this.node.client.classTimeoutsMs;
  }

  /** Snapshots the input and options, and makes the call as soon as the client has its worker list. */
  private async whenReady<Result>(
    method: MethodRef,
    input: unknown,
    options: ClusterCallOptions | undefined,
    call: ClientOperation<Promise<Result>>,
  ): Promise<Result> {
    const { node } = this;
    const within = this.within(options);
    if (node.isReady) return await call(node.client, input, within);
    const captured = node.client.capture(method, input);
    return await call(await readyClient(node, method, within), captured, within);
  }

  /** Like {@link whenReady}, for a call that begins when its first reply is read. */
  private replies(
    request: ClientRequest<ClusterCallOptions>,
    call: ClientOperation<AsyncIterable<unknown>>,
  ): AsyncGenerator<unknown> {
    const { node } = this;
    async function* read(captured: unknown, within: ClusterCallOptions): AsyncGenerator<unknown> {
      yield* call(await readyClient(node, request.method, within), captured, within);
    }
    return ownStream(this.lifetime(), request, ({ input, options }) => {
      try {
        return read(node.client.capture(request.method, input), this.within(options));
      } catch (error) {
        return failedStream(error);
      }
    }) as AsyncGenerator<unknown>;
  }

  private lifetime(): CallerLifetime {
    const { clock, ended } = this.node.client.lifetime;
    return { clock, ended: eitherSignal(ended, this.context.signal) };
  }

  /** @throws RpcError `INPUT_INVALID` */
  private within(options: ClusterCallOptions | undefined): ClusterCallOptions {
    const given = CALL_OPTIONS.read(options);
    const checked = Object.assign(given, { context: given.context ?? this.context });
    const [before, own] = [this.context.headers[CHAIN_HEADER], callOf(this.context)?.holder?.turnId];
    if (before === undefined && own === undefined) return checked;
    const chain = before === undefined || own === undefined ? (before ?? own) : `${before},${own}`;
    return Object.assign(checked, { headers: { ...checked.headers, [CHAIN_HEADER]: chain } });
  }
}

/**
 * Waits for the client's list of workers on behalf of a call, and deducts that time from the call's timeouts.
 *
 * @throws RpcError `DEADLINE`, `OVERLOADED`; the reason of the call's signal; `CONNECT_FAILED` when no director answers
 */
async function readyClient(node: ClientOfNode, method: MethodRef, options: ClusterCallOptions): Promise<ClusterClient> {
  if (node.isReady) return await node.ready();
  const { clock } = node.client.lifetime;
  const deadlineMs = clock.nowMs() + (options.timeoutMs || Number.POSITIVE_INFINITY);
  const signal = watchSignals(options);
  const { queueBudget } = Object.assign(options, withQueueBudget(method, options, clock));
  const endMs = Math.min(deadlineMs, queueBudget?.endMs ?? deadlineMs);
  const ready = node.ready();
  if (!(await waitAtMost(clock, endMs - clock.nowMs(), ready, signal))) {
    const message = 'the call timed out waiting for a director to list the workers';
    if (signal?.aborted) throw abortError(signal, false);
    if (queueBudget !== undefined && endMs < deadlineMs) throw asOperationError(queueBudget.error(message));
    throw operationError('DEADLINE', message, { maybeExecuted: false });
  }
  if (options.timeoutMs) Object.assign(options, { timeoutMs: Math.max(deadlineMs - clock.nowMs(), Number.EPSILON) });
  return await ready;
}

const NO_CHAIN = [] as const;
const BY_NAME = { kind: 'unary' } as const;

type ClientOperation<Result> = (client: ClusterClient, input: unknown, options: ClusterCallOptions) => Result;
