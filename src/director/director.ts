import { AccessControl, AccessService } from '../access/index.js';
import type { ClusterStatus } from '../admin/index.js';
import {
  FlotillaError,
  type NodeId,
  OPTION,
  OptionReader,
  pause,
  RpcError,
  type SocketAddress,
  waitAtMost,
} from '../base/index.js';
import { type DrainOptions, drainTimeoutMs } from '../client/index.js';
import { requireFactory } from '../config/index.js';
import type { EtcdGateway } from '../etcd/index.js';
import { type GossipNode, GossipService } from '../gossip/index.js';
import { JobService } from '../jobs/protocol/index.js';
import { type Metadata, MetadataService } from '../metadata/index.js';
import {
  AuditLog,
  advertisedBulkPort,
  closeSockets,
  implementNodeService,
  type NodeReporter,
  type NodeStats,
  openNode,
} from '../node/index.js';
import type { Metric } from '../observability/index.js';
import { type PeerNetwork, RaftService, type ReplicatedGroup } from '../raft/index.js';
import { RegistryService, type WorkerRecord } from '../registry/index.js';
import { type Implementation, lateImplementation, RpcServer } from '../rpc/index.js';
import { ClusterFormation } from './bootstrap/cluster-formation.js';
import { newDataId } from './bootstrap/first-revision.js';
import { type ClusterHandlersDependencies, implementCluster, membersOf, statusOf } from './cluster-handlers.js';
import { ClusterRuntime } from './cluster-runtime.js';
import { type DirectorHttp, openDirectorHttp } from './dashboard/endpoint.js';
import { type DirectorDependencies, directorDependencies } from './dependencies.js';
import { forOwnCluster } from './director-calls.js';
import { startEtcd } from './etcd.js';
import { METADATA_GROUP } from './groups/director-groups.js';
import { implementDirector } from './handlers.js';
import { ResumptionState } from './keys/resumption-state.js';
import { measureDirector, reporterOf } from './metrics.js';
import { NodeRecordStore } from './node-record.js';
import { openStorage } from './open-storage.js';
import { checkOptions, type DirectorOptions } from './options.js';
import { directorProblem } from './readiness.js';
import type { DirectorStorage } from './storage.js';

/**
 * A director: a member of the Raft group that replicates the cluster's metadata. It also serves workers and clients.
 *
 * Start with `Director.start`, which resolves when the director serves its cluster. The other methods are of three
 * kinds:
 *
 * - *State*: `status`, `workers`, `clusterId`, `metadataHash`, `keyring` and `nodeStats` are synchronous.
 * - *Cluster services*: `metadata`, `membership`, and `group` and `groupStarted` for your own state machines.
 * - *Shutdown*: `drain` transfers leadership and lets calls finish; `close` does not wait for them. Call one of the
 *   two. A director that cannot continue closes automatically and reports the reason through `failed`.
 */
export class Director implements AsyncDisposable {
  /**
   * Resolves with the reason when the director cannot continue and has closed, for example after a disk failure or
   * its removal from the cluster.
   */
  readonly failed: Promise<FlotillaError>;
  private readonly deps: DirectorDependencies;
  private readonly server: RpcServer;
  private readonly reporter: NodeReporter;
  private readonly status_: ClusterHandlersDependencies;
  private readonly ended = Promise.withResolvers<FlotillaError>();
  private readonly ending = new AbortController();
  private readonly access: AccessControl;
  private readonly audit: AuditLog;
  private readonly watchers = { count: 0 };
  private readonly startedAtMs: number;
  private http: DirectorHttp | undefined;
  private entry: ClusterFormation | undefined;
  private beginning: Promise<void> | undefined;
  private opening: Promise<ClusterRuntime> | undefined;
  private cluster: ClusterRuntime | undefined;
  private implementations: ReturnType<ClusterRuntime['implementations']> | undefined;
  private raftService: Implementation | undefined;
  private etcd: EtcdGateway | undefined;
  private closing: Promise<void> | undefined;
  private failure: FlotillaError | undefined;

