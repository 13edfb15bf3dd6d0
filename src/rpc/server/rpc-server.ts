import { CLOSE_CODES, type Clock, clusterError, LIMITS, LimitLog, type Logger, pollUntil } from '../../base/index.js';
import type { Connection, ConnectionHandler, TrafficClass } from '../../transport/index.js';
import { type AccessPolicy, ALLOW_ALL } from '../access-policy.js';
import { IdleWaiters } from '../idle-waiters.js';
import { ClassLatency } from '../latency.js';
import type { CallContext } from '../service.js';
import { unreadyError } from '../unready.js';
import { AbandonedHandlers } from './abandoned-handlers.js';
import { RootContext } from './async-context.js';
import { Backlog } from './backlog.js';
import { CallSlots } from './call-slots.js';
import { CallStopper } from './call-stopper.js';
import { ServerConnection } from './connection.js';
import type { ConnectionCalls } from './connection-calls.js';
import { DrainSignals } from './drain-signals.js';
import { FailureLog } from './failure-log.js';
import { asRejection } from './handler-error.js';
import { MethodTable } from './method-table.js';
import { misspeltOptions } from './misspelt-options.js';
import type { ServerCounters, ServerLimits, ServerOptions } from './options.js';
import type { ServerCall } from './server-call.js';
import { SlotGrants } from './slot-grants.js';
import { unfinishedCalls } from './unfinished-calls.js';

/** Serves methods on accepted connections. Pass `(connection) => server.accept(connection)` to an endpoint's `listen`. */
export class CompleteRpcServer {
  /** @internal */
  readonly identity: ServerOptions['identity'];
  /** @internal */
  readonly clock: Clock;
  /** @internal */
  readonly logger: Logger;
  /** @internal */
  readonly limits: ServerLimits;
  /** @internal */
  readonly access: AccessPolicy;
  /** @internal */
  readonly methods: MethodTable;
  /** @internal */
  readonly bulkPort: () => number | undefined;
  /** @internal */
  readonly isMisdirected: ServerOptions['isMisdirected'];
  /** @internal */
  readonly clientFor: NonNullable<ServerOptions['clientFor']>;
  /** @internal */
  readonly compressor: ServerOptions['compressor'];
  /** @internal */
  readonly requestMemory: ServerOptions['requestMemory'];
  /** The methods named in the hello: as many as fit. @internal */
  readonly announcedMethods: readonly string[];
  readonly counters: ServerCounters = {
    callsStarted: 0,
    controlCallsStarted: 0,
    dataCallsStarted: 0,
    bulkCallsStarted: 0,
    callsSucceeded: 0,
    callsFailed: 0,
    controlCallsFailed: 0,
    dataCallsFailed: 0,
    bulkCallsFailed: 0,
    callsCancelled: 0,
    callsShed: 0,
    refusedOverload: 0,
    refusedDraining: 0,
    refusedUnready: 0,
    refusedEarlyData: 0,
    refusedUnknownMethod: 0,
    refusedUndecodable: 0,
    refusedForbidden: 0,
    refusedConnections: 0,
    violations: 0,
  };
  /**
   * Handler durations of unary calls by traffic class, including abandoned calls. Every call counts. Beyond 1,000 calls
   * per second of a method with a synchronous handler, the durations are sampled.
   */
  readonly handlerLatency = new ClassLatency();
  /** @internal */
  readonly slots: CallSlots;
  /** @internal */
  readonly grants: SlotGrants;
  /** @internal */
  readonly backlog: Backlog;
  /** @internal */
  readonly rootContext = new RootContext();
  /** @internal */
  readonly abandoned: AbandonedHandlers;
  /** @internal */
  readonly limitLog: LimitLog;
  /** @internal */
  readonly failureLog: FailureLog;
  /** @internal */
  readonly drainSignals: DrainSignals<ServerCall>;
  /** @internal */
  readonly callers = new Set<ConnectionCalls>();
  /** @internal */
  readonly stopper: CallStopper;
  draining = false;
  /** The cluster of a director; see {@link enterCluster}. @internal */
  cluster: string | undefined = undefined;
  /** See {@link endBackgroundWork}. @internal */
  hasBackgroundWork = true;
  /** Why the application's methods accept no calls; see {@link setUnready}. @internal */
  unready: string | undefined = undefined;
  private readonly open = new Set<ServerConnection>();
  private readonly idleWaiters = new IdleWaiters();
  /** Accepted calls whose request is still on its way. They have no handler yet, but a drain waits for them. */
  private awaitedMessages = 0;

