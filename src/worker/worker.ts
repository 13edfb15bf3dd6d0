import { AccessControl, AccessFollower } from '../access/index.js';
import { formatAddress, type NodeId, pause, RpcError, type SocketAddress, waitAtMost } from '../base/index.js';
import { type ClusterClient, type DrainOptions, drainTimeoutMs, NodeClient } from '../client/index.js';
import { definedOnly, replyCompression, requireFactory, serverLimits } from '../config/index.js';
import { Directors } from '../discovery/index.js';
import { type GossipNode, GossipService, gossipMetrics, pathsOf } from '../gossip/index.js';
import {
  AuditLog,
  advertisedBulkPort,
  BusyReporter,
  certificateProblem,
  channelOpener,
  checkAdvertisedAddress,
  closeSockets,
  commonMetrics,
  implementNodeService,
  NodeReporter,
  type NodeRuntime,
  type NodeStats,
  openNode,
  serverMetrics,
  TicketRenewal,
  VERSION,
} from '../node/index.js';
import { countersOf, type HttpEndpoint, type Metric, single } from '../observability/index.js';
import {
  Registration,
  type RegistrationCounters,
  tagWarnings,
  type WorkerMethod,
  type WorkerRegistration,
} from '../registry/index.js';
import {
  earlierNamesOf,
  type Implementation,
  INTERNAL_PREFIX,
  isLimited,
  LocalCalls,
  lateImplementation,
  methodName,
  RpcServer,
  type ServerCounters,
} from '../rpc/index.js';
import { type StartHandlerWatch, watchHandlers } from '../system/index.js';
import type { EndpointCounters } from '../transport/index.js';
import type { WorkerHost } from './attachment.js';
import { Attachments } from './attachments.js';
import { drainOnSignal } from './drain-on-signal.js';
import { WorkerGossip } from './gossip.js';
import { WorkerJobs } from './jobs.js';
import { advertisedAddress, type CheckedWorkerOptions, checkOptions, type WorkerOptions } from './options.js';
import { implementPeerRules, PeerRules } from './peer-rules.js';
import { Probes } from './probes.js';
import { ReadinessAnnouncer } from './readiness/announcer.js';
import { UnreadyCauses } from './readiness/causes.js';
import { logCause, ReadinessMonitor } from './readiness/monitor.js';
import { RulesExpiry } from './rules-expiry.js';
import { StarvedStart } from './starved-start.js';
import { HandlerPools } from './threads/handler-pools.js';

export interface WorkerCounters {
  /** Number of calls whose handler has not finished. */
  readonly inFlight: number;
  readonly connections: number;
  readonly registered: boolean;
  readonly draining: boolean;
  readonly server: Readonly<ServerCounters>;
  readonly registration: Readonly<RegistrationCounters>;
  readonly endpoint: Readonly<EndpointCounters>;
}

/**
 * A worker serves methods to clients and keeps itself registered at a director.
 *
 * `Worker.start` creates a worker and resolves when it is registered. Its methods form three groups:
 *
 * - *State*: `id`, `address`, `registered`, `stats` and `nodeStats` return the current local state.
 * - *Waiting*: `ready` waits for the registration, for workers that were started with a `registerTimeoutMs` of 0.
 *   `membership` waits for gossip, and `client` for a director.
 * - *Shutdown*: `drain` finishes in-flight calls and closes the worker; `close` closes it immediately.
 */