  private constructor(deps: DirectorDependencies) {
    requireFactory(deps?.runtime, 'Director.start');
    this.deps = deps;
    this.failed = this.ended.promise;
    const { runtime } = deps;
    const { clock, random, logger, identity, endpoint, bulkEndpoint } = runtime;
    this.startedAtMs = clock.nowMs();
    this.audit = new AuditLog({ node: `director:${identity.id}`, write: deps.audit, clock, logger });
    this.access = new AccessControl((call) => this.audit.denied(call));
    const { startedAtMs, watchers } = this;
    this.status_ = { ...deps, startedAtMs, watchers, server: () => this.server, cluster: () => this.cluster };
    this.server = new RpcServer({
      identity,
      services: this.services(),
      clock,
      random,
      logger,
      limits: deps.limits,
      ...runtime.callResources,
      access: this.access,
      interceptors: deps.interceptors,
      clientFor: (context) => deps.client.within(context),
      bulkPort: () => advertisedBulkPort(runtime),
      compression: deps.replyCompression,
    });
    this.access.denyAt([endpoint, bulkEndpoint]);
    endpoint.onVerified?.((peer) => this.access.seen.add(peer));
    // Nothing closes a director whose constructor throws, so anything that starts a timer comes last.
    this.reporter = reporterOf(this.status_);
    const stored = deps.resumption.ticketKey;
    if (stored !== undefined) for (const socket of [endpoint, bulkEndpoint]) socket?.setTicketKey(stored.key);
    endpoint.listen((connection) => this.server.accept(connection));
    bulkEndpoint?.listen((connection) => this.server.accept(connection));
  }

  /**
   * Starts a director: opens its sockets and storage, bootstraps, rejoins or joins its cluster, and serves it.
   *
   * @throws FlotillaError `OPTION_INVALID`, `ID_INVALID`, `ADDRESS_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`,
   *   `CERT_MISSING`, `CERT_INVALID`, `SERVICE_INVALID`, `DATA_DIR_LOCKED`, `DATA_DIR_FOREIGN`, `FORMAT_UNSUPPORTED`,
   *   `LOG_CORRUPT`, `SNAPSHOT_CORRUPT`, `DISK_FULL`, `DISK_FAILED`, `PEERS_UNREACHABLE`, `PEERS_DISAGREE`,
   *   `MEMBER_DATA_LOST`, `NOT_ADMITTED`, `BACKUP_CORRUPT`
   */
  static async start(options: DirectorOptions): Promise<Director> {
    const checked = checkOptions(options);
    const resumption = new ResumptionState();
    const runtime = await openNode({ ...checked.node, sessions: resumption });
    let storage: DirectorStorage | undefined;
    let director: Director | undefined;
    try {
      storage = await openStorage(options.dataDir, runtime, checked.settings.raft.persistence);
      await resumption.open(storage, runtime);
      director = new Director(await directorDependencies(checked, runtime, storage, resumption));
      const { deps, access, audit, status_, reporter } = director;
      director.http = await openDirectorHttp(options, { director, deps, access, audit, status: status_, reporter });
      await director.begin();
      return director;
    } catch (error) {
      if (director !== undefined) await director.close();
      else await Promise.all([storage?.close(), closeSockets(runtime, 'the director did not start')]);
      throw error;
    }
  }

  /**
   * Creates a director with sockets that are already open, for example simulated ones. Call `begin` to start it.
   *
   * @internal
   */
  static assemble(deps: DirectorDependencies): Director {
    return new Director(deps);
  }

  get id(): NodeId {
    return this.deps.runtime.identity.id;
  }

  /** The address on which the director listens, with its actual port. */
  get address(): SocketAddress {
    return this.deps.runtime.endpoint.address;
  }

  /** The address for etcd clients, with its actual port; `undefined` without the option `etcd`. */
  get etcdAddress(): SocketAddress | undefined {
    return this.etcd?.address;
  }

  /** The address that serves `/readyz` and `/metrics`, with its actual port; `undefined` without the option `http`. */
  get httpAddress(): string | undefined {
    return this.http?.address;
  }

  /** The URL of the dashboard; `undefined` without the option `http`. */
  get dashboardUrl(): string | undefined {
    return this.http?.url;
  }