  /** @throws FlotillaError `SERVICE_INVALID` when two services define the same method */
  constructor(options: ServerOptions) {
    this.identity = options.identity;
    this.clock = options.clock;
    this.logger = options.logger;
    this.limits = options.limits;
    this.slots = new CallSlots(options.limits);
    this.stopper = new CallStopper(options.clock);
    this.drainSignals = new DrainSignals(options.identity.id, this.stopper);
    this.abandoned = new AbandonedHandlers(options.clock, options.logger);
    this.limitLog = new LimitLog(options.clock, options.logger);
    this.failureLog = new FailureLog(options);
    this.access = options.access ?? ALLOW_ALL;
    this.access.onChange?.(() => {
      for (const connection of this.open) connection.stopForbidden();
    });
    this.grants = new SlotGrants(
      options.clock,
      this.slots,
      (method) => this.methods.find(method, 0),
      (peer, permission) => this.methods.allows(peer, permission),
    );
    const services = options.identity.role === 'worker' ? [...options.services, this.grants.service] : options.services;
    this.clientFor = options.clientFor ?? noClient;
    this.backlog = new Backlog(options.clock, () => this.wakeIfIdle());
    const host = {
      clock: this.clock,
      backlog: this.backlog,
      loadShedding: options.limits.loadShedding,
      clientFor: this.clientFor,
      onFree: () => this.grants.grantFree(),
    };
    this.methods = new MethodTable({ ...options, services }, host);
    for (const warning of services.flatMap(({ service }) => misspeltOptions(service))) this.logger.warn({}, warning);
    this.announcedMethods = namesThatFit(this.methods.names);
    this.bulkPort = options.bulkPort ?? (() => undefined);
    this.isMisdirected = options.isMisdirected;
    this.compressor = options.compressor;
    this.requestMemory = options.requestMemory;
  }

  /** Calls whose handler has not finished. */
  get inFlight(): number {
    return this.slots.total;
  }

  /** `inFlight` and the backlog, but at most 65,535, as it is sent with every reply. @internal */
  get load(): number {
    return Math.min(0xffff, this.slots.total + this.backlog.size);
  }

  get connectionCount(): number {
    return this.open.size;
  }

  accept(connection: Connection): ConnectionHandler {
    const accepted = new ServerConnection(this, connection, (ended) => this.open.delete(ended));
    this.open.add(accepted);
    return accepted;
  }

  /**
   * Adds a slot for nested calls of a method, while a handler that holds one of its slots waits for such a call. Call the
   * returned function once, when that call has ended.
   *
   * @internal
   */
  lendSlot(method: string): () => void {
    const capacity = this.methods.find(method, 0)?.capacity;
    capacity?.lend(1);
    this.grants.grantFree();
    return () => capacity?.lend(-1);
  }

  /**
   * While there is a reason, grants no slots and rejects the application calls that have not reached their handler.
   *
   * @internal
   */
  setUnready(reason: string | undefined): void {
    this.unready = reason;
    this.grants.setUnready(reason);
    if (reason !== undefined) this.methods.rejectWaiting(asRejection(unreadyError(reason)));
  }

  /**
   * Aborts the `drainSignal` of jobs and actors, which leave a worker first. Other handlers get theirs from {@link startDraining},
   * because until then a caller that reopens its session could reach this server again.
   *
   * @internal
   */
  startHandover(): void {
    if (this.draining) return;
    this.drainSignals.abort(({ jobCall, served }) => jobCall !== undefined || served.definition.shardOf !== undefined);
  }

  /**
   * Rejects new calls with `DRAINING` from now on, notifies the clients, and aborts the `drainSignal` of all handlers. A worker
   * still accepts the calls that its in-flight handlers make.
   */
  startDraining(): void {
    if (this.draining) return;
    this.draining = true;
    for (const connection of this.open) connection.sendGoingAway();
    this.grants.close(new Set([...this.open].map(({ ownPeer }) => ownPeer)));
    this.drainSignals.abort(() => true);
  }

  /**
   * From now on, a draining worker accepts only nested calls from its own client. Until then it accepts all of that client's
   * calls, because those of a schedule's run have no parent call.
   *
   * @internal
   */
  endBackgroundWork(): void {
    this.hasBackgroundWork = false;
    // A subscription may have begun or resumed here in the meantime.
    for (const connection of this.open) if (connection.ownPeer !== undefined) connection.sendGoingAway();
  }