export class Worker implements AsyncDisposable {
  /** A random id, new for every start. Directors use it to distinguish this process from an earlier one. */
  readonly instance: string;
  private readonly runtime: NodeRuntime;
  private readonly directors: Directors;
  /** The worker's registration record. A director replaces a wildcard host in it with the address that it observes. */
  private readonly self: WorkerRegistration;
  private readonly server: RpcServer;
  private readonly reporter: NodeReporter;
  private readonly busy: BusyReporter;
  private readonly registration: Registration;
  private readonly tickets: TicketRenewal;
  private readonly gossip: WorkerGossip | undefined;
  /** Who may call the worker. Calls are rejected with `STARTING` until a director has sent the rules. */
  private readonly access: AccessControl;
  private readonly audit: AuditLog;
  private readonly accessFollower: AccessFollower;
  private readonly peerRules: PeerRules;
  private readonly nodeClient: NodeClient;
  /** Takes and reports jobs. With `nodeClient`, every worker that runs jobs would receive the changes of all others. */
  private readonly jobClient: NodeClient;
  private readonly attachments: Attachments;
  private readonly jobs: WorkerJobs;
  private readonly causes: UnreadyCauses;
  private readonly readiness: ReadinessMonitor;
  private readonly announcer: ReadinessAnnouncer;
  private prepared: Promise<void> | undefined;
  private http: HttpEndpoint | undefined;
  private pools: HandlerPools | undefined;
  private ignoreSignals: (() => void) | undefined;
  private closing: Promise<void> | undefined;

  /** @throws FlotillaError `ADDRESS_INVALID` for `advertise`, `SERVICE_INVALID` when two services define the same method */
  private constructor(options: CheckedWorkerOptions, runtime: NodeRuntime, assembly: Assembly = {}) {
    requireFactory(runtime, 'Worker.start');
    const { gossips = true, watch } = assembly;
    const { given, settings } = options;
    const { services, tags = {}, interceptors = [] } = given;
    const { clock, random, logger, identity, endpoint, bulkEndpoint } = runtime;
    this.runtime = runtime;
    this.causes = assembly.readiness?.causes ?? new UnreadyCauses();
    this.instance = Buffer.from(random.bytes(8)).toString('hex');
    this.self = {
      id: identity.id,
      instance: this.instance,
      address: advertisedAddress(given.advertise, endpoint.address),
      bulkPort: advertisedBulkPort(runtime),
      tags,
      methods: services.flatMap((service) => methodsOf(service, settings.rpc.concurrentCallsMax)),
      version: VERSION,
    };
    void checkAdvertisedAddress(runtime, this.self.address);
    const hasNoTimeout = options.registerTimeoutMs === Number.POSITIVE_INFINITY;
    const start = new StarvedStart(clock, () => hasNoTimeout && this.registration.counters.registrations === 0);
    const directors = this.newDirectors(options, start);
    this.directors = directors;
    for (const warning of tagWarnings(given.tags ?? {})) logger.warn({}, warning);
    this.audit = new AuditLog({ node: `worker:${identity.id}`, write: given.audit, clock, logger });
    this.access = new AccessControl((call) => this.audit.denied(call));
    const onDenied = (fingerprints: readonly string[]): void => this.accessFollower.onDenied(fingerprints);
    this.nodeClient = new NodeClient({ runtime, settings, interceptors, directors, onDenied });
    this.jobClient = new NodeClient({ runtime, settings, interceptors: [], directors, directorsOnly: true });
    this.busy = new BusyReporter({
      runtime,
      self: this.self,
      busyMsMax: settings.lease.busyMsMax,
      directors: () => directors.list(),
      watch,
    });
    const host = this.newHost(options);
    this.attachments = new Attachments(services, host);
    const isDenied = (fingerprint: string): boolean => this.isDenied(fingerprint);
    this.jobs = new WorkerJobs(() => ({
      ...host,
      client: () => this.jobClient.ready(),
      isDenied,
      calls: new LocalCalls(this.server, this.self.address),
    }));
    this.server = this.newServer(options);
    this.gossip = gossips ? this.newGossip(options, start) : undefined;
    this.registration = this.newRegistration(options);
    this.tickets = this.newTicketRenewal(options);
    this.announcer = new ReadinessAnnouncer(runtime, () => this.registration.publish());
    this.access.denyAt([endpoint, bulkEndpoint]);
    this.peerRules = new PeerRules({
      runtime,
      control: this.access,
      follower: () => this.accessFollower,
      channels: this.directors.channels,
      peers: (state) => this.gossip?.otherWorkers(state) ?? [],
      clusterId: () => directors.clusterId,
    });
    this.accessFollower = this.newAccessFollower(options);
    // Nothing closes a worker whose constructor throws, so whatever starts a timer comes last.
    this.reporter = new NodeReporter({
      ...runtime,
      identity: { id: identity.id, role: 'worker' },
      server: () => this.server,
      paths: (countMax) => pathsOf(this.gossip?.node, countMax),
    });
    this.readiness =
      assembly.readiness ?? new ReadinessMonitor(services, this.causes, clock, logCause(this.runtime.logger));
    this.begin();
  }