  /** The id of the cluster, which is the same on all its directors. */
  get clusterId(): string {
    return this.member.clusterId;
  }

  /** The cluster's metadata store, with the same API as on a client, but in-process; see {@link Metadata}. */
  get metadata(): Metadata {
    return this.member.userMetadata;
  }

  /**
   * The members of the cluster according to gossip, with their health, and events for listeners or as an async
   * iterable. Resolves when the cluster has gossip keys, or with `undefined` when the director closes before that.
   */
  async membership(): Promise<GossipNode | undefined> {
    return await this.member.gossip.started();
  }

  /**
   * The keys that encrypt gossip on this director, or `undefined` before the cluster has any. They are for inspection
   * only: `flotilla keys rotate` (`client.admin.rotateGossipKeys`) replaces them on all nodes.
   */
  get keyring(): GossipNode['keyring'] | undefined {
    return this.member.gossip.node?.keyring;
  }

  /** The workers with a valid lease. */
  workers(): readonly WorkerRecord[] {
    return this.cluster?.registry.snapshot().workers ?? [];
  }

  /**
   * Returns one of the user's groups by its id.
   *
   * @throws RpcError `GROUP_UNKNOWN`. `GROUP_WAITING` when the group was added to the options of an existing cluster
   * and does not run here yet; the message names the directors that must be started with it
   */
  group(id: number): ReplicatedGroup {
    return this.member.groups.get(id);
  }

  /**
   * Waits until one of the user's groups runs here, and returns it.
   *
   * @param options.timeoutMs default: no limit
   * @throws RpcError `GROUP_WAITING` after `timeoutMs`, `GROUP_UNKNOWN`, `CLOSED`
   */
  async groupStarted(id: number, options: { readonly timeoutMs?: number } = {}): Promise<ReplicatedGroup> {
    return await this.member.joiningGroups.started(id, WAIT_OPTIONS.read(options).timeoutMs);
  }

  /**
   * Returns a hash of this director's replica of the metadata and the log index at which it was taken. Directors that
   * have applied the same log have the same hash. This reads all metadata.
   */
  metadataHash(): { readonly appliedIndex: number; readonly hash: string } {
    const { metadata } = this.member;
    return { appliedIndex: metadata.group.appliedIndex, hash: metadata.machine.stateHash() };
  }

  /**
   * Whether the certificate or key with this SHA-256 fingerprint (lower-case hex) is on the deny list of the cluster or of
   * this node.
   * @internal
   */
  isDenied(fingerprint: string): boolean {
    return this.deps.runtime.endpoint.trust.denied.has(fingerprint);
  }

  /** Returns what `flotilla status` prints. */
  status(): ClusterStatus {
    return statusOf(this.status_);
  }

  /** Returns the director's metrics; `formatMetrics` renders them as text. */
  metrics(): readonly Metric[] {
    return [...measureDirector(this.status_), ...(this.cluster?.jobs.metrics() ?? [])];
  }

  /** Why the director is not ready, as reported by `/readyz`; `undefined` if it is ready. */
  notReady(): string | undefined {
    return directorProblem({
      runtime: this.deps.runtime,
      cluster: this.cluster,
      isDraining: this.server.draining,
      isServing: this.implementations !== undefined,
    });
  }

  /** Returns the statistics that `flotilla top` shows for this node. @internal */
  nodeStats(): NodeStats {
    return this.reporter.report();
  }

  /**
   * Transfers leadership to another director, rejects new calls and watches, ends the existing watches, waits at most
   * `timeoutMs` for in-flight calls, including those of etcd clients, releases the locks and leaderships of `metadata`,
   * and closes. Workers and clients continue with another director, or wait until this one returns.
   *
   * @returns whether all calls had finished
   */
  async drain(options?: DrainOptions): Promise<boolean> {
    const { clock } = this.deps.runtime;
    const timeoutMs = drainTimeoutMs(options);
    const endMs = clock.nowMs() + timeoutMs;
    this.cluster?.metadata.leases.startDraining();
    const etcdDrained = this.etcd?.drain(timeoutMs) ?? true;
    await this.cluster?.handOver(timeoutMs);
    await this.cluster?.gossip.leave(endMs - clock.nowMs());
    this.cluster?.network.startDraining();
    this.ending.abort();
    const idle = await this.server.drain({ timeoutMs: Math.max(0, endMs - clock.nowMs()) });
    await this.cluster?.userMetadata.heldLeases.surrender();
    if (idle) await this.server.linger(LINGER_MS, endMs);
    const isEtcdIdle = await etcdDrained;
    if (!idle || !isEtcdIdle) this.server.warnOfUnfinishedCalls(timeoutMs);
    await this.close();
    return idle && isEtcdIdle;
  }