  /**
   * Starts draining, and waits at most `timeoutMs` until no call is in flight. Resolves to false when some still are.
   */
  async drain(options: { readonly timeoutMs: number }): Promise<boolean> {
    this.startDraining();
    if (!this.isIdle) await this.idleWaiters.wait(this.clock, options.timeoutMs);
    return this.isIdle;
  }

  /**
   * Call it after {@link drain}. Waits until the clients have been sent their last replies, at most until `endMs`, and
   * have closed their connections. Clients that are unaware of the shutdown stay connected; for them, it waits
   * `lingerMs` after the last byte.
   * @internal
   */
  async linger(lingerMs: number, endMs: number): Promise<void> {
    let lastSendMs = this.clock.nowMs();
    await pollUntil(this.clock, LINGER_POLL_MS, () => {
      const nowMs = this.clock.nowMs();
      const { unsentBytes } = this;
      if (unsentBytes > 0) lastSendMs = nowMs;
      if (unsentBytes > 0) return nowMs >= endMs;
      return this.open.size === 0 || nowMs >= lastSendMs + lingerMs;
    });
  }

  /** The bytes of replies that wait for their readers or for the network. @internal */
  get unsentBytes(): number {
    let bytes = 0;
    for (const connection of this.open) bytes += connection.unsentBytes;
    return bytes;
  }

  /** Logs what a drain that has timed out is about to cut. @internal */
  warnOfUnfinishedCalls(timeoutMs: number): void {
    const fields = { timeoutMs, ...unfinishedCalls(this.methods, this.callers), unsentBytes: this.unsentBytes };
    this.logger.warn(fields, 'calls were still in flight when the drain timed out');
  }

  /** Names a director's cluster to its peers. From then on, it reads no calls from the nodes of other clusters. @internal */
  enterCluster(id: string): void {
    this.cluster = id;
    for (const connection of [...this.open]) connection.onClusterEntered();
  }

  /** Closes all connections. In-flight calls are lost, so drain first. */
  close(): void {
    for (const { connection } of [...this.open]) connection.close(CLOSE_CODES.GOING_AWAY, 'the node is shutting down');
  }

  /** Calls of one class whose handler has not finished. */
  inFlightOf(trafficClass: TrafficClass): number {
    return this.slots.of(trafficClass);
  }

  /**
   * A connection in 0-RTT may be a replay. It does not count, or it could use up the limit of the certificate's holder.
   *
   * @internal
   */
  connectionsOf(fingerprint: string): number {
    let count = 0;
    for (const { connection } of this.open) {
      const isOfPeer = connection.state !== 'closed' && connection.peer?.fingerprint === fingerprint;
      if (isOfPeer && !connection.earlyData) count++;
    }
    return count;
  }

  /** Counts a call that was answered with an error. @internal */
  countFailure(trafficClass: TrafficClass): void {
    this.counters.callsFailed++;
    this.counters[FAILED[trafficClass]]++;
  }

  /** Counts a handler that starts (1) or has ended (-1). @internal */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void {
    this.slots.countHandler(by, trafficClass);
    if (by === -1) this.wakeIfIdle();
  }

  /** @internal */
  countAwaitedMessage(by: 1 | -1): void {
    this.awaitedMessages += by;
    this.wakeIfIdle();
  }

  private get isIdle(): boolean {
    return this.load === 0 && this.awaitedMessages === 0;
  }

  private wakeIfIdle(): void {
    if (this.idleWaiters.count > 0 && this.isIdle) this.idleWaiters.wake();
  }
}

const LINGER_POLL_MS = 10;
const FAILED = { control: 'controlCallsFailed', data: 'dataCallsFailed', bulk: 'bulkCallsFailed' } as const;

/** Returns as many names as fit into the hello alongside its other fields. The other methods are called by name. */
function namesThatFit(names: readonly string[]): string[] {
  let bytes = 1_024;
  return names.filter((name) => {
    bytes += Buffer.byteLength(name) + 3;
    return bytes < LIMITS.helloBytesMax;
  });
}

/** Only its use fails, because a copy of a context reads `client` too. */
function noClient(): CallContext['client'] {
  const fail = (): never => {
    throw clusterError('FAILED_PRECONDITION', 'this server belongs to no cluster, so its handlers have no client');
  };
  return new Proxy({} as CallContext['client'], { get: fail });
}