  /**
   * Starts a worker: it listens, runs its health checks once, registers at a director, renews the registration,
   * and runs its start hooks.
   *
   * @throws RpcError `FORBIDDEN` or `UNAUTHENTICATED` when a director rejected it, `WORKER_ID_IN_USE` when another
   *   worker has its id, `CONNECT_FAILED` when no director accepted the registration within `registerTimeoutMs`;
   *   FlotillaError `OPTION_INVALID`, `ID_INVALID`, `ADDRESS_INVALID`, `ADDRESS_IN_USE`, `CERT_MISSING`,
   *   `CERT_INVALID`, `SERVICE_INVALID`, `START_HOOK_FAILED`
   */
  static async start(options: WorkerOptions): Promise<Worker> {
    return await Worker.startWith(options, new Probes());
  }

  /** Like {@link start}, with an HTTP endpoint that may be open already. @internal */
  static async startWith(options: WorkerOptions, probes: Probes): Promise<Worker> {
    const checked = checkOptions(options);
    const runtime = await openNode(checked.node);
    let worker: Worker | undefined;
    let readiness: ReadinessMonitor | undefined;
    const causes = new UnreadyCauses();
    const pools = new HandlerPools(runtime, causes, checked.settings.rpc.loadShedding);
    try {
      probes.loading = () => pools.loading() ?? causes.reason;
      probes.unreadyNames = () => causes.names;
      probes.notLive = () => pools.stuck();
      await probes.open(options.http, options.tls, runtime.logger);
      const services = await pools.start(options.services);
      readiness = new ReadinessMonitor(services, causes, runtime.clock, logCause(runtime.logger));
      await readiness.checked;
      worker = new Worker({ ...checked, given: { ...options, services } }, runtime, {
        watch: watchHandlers,
        readiness,
      });
      worker.busy.start();
      worker.pools = pools;
      pools.lendSlot = worker.server.lendSlot.bind(worker.server);
      worker.http = probes.endpoint;
      probes.worker = worker;
      if (checked.registerTimeoutMs > 0) {
        await worker.firstRegistration(checked.registerTimeoutMs);
        await worker.prepared;
        await Promise.all([worker.attachments.ready(), worker.nodeClient.prepared]);
      }
      if (checked.signalDrain !== undefined) worker.handleSignals(checked.signalDrain);
      return worker;
    } catch (error) {
      readiness?.close();
      await (worker === undefined ? closeSockets(runtime, 'the worker did not start') : worker.close());
      await Promise.all([pools.close(), probes.endpoint?.close()]);
      throw error;
    }
  }

  /**
   * Creates a worker on sockets that are already open, for example simulated ones. The worker begins to register.
   *
   * @internal
   */
  static assemble(options: CheckedWorkerOptions, runtime: NodeRuntime, assembly: Assembly = {}): Worker {
    return new Worker(options, runtime, assembly);
  }

  get id(): NodeId {
    return this.runtime.identity.id;
  }

  /** The address that the worker listens on, with the real port. */
  get address(): SocketAddress {
    return this.runtime.endpoint.address;
  }

  /** Where `/readyz` and `/metrics` are served, with the actual port; `undefined` without the option `http`. */
  get httpAddress(): string | undefined {
    return this.http?.address;
  }

  /** Whether the cluster or this node denies the certificate or key with this SHA-256 fingerprint (lower-case hex). @internal */
  isDenied(fingerprint: string): boolean {
    return this.runtime.endpoint.trust.denied.has(fingerprint);
  }

  /** True while a director has confirmed the lease. One late answer does not change it. */
  get registered(): boolean {
    return this.registration.isRegistered;
  }

  /**
   * Resolves when a director has accepted the registration.
   *
   * @throws RpcError `CONNECT_FAILED` or `WORKER_ID_IN_USE` after `timeoutMs`; `FORBIDDEN`, `UNAUTHENTICATED` when a
   *   director rejected it
   */
  async ready(timeoutMs: number): Promise<void> {
    await this.registration.first(timeoutMs);
  }