  /** Closes the director without waiting for in-flight calls. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /**
   * Bootstraps, rejoins or joins the cluster, and serves it. When this fails, the director must be closed. Idempotent.
   *
   * @internal
   */
  begin(): Promise<void> {
    this.beginning ??= this.enterCluster();
    return this.beginning;
  }

  private async enterCluster(): Promise<void> {
    const { runtime, node, storage, raft } = this.deps;
    const memory = await NodeRecordStore.open(storage.record, node, () => newDataId(runtime));
    const isNew = memory.record.cluster === undefined;
    this.entry = new ClusterFormation({
      ...this.deps,
      memory,
      timeoutMs: raft.foundingTimeoutMs,
      signal: this.ending.signal,
    });
    const cluster = await this.entry.enter();
    this.assertNotClosing();
    const mayHaveLostData = isNew && memory.record.bootstrapAddress !== undefined && this.deps.mayHaveLostData;
    this.opening = ClusterRuntime.open({
      ...this.deps,
      cluster,
      isNew,
      memory,
      startedAtMs: this.startedAtMs,
      watchers: this.watchers,
      access: this.access,
      ending: this.ending.signal,
      onFailed: (error) => this.end(error),
      beforeGroups: mayHaveLostData ? (network) => this.awaitFormerCluster(network) : undefined,
      onRemoved: (group) => {
        if (group === METADATA_GROUP) void this.leave();
        else this.cluster?.joiningGroups.onRemoval(group);
      },
    });
    this.cluster = await memory.recordRelease(this.deps.version, this.opening);
    this.server.enterCluster(cluster.id);
    this.assertNotClosing();
    this.raftService = this.cluster.network.service();
    await this.cluster.settle(SETTLE_ELECTIONS * raft.electionTimeoutMs);
    this.assertNotClosing();
    // The registry of a new cluster may lack live workers that were registered with a previous in-memory cluster.
    const graceMs = isNew && this.deps.join.length === 0 ? this.deps.leaseMs + RECONNECT_MS : 0;
    this.implementations = this.cluster.implementations(this.startedAtMs + graceMs);
    this.etcd = await startEtcd(this.deps, this.cluster, this.access, this.audit);
  }

  /** Gives a cluster that counts this director as a member time to dial it, before it serves or backs up anything. */
  private async awaitFormerCluster(network: PeerNetwork): Promise<void> {
    this.raftService = network.service();
    await pause(this.deps.runtime.clock, REDIAL_MS, this.ending.signal);
    this.assertNotClosing();
  }

  /** Returns all services of a director. Some return errors until it belongs to a cluster. */
  private services(): Implementation[] {
    const threaded = this.deps.services.find((implementation) => 'inThreads' in implementation);
    if (threaded !== undefined) {
      throw new FlotillaError(
        'SERVICE_INVALID',
        `service ${threaded.service.name} runs in threads or processes, which only a Worker has`,
      );
    }
    const { clock, logger } = this.deps.runtime;
    const members = () => membersOf(this.status_);
    const director = implementDirector({
      introduction: () => this.entry?.introduction(),
      others: () => members().filter(({ id, address }) => id !== this.id && address !== 'unknown'),
      cluster: () => (this.implementations === undefined ? undefined : this.cluster),
      clock,
      logger,
    });
    const access = lateImplementation(AccessService, () => this.implementations?.access);
    const directors = () => members().flatMap(({ role, address }) => (role === 'director' ? [address] : []));
    const own = (service: Implementation) => forOwnCluster(service, () => this.cluster?.clusterId);
    return [
      own(lateImplementation(RegistryService, () => this.implementations?.registry)),
      lateImplementation(MetadataService, () => this.implementations?.metadata),
      own(lateImplementation(JobService, () => this.implementations && this.cluster?.jobs.service)),
      lateImplementation(RaftService, () => this.raftService),
      lateImplementation(GossipService, () => this.cluster?.gossip.node?.service, 'the node does not gossip yet'),
      own(implementCluster(this.status_)),
      this.audit.watch(own(director), ['changeMembers', 'rotateGossipKeys', 'rotateTicketKeys', 'tune', 'backup']),
      this.audit.watch(access, ['setRule', 'deny', 'readmit', 'setLimit']),
      implementNodeService({
        reporter: {
          report: () => this.reporter.report(),
          activity: (hasMessages) => this.reporter.activity(hasMessages),
        },
        directors,
      }),
      ...this.deps.services,
    ];
  }