  /**
   * Returns the worker's view of the cluster's members: their state and health, and events about changes. It resolves
   * when the worker has received the gossip keys from another member, or with `undefined` if it is closed first.
   */
  async membership(): Promise<GossipNode | undefined> {
    return await this.gossip?.started();
  }

  /**
   * Returns a cluster client that uses the worker's certificate and sockets, and is closed with the worker. Handlers
   * use `context.client` instead, whose calls end with the handler's call. Workers need permissions to call other
   * services and to use the metadata (`flotilla access set`).
   *
   * @throws RpcError `CONNECT_FAILED` when no director answers within 10 s
   */
  async client(): Promise<ClusterClient> {
    return await this.nodeClient.ready();
  }

  /** Returns the statistics that other nodes can ask for. `flotilla top` shows them. @internal */
  nodeStats(): NodeStats {
    return this.reporter.report();
  }

  /** Returns the worker's metrics. `formatMetrics` renders them as text. */
  metrics(): readonly Metric[] {
    const { runtime } = this;
    return [
      ...commonMetrics(runtime, 'worker'),
      single('gauge', 'registered', '1 while the worker is registered with a director.', Number(this.registered)),
      single('gauge', 'unready', UNREADY_HELP, Number(this.unready !== undefined)),
      ...serverMetrics(this.server),
      ...countersOf(this.registration.counters, 'registration_'),
      ...gossipMetrics(this.gossip?.node),
      ...this.attachments.metrics(),
    ];
  }

  /** Returns a short reason why the worker is not ready, or `undefined` if it is. `/readyz` serves it. */
  notReady(): string | undefined {
    if (this.server.draining) return 'draining';
    const problem = this.unready ?? this.pools?.stuck() ?? this.attachments.notReady();
    if (problem !== undefined) return problem;
    if (!this.registered) return 'the worker is not registered with a director';
    return certificateProblem(this.runtime);
  }

  /** What `/status` shows. */
  status(): WorkerCounters & { readonly id: string; readonly version: string } {
    return { id: this.id, version: VERSION, ...this.stats() };
  }

  /** Returns a copy of all counters. */
  stats(): WorkerCounters {
    return {
      inFlight: this.server.inFlight,
      connections: this.server.connectionCount,
      registered: this.registered,
      draining: this.server.draining,
      server: { ...this.server.counters },
      registration: { ...this.registration.counters },
      endpoint: { ...this.runtime.endpoint.counters },
    };
  }

  /**
   * Shuts the worker down without losing calls. It runs its drain hooks, hands its actors over, notifies the director, rejects new
   * calls with `DRAINING` (clients send them to other workers), waits at most `timeoutMs` for in-flight calls, and deregisters.
   * Meanwhile, those calls can still reach the worker's own services and actors through `context.client`.
   * Then it releases the locks and resigns the leaderships of `client()` and `context.client`, after aborting their
   * `lost` signals, and closes.
   *
   * Handlers learn of the drain from `context.drainSignal`. A warning names the methods of the calls that the timeout cuts.
   *
   * @returns true when all handlers had ended in time
   */
  async drain(options?: DrainOptions): Promise<boolean> {
    const { clock } = this.runtime;
    const timeoutMs = drainTimeoutMs(options);
    const endMs = clock.nowMs() + timeoutMs;
    const { attachments } = this;
    const reporting = this.jobs.drain(timeoutMs);
    if (attachments.isEmpty) this.server.startHandover();
    else await attachments.beginDrain(timeoutMs, () => this.server.startHandover());
    const leftMs = attachments.isEmpty ? timeoutMs : Math.max(0, endMs - clock.nowMs());
    await this.registration.drain();
    const leaving = this.gossip?.leave();
    const hasAnswered = await this.finishCalls(leftMs);
    const idle = (attachments.isEmpty || (await attachments.drained(endMs - clock.nowMs()))) && hasAnswered;
    if (!idle) this.server.warnOfUnfinishedCalls(timeoutMs);
    await reporting;
    this.jobs.close();
    await this.registration.close();
    if (!idle) {
      // The remaining handlers are cancelled before others can get their locks.
      this.server.close();
      await this.pools?.close();
    }
    await attachments.close();
    await Promise.all([this.nodeClient.drain(), this.jobClient.drain()]);
    // Members that miss the leave message have to detect the departure by probing.
    await Promise.race([leaving, pause(clock, LEAVE_TIMEOUT_MS)]);
    // Clients close their connections themselves when they have the last reply and know that the worker has left.
    if (idle) await this.server.linger(LINGER_MS, endMs);
    if (idle && this.server.unsentBytes > 0) this.server.warnOfUnfinishedCalls(timeoutMs);
    await this.close();
    return idle;
  }

  /** Deregisters and closes the worker immediately. In-flight calls are lost. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private get unready(): string | undefined {
    return this.causes.reason;
  }

  /** Rejects new calls, and resolves to whether the in-flight ones have ended within `timeoutMs`. */
  private async finishCalls(timeoutMs: number): Promise<boolean> {
    const { server, attachments } = this;
    const { clock } = this.runtime;
    const endMs = clock.nowMs() + timeoutMs;
    const left = () => ({ timeoutMs: Math.max(0, endMs - clock.nowMs()) });
    server.startDraining();
    if (!attachments.isEmpty) await attachments.drained(timeoutMs);
    server.endBackgroundWork();
    const isIdle = await server.drain(left());
    // Until now, other workers could still reach the actors that this one has kept for its calls.
    attachments.onCallsEnded();
    return isIdle && (await server.drain(left()));
  }

  private applyReadiness(): void {
    this.server.setUnready(this.unready);
    this.jobs.onReadinessChange();
    this.attachments.onReadinessChange();
    if (this.unready !== PREPARING) this.announcer.announce(this.unready);
  }

  private begin(): void {
    const { endpoint, bulkEndpoint } = this.runtime;
    this.access.onChange(() => this.causes.set(this.access, this.access.expired));
    this.access.onChange(() => {
      if (this.access.may(this.runtime.identity, 'call') === true) this.nodeClient.prepare();
    });
    if (this.attachments.preparations.length > 0) this.prepared = this.prepare();
    // Nobody waits for it with a `registerTimeoutMs` of 0. The worker then stays unready.
    this.prepared?.catch(() => this.causes.set(this.attachments, 'a start hook has failed'));
    this.causes.onChange(() => this.applyReadiness());
    this.directors.onNewHistory(() => {
      for (const part of [this.accessFollower, this.jobs, this.gossip]) part?.onNewHistory();
    });
    this.applyReadiness();
    endpoint.listen((connection) => this.server.accept(connection));
    bulkEndpoint?.listen((connection) => this.server.accept(connection));
    this.registration.start();
    this.accessFollower.start();
    this.gossip?.start();
    this.attachments.start();
  }

  private async prepare(): Promise<void> {
    this.causes.set(this.attachments, PREPARING);
    await this.registration.nextAccepted.promise;
    for (const prepare of this.attachments.preparations) await prepare();
    this.causes.set(this.attachments, undefined);
    // A call right after the start would fail if the registry still showed the worker as unready.
    this.registration.publish();
    await waitAtMost(this.runtime.clock, PUBLISH_TIMEOUT_MS, this.registration.nextAccepted.promise);
  }

  private handleSignals(options: DrainOptions): void {
    const { logger } = this.runtime;
    this.ignoreSignals = drainOnSignal(async () => {
      try {
        await this.drain(options);
      } catch (err) {
        logger.error({ err }, 'the drain failed');
      }
    });
  }

  private async shutDown(): Promise<void> {
    this.ignoreSignals?.();
    this.readiness.close();
    this.announcer.close();
    await this.http?.close();
    this.gossip?.close();
    await Promise.all([this.registration.close(), this.accessFollower.close()]);
    this.server.close();
    this.jobs.close();
    await this.pools?.close();
    await this.attachments.close();
    await Promise.all([this.nodeClient.close(), this.jobClient.close()]);
    this.audit.close();
    this.busy.close();
    this.tickets.close();
    this.reporter.close();
    await this.directors.close();
    await closeSockets(this.runtime, 'the worker is shutting down');
  }