  private get member(): ClusterRuntime {
    if (this.cluster === undefined) throw RpcError.of('CLOSED', 'the director has not started');
    return this.cluster;
  }

  /**
   * The disk may have failed before the director has started. @throws FlotillaError the reason of the failure, or
   * `CLOSED`
   */
  private assertNotClosing(): void {
    if (this.closing === undefined) return;
    throw this.failure ?? new FlotillaError('CLOSED', 'the director was closed before it had started');
  }

  /**
   * Stops a director that was removed from the cluster, after it has transferred leadership and answered its last
   * calls.
   */
  private async leave(): Promise<void> {
    const message = `director ${this.id} was removed from the cluster; its data directory can no longer be used`;
    await pause(this.deps.runtime.clock, LINGER_MS);
    if (this.closing === undefined) this.end(new FlotillaError('MEMBER_UNKNOWN', message));
  }

  /** Closes the director after a failure, because it can no longer acknowledge writes. */
  private end(error: FlotillaError): void {
    const { logger } = this.deps.runtime;
    if (error.message === this.failure?.message) return;
    logger.error({ code: error.code, error: error.message }, 'the director is stopping');
    this.failure ??= error;
    const closed = this.close().catch((thrown: unknown) =>
      logger.error({ error: thrown }, 'the director did not close'),
    );
    void closed.then(() => this.ended.resolve(error));
  }

  /**
   * A hung disk does not block shutdown, because unwritten data has not been acknowledged. The data directory stays
   * locked, though, because the pending writes may still complete.
   */
  private async shutDown(): Promise<void> {
    const { clock, logger } = this.deps.runtime;
    this.ending.abort();
    this.server.close();
    this.etcd?.close();
    await this.deps.client.close();
    this.audit.close();
    this.reporter.close();
    // A cluster that failed to open has already cleaned up.
    const closed = Promise.resolve(this.opening).then(
      (cluster) => cluster?.close(),
      () => undefined,
    );
    const isLate = !(await waitAtMost(clock, CLOSE_TIMEOUT_MS, Promise.allSettled([closed])));
    if (isLate)
      logger.error({ waitedMs: CLOSE_TIMEOUT_MS }, 'the disk is not responding: closed without waiting for it');
    await Promise.all([this.deps.channels.close(), this.http?.close()]);
    await closeSockets(this.deps.runtime, 'the director is shutting down');
    this.deps.resumption.close();
    const released = closed.finally(() => this.deps.storage.close());
    if (isLate) released.catch((error: unknown) => logger.error({ error }, 'the director did not close'));
    else await released;
  }
}

const WAIT_OPTIONS = new OptionReader('OPTION_INVALID', { timeoutMs: OPTION.duration });
/** Time for the last replies to arrive. */
const LINGER_MS = 100;
/** Approximately the longest backoff of workers that are reconnecting to a director. */
const RECONNECT_MS = 8_000;
/** Directors dial a missing member about once a second, and less often when they are short of CPU. */
const REDIAL_MS = 3_000;
/** The number of election timeouts for which a starting director waits for a leader. */
const SETTLE_ELECTIONS = 20;
/** A healthy disk completes all pending writes in less time. */
const CLOSE_TIMEOUT_MS = 15_000;