  /**
   * Waits until a director accepts the registration, by default indefinitely: a process that exited instead would be
   * restarted in a loop, which only adds load to a slow control plane. A rejection ends the wait. The cause is logged
   * periodically, so that a wrong address does not look like a hang.
   */
  private async firstRegistration(timeoutMs: number): Promise<void> {
    const hasNoTimeout = timeoutMs === Number.POSITIVE_INFINITY;
    for (;;) {
      try {
        return await this.ready(hasNoTimeout ? WAIT_LOG_INTERVAL_MS : timeoutMs);
      } catch (error) {
        if (!hasNoTimeout || !(error instanceof RpcError) || error.reason !== 'CONNECT_FAILED') throw error;
        this.runtime.logger.warn({ error: error.message }, 'the worker is waiting for a director');
      }
    }
  }

  /** The director addresses learned from directors and gossip, but not those obtained by querying other workers. */
  private knownDirectors(): readonly string[] {
    return [...this.directors.members().map(formatAddress), ...(this.gossip?.knownDirectors() ?? [])];
  }

  private newHost({ settings }: CheckedWorkerOptions): WorkerHost {
    const { clock, random, logger } = this.runtime;
    return {
      id: this.id,
      instance: this.instance,
      clock,
      random,
      logger,
      client: () => this.client(),
      loadShedding: settings.rpc.loadShedding,
      unready: () => this.unready,
      toleratedPauseMs: Math.min(settings.lease.ttlMs, settings.rpc.silenceMs),
      askWorker: async (instance, method, input, timeoutMs) => {
        const peer = (await this.client()).workers().find((record) => record.instance === instance);
        if (peer === undefined) throw RpcError.of('NO_WORKER', 'the worker is not registered');
        const target = { address: peer.address, role: 'worker', id: peer.id } as const;
        return await this.directors.channels.ask(target, method, input, { timeoutMs });
      },
    };
  }

  private newServer({ given: { interceptors = [] }, settings }: CheckedWorkerOptions): RpcServer {
    const { runtime } = this;
    const { identity, clock, random, logger } = runtime;
    return new RpcServer({
      identity,
      services: [
        ...this.attachments.services,
        this.jobs.service,
        implementNodeService({
          reporter: {
            report: () => this.reporter.report(),
            activity: (hasMessages) => this.reporter.activity(hasMessages),
          },
          directors: () => this.knownDirectors(),
          instance: this.instance,
          unready: () => this.unready,
        }),
        implementPeerRules((cluster) => this.peerRules.reportFor(cluster)),
        lateImplementation(GossipService, () => this.gossip?.node?.service, 'the node does not gossip yet'),
      ],
      clock,
      random,
      logger,
      limits: serverLimits(settings),
      ...runtime.callResources,
      access: this.access,
      runningOf: this.busy.runningOf,
      interceptors,
      clientFor: (context) => this.nodeClient.within(context),
      bulkPort: () => this.self.bulkPort,
      // The cluster admits a caller that has missed this worker's restart, and the instance one that is in another history.
      isMisdirected: ({ cluster, instance }) =>
        cluster !== undefined && cluster !== this.directors.clusterId && instance !== this.instance,
      compression: replyCompression(settings),
    });
  }

  private newAccessFollower({ settings }: CheckedWorkerOptions): AccessFollower {
    const { staleRulesMsMax = 0 } = settings.lease;
    const refresh = (): void => this.accessFollower.restart();
    return new AccessFollower({
      ...this.runtime,
      control: this.access,
      channels: this.directors.channels,
      director: () => this.directors.current,
      reconnect: settings.reconnect,
      expiries: [
        this.peerRules,
        ...(staleRulesMsMax > 0 ? [new RulesExpiry(this.access, this.runtime.clock, staleRulesMsMax, refresh)] : []),
      ],
    });
  }

  private newGossip({ settings }: CheckedWorkerOptions, { isPatient }: StarvedStart): WorkerGossip {
    return new WorkerGossip({
      isPatient,
      runtime: this.runtime,
      id: this.id,
      advertise: this.self.address,
      tags: this.self.tags,
      settings: settings.gossip,
      reconnect: settings.reconnect,
      channels: this.directors.channels,
      hasDenyList: () => this.access.state !== undefined,
      director: () => this.directors.current,
      seeds: () => this.directors.list(),
    });
  }

  private newTicketRenewal({ settings }: CheckedWorkerOptions): TicketRenewal {
    const { runtime } = this;
    const directors = () => [this.directors.current ?? []].flat();
    return new TicketRenewal({
      runtime,
      open: channelOpener(runtime, settings),
      directors,
      spreadMs: TICKET_SPREAD_MS,
    });
  }

  private newDirectors({ settings, directors }: CheckedWorkerOptions, start: StarvedStart): Directors {
    return new Directors({
      ...this.runtime,
      seeds: directors,
      open: channelOpener(this.runtime, settings),
      gossipedDirectors: () => this.gossip?.knownDirectors() ?? [],
      workers: () => this.gossip?.otherWorkers('alive') ?? [],
      isPatient: start.isPatient,
      onRejection: start.onRejection,
      onFound: (address) => this.accessFollower.onDirectorFound(address),
    });
  }

  private newRegistration({ settings }: CheckedWorkerOptions): Registration {
    const { clock, random, logger } = this.runtime;
    return new Registration({
      directors: this.directors,
      self: () => (this.unready === undefined ? this.self : { ...this.self, unready: this.unready }),
      renewRatio: settings.lease.renewRatio,
      reconnect: settings.reconnect,
      findDirectors: async () => (await this.gossip?.directors(FIND_TIMEOUT_MS)) ?? [],
      onGossipKeys: (version) => this.gossip?.onKeysVersion(version),
      prepare: (timeoutMs) => this.accessFollower.known(timeoutMs),
      onTicketKey: (key) => {
        this.busy.useKey(key);
        this.tickets.useKey(key);
      },
      clock,
      random,
      logger,
    });
  }
}

interface Assembly {
  readonly gossips?: boolean;
  /** Default: nothing watches the handlers. */
  readonly watch?: StartHandlerWatch;
  /** Default: the worker starts the health checks, and is unready until they have passed. */
  readonly readiness?: ReadinessMonitor;
}

/** Returns the methods of a service for the registration. Services of the framework itself are not registered. */
function methodsOf({ service }: Implementation, callsMax: number): WorkerMethod[] {
  if (service.name.startsWith(INTERNAL_PREFIX)) return [];
  return Object.entries(service.methods).flatMap(([name, definition]) => {
    const { kind, idempotent, shared, loadShedding, queueTimeoutMs, bufferBytesMax, batch } = definition;
    const { concurrency = batch === undefined ? callsMax : 1 } = definition;
    const method = {
      name: methodName(service.name, name),
      kind,
      idempotent: idempotent ?? false,
      ...definedOnly({ shared, loadShedding, queueTimeoutMs, bufferBytesMax, isActor: definition.shardOf && true }),
    };
    // Clients and gauges count calls, not batches.
    const current = isLimited(definition) ? { ...method, concurrency: concurrency * (batch?.sizeMax ?? 1) } : method;
    const earlierNames = earlierNamesOf({ name: method.name, definition });
    return [current, ...earlierNames.map((earlier) => ({ ...current, name: earlier, currentName: method.name }))];
  });
}

/** All workers learn of a key rotation within one lease, and each then costs a director a full handshake. */
const TICKET_SPREAD_MS = 120_000;
const UNREADY_HELP =
  '1 while a health check, the application, a pool or expired access rules keep the worker from taking work.';
const PREPARING = 'its start hooks have not finished';
const PUBLISH_TIMEOUT_MS = 2_000;
const LINGER_MS = 1_000;
const LEAVE_TIMEOUT_MS = 1_500;
/** Time to find a director by gossip, when `join` contains only workers. */
const FIND_TIMEOUT_MS = 10_000;
/** How often the log reports that the worker waits for a director. */
const WAIT_LOG_INTERVAL_MS = 10_000;
