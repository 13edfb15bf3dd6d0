import type { AccessControl } from '../access/index.js';
import { DirectorService } from '../admin/index.js';
import {
  Backoff,
  type FlotillaError,
  formatAddress,
  type NodeId,
  pause,
  REASONS,
  RpcError,
  type SocketAddress,
} from '../base/index.js';
import { isListed } from '../certs/index.js';
import type {
  BackoffSettings,
  BackupSettings,
  CompressionSettings,
  GossipSettings,
  RaftSettings,
} from '../config/index.js';
import {
  COMMAND_LEVEL,
  implementMetadata,
  type KvMachine,
  LocalBackend,
  Metadata,
  MetadataStore,
  RequestGuard,
} from '../metadata/index.js';
import { advertisedBulkPort, type NodeRuntime, NodeService, TicketRenewal } from '../node/index.js';
import { type ChunkDeflate, type GroupId, type GroupInbox, PeerNetwork } from '../raft/index.js';
import {
  ClientReports,
  DirectorDirectory,
  type DirectorRecord,
  implementRegistry,
  LeaderContact,
  LostWorkers,
  RegistryStore,
  WorkerCertificates,
  WorkerLiveness,
  type WorkerRecord,
} from '../registry/index.js';
import {
  ALLOW_ALL,
  CallingPeer,
  type ChannelPool,
  type Implementation,
  methodRef,
  type OpenChannel,
} from '../rpc/index.js';
import { implementAccess } from './access/handlers.js';
import { AccessRecords } from './access/records.js';
import { takeBackup } from './backup/backup.js';
import { groupSnapshots } from './backup/group-snapshots.js';
import { ScheduledBackups } from './backup/scheduled-backups.js';
import { checkForeignCaller } from './bootstrap/former-cluster.js';
import { BusyWorkers } from './busy-workers.js';
import { EventLog } from './dashboard/event-log.js';
import { DirectorCalls } from './director-calls.js';
import { DirectorGossip } from './gossip.js';
import { askForGroup, type GroupAdmissionDependencies } from './groups/admission.js';
import { DirectorGroups, METADATA_GROUP } from './groups/director-groups.js';
import { JoiningGroups } from './groups/joining-groups.js';
import { peerNetworkOptions } from './groups/options.js';
import { GroupRecords } from './groups/records.js';
import { GroupTuning } from './groups/tuning.js';
import { groupViewer } from './groups/views.js';
import { startHousekeeping } from './housekeeping.js';
import { DirectorJobs, type DirectorJobsDependencies } from './jobs.js';
import { type GossipKeySet, GossipKeys } from './keys/gossip-keys.js';
import type { ResumptionState } from './keys/resumption-state.js';
import { TicketKeys } from './keys/ticket-keys.js';
import { MemberAdmission } from './members/admission.js';
import { CopyGuard } from './members/copy-guard.js';
import { DirectorAddresses } from './members/director-addresses.js';
import { askForDirectors, DirectorSearch, type DirectorTarget } from './members/director-search.js';
import { ClusterMembership } from './members/membership.js';
import type { ClusterRecord, NodeRecordStore } from './node-record.js';
import type { DirectorStorage, UserGroup } from './storage.js';

export interface ClusterRuntimeDependencies {
  readonly runtime: NodeRuntime;
  readonly node: NodeId;
  /** The address at which other nodes reach this director. */
  readonly address: SocketAddress;
  readonly version: string;
  /**
   * The highest command level that this director supports. Default: that of its version. Upgrade simulations use lower
   * ones.
   */
  readonly commandLevel?: number | undefined;
  readonly cluster: ClusterRecord;
  /** True if this start bootstrapped the cluster. */
  readonly isNew: boolean;
  readonly memory: NodeRecordStore;
  /** The initial directors and their addresses, from the current options. */
  readonly peers: ReadonlyMap<NodeId, SocketAddress> | undefined;
  /** Addresses of the cluster's directors, from the current options. */
  readonly join: readonly SocketAddress[];
  readonly storage: DirectorStorage;
  readonly resumption: ResumptionState;
  /** Creates a channel that shares no connection with `channels`. */
  readonly openChannel: OpenChannel;
  /** Calls to other nodes. The owner of the pool closes it after this object. */
  readonly channels: ChannelPool;
  readonly raft: RaftSettings;
  /** Compresses snapshots for transfer. Default: in other threads. Simulations need it to be synchronous. */
  readonly deflate?: ChunkDeflate | undefined;
  readonly gossip: GossipSettings;
  readonly compression: CompressionSettings;
  readonly reconnect: BackoffSettings;
  /** The backup schedule. */
  readonly backups: BackupSettings;
  /** `undefined` when the data is in memory. */
  readonly dataDir: string | undefined;
  readonly machine: KvMachine;
  /** Authorises the director's connections, with rules from the metadata. */
  readonly access: AccessControl;
  /** Ids of the clients that administer the cluster unless a rule overrides them. `undefined` for `operator`. */
  readonly operators: readonly string[] | undefined;
  readonly workersMayCall?: boolean | undefined;
  readonly userGroups: readonly UserGroup[];
  readonly leaseMs: number;
  /** The option `rpc.queuedCallsMax`. */
  readonly queuedCallsMax: number;
  /** Applies to `director.metadata`. */
  readonly loadShedding?: boolean | undefined;
  /** The option `metadata.jobBytesMax`. */
  readonly jobBytesMax: number;
  /** When a worker that keeps failing gets no jobs. */
  readonly outlier: DirectorJobsDependencies['outlier'];
  /** How often a watch sends a heartbeat when nothing changes. */
  readonly heartbeatMs: number;
  readonly ticketRotationMs: number;
  readonly startedAtMs: number;
  readonly watchers: { count: number };
  /** Aborted when the director stops serving. */
  readonly ending: AbortSignal;
  /** Called when this director can no longer acknowledge writes, or was removed from the cluster. */
  readonly onFailed: (error: FlotillaError) => void;
  readonly onRemoved: (group: GroupId) => void;
  /** Runs when the network to the other directors exists, and nothing else does. */
  readonly beforeGroups?: ((network: PeerNetwork) => Promise<void>) | undefined;
}

/**
 * The components that exist once a director belongs to a cluster: its Raft groups and everything built on the metadata.
 */
export class ClusterRuntime {
  readonly groups: DirectorGroups;
  readonly metadata: MetadataStore;
  /** The metadata for the user's code in this process. */
  readonly userMetadata: Metadata;
  readonly registry: RegistryStore;
  readonly directory: DirectorDirectory;
  readonly access: AccessRecords;
  readonly membership: ClusterMembership;
  readonly groupRecords: GroupRecords;
  readonly tuning: GroupTuning;
  readonly joiningGroups: JoiningGroups;
  readonly admission: MemberAdmission;
  readonly addresses: DirectorAddresses;
  readonly network: PeerNetwork;
  readonly gossip: DirectorGossip;
  readonly gossipKeys: GossipKeys;
  readonly ticketKeys: TicketKeys;
  readonly liveness = new WorkerLiveness();
  readonly reports: ClientReports;
  readonly certificates: WorkerCertificates;
  readonly lostWorkers: LostWorkers;
  readonly clusterId: string;
  readonly backups: ScheduledBackups;
  readonly events: EventLog;
  readonly jobs: DirectorJobs;
  readonly channels: ChannelPool;
  private readonly deps: ClusterRuntimeDependencies;
  readonly guard: RequestGuard;
  private readonly tickets: TicketRenewal;
  private readonly busyWorkers: BusyWorkers;
  private readonly contact: LeaderContact;
  private readonly calls: DirectorCalls;
  private readonly housekeeping: readonly { close(): void }[];
  private record: DirectorRecord | undefined;
  private readonly search: DirectorSearch;
  private readonly copies: CopyGuard;
  /** The directory records whose addresses have been learned, by director. */
  private readonly learnedRecords = new Map<NodeId, DirectorRecord>();

  private constructor(
    deps: ClusterRuntimeDependencies,
    parts: Pick<ClusterRuntime, 'addresses' | 'network' | 'groups' | 'tuning'>,
  ) {
    const { runtime, node, machine, cluster, raft, channels, dataDir } = deps;
    const { clock, random, logger } = runtime;
    const { addresses, groups, tuning } = parts;
    const { id: clusterId } = cluster;
    const { metadata: group } = groups;
    this.deps = deps;
    this.certificates = new WorkerCertificates(clock);
    this.clusterId = clusterId;
    this.channels = channels;
    this.addresses = addresses;
    this.network = parts.network;
    this.groups = groups;
    this.tuning = tuning;
    const { history, read: readPolicy, uncommittedBytesMax } = raft;
    const isBatching = (): boolean => tuning.options.batch.enabled;
    const metadata = new MetadataStore({
      group,
      machine,
      history,
      readPolicy,
      isBatching,
      uncommittedBytesMax,
      allInheritLeases: () => this.allInheritLeases(),
      clock,
      logger,
    });
    this.metadata = metadata;
    tuning.follow(metadata);
    const probeInstance = (worker: WorkerRecord, timeoutMs: number) => probeWorkerInstance(channels, worker, timeoutMs);
    this.registry = new RegistryStore({ metadata, clusterId, probeInstance, clock, logger });
    this.reports = new ClientReports({ clock, registry: this.registry, queuedCallsMax: deps.queuedCallsMax });
    this.lostWorkers = new LostWorkers(this.registry, clock, group);
    const directory = new DirectorDirectory({ metadata, reconnect: deps.reconnect, clock, random, logger });
    this.directory = directory;
    this.access = new AccessRecords({ ...deps, metadata, control: deps.access, clock, logger });
    const allSupport = (level: number): boolean => this.allSupport(level);
    this.guard = new RequestGuard({ machine, owners: metadata.owners, random, allSupport, limits: this.access.limits });
    const user = new CallingPeer(runtime.identity, ALLOW_ALL);
    const backend = new LocalBackend({ store: metadata, guard: this.guard, user, clock });
    this.userMetadata = new Metadata({ backend, clock, random, logger, loadShedding: deps.loadShedding });
    this.contact = new LeaderContact({ group, clock, graceMs: GRACE_ELECTIONS * raft.electionTimeoutMs });
    const others = () =>
      [...addresses.nodes()].flatMap((other) => (other === node ? [] : (addresses.get(other) ?? [])));
    this.tickets = new TicketRenewal({ runtime, open: deps.openChannel, directors: others, spreadMs: 0 });
    this.ticketKeys = this.makeTicketKeys();
    this.busyWorkers = this.makeBusyWorkers();
    this.gossip = this.makeGossip();
    const onKeys = (keys: GossipKeySet): void => this.gossip.useKeys(keys);
    const stepMs = KEY_STEP_LEASES * deps.leaseMs;
    this.gossipKeys = new GossipKeys({ metadata, stepMs, onKeys, ending: deps.ending, clock, random, logger });
    this.calls = new DirectorCalls({ channels, clusterId, addressOf: (other) => this.addressOf(other) });
    this.search = this.makeSearch();
    const own = { boundAddress: runtime.endpoint.address, storedAddress: deps.isNew ? undefined : addresses.get(node) };
    this.copies = new CopyGuard({ ...deps, ...own, clusterId, clock, random });
    this.groupRecords = new GroupRecords(metadata);
    this.joiningGroups = this.makeJoiningGroups();
    groups.whyAbsent = (id) => this.joiningGroups.whyAbsent(id);
    this.membership = this.makeMembership();
    this.admission = new MemberAdmission({ groups, metadata, records: this.groupRecords, cluster, addresses });
    const backup = () => this.backup();
    const { backups: settings } = deps;
    this.backups = new ScheduledBackups({ node, clusterId, settings, dataDir, backup, metadata, clock, logger });
    this.events = new EventLog({ cluster: this, node, clock, logger });
    this.jobs = this.makeJobs();
    this.housekeeping = startHousekeeping(this, deps);
    this.liveness.followRegistry(this.registry);
    this.directory.onChange(() => {
      this.learnDirectors();
      this.calls.refresh();
      this.gossip.join();
    });
    this.contact.onLost(() => void this.findLeader());
  }

  /** Opens the groups' stores and starts the groups. When one group cannot start, none of them runs. */
  static async open(deps: ClusterRuntimeDependencies): Promise<ClusterRuntime> {
    const { runtime, node, cluster, memory, raft, compression } = deps;
    const { clock, random, logger } = runtime;
    const write = (addresses: Record<string, string>): void => {
      memory
        .write({ addresses })
        .catch((error: unknown) => logger.warn({ error }, 'the director addresses could not be saved'));
    };
    const known = new DirectorAddresses(memory.record.addresses, write, deps.peers);
    // Directors may have moved since the last start, or the command line may list stale addresses. Both are tried.
    for (const [peer, address] of deps.peers ?? []) if (peer !== node) known.suggest(peer, address);
    const network = new PeerNetwork({
      node,
      channels: deps.channels,
      addressOf: (peer) => known.get(peer),
      onPeerAddress: (peer, address) => known.learn(peer, address),
      onForeignPeer: (id, address) => checkForeignCaller(memory, deps.channels, { id, address }).catch(deps.onFailed),
      selfAddress: deps.address,
      headers: { [INHERITS_LEASES]: '1' },
      clusterId: cluster.id,
      clock,
      random,
      logger,
      options: peerNetworkOptions(raft, compression),
      deflate: deps.deflate,
    });
    await deps.beforeGroups?.(network);
    const tuning = new GroupTuning(raft, logger);
    const groups = await DirectorGroups.open({ ...deps, network, options: tuning.options, members: cluster.members });
    const self = new ClusterRuntime(deps, { addresses: known, network, groups, tuning });
    try {
      await groups.start((group) => network.attach(self.inboxOf(group)));
    } catch (error) {
      // Groups that have started would continue to write to files that another process may use by now.
      await self.close();
      throw error;
    }
    self.learnDirectors();
    void self.findLeader();
    // Connect now, so that the other directors detect the restart without waiting for a timeout.
    for (const peer of known.nodes()) network.connect(peer);
    groups.campaign(deps.isNew && cluster.members['0'] === 1);
    return self;
  }

  /** Waits for a leader, at most for `timeoutMs`, and publishes the address of this director in the background. */
  async settle(timeoutMs: number): Promise<void> {
    const { runtime, node, version, address, commandLevel = COMMAND_LEVEL } = this.deps;
    const { logger } = runtime;
    this.joiningGroups.start();
    this.record = { id: node, address, bulkPort: advertisedBulkPort(runtime), version, commandLevel };
    void this.copies.watchUntil(this.publish());
    try {
      await this.metadata.group.readBarrier('linearizable', { timeoutMs });
    } catch (error) {
      const { leader } = this.metadata.group.leadership;
      const why =
        leader === undefined ? 'no leader yet: too few directors are running' : 'the log is still being applied';
      if (!this.deps.ending.aborted) logger.warn({ error: RpcError.from(error).message }, why);
    }
    this.access.use();
    this.ticketKeys.onReplayed();
  }

  /** Publishes the URL at which this director serves etcd clients. */
  publishEtcd(url: string): void {
    if (this.record !== undefined) this.record = { ...this.record, etcd: url };
    void this.publish();
  }

  /** Returns the services that only a member of the cluster can offer: the registry and the metadata. */
  implementations(settledAtMs: number): Record<'registry' | 'metadata' | 'access', Implementation> {
    const { runtime, leaseMs, heartbeatMs, watchers, ending } = this.deps;
    const { clock, logger } = runtime;
    const { ticketKeys } = this;
    return {
      registry: implementRegistry({
        store: this.registry,
        ticketKeys,
        directors: this.directory,
        liveness: this.liveness,
        lost: this.lostWorkers,
        denied: () => this.access.control.state?.denied ?? [],
        gossipKeys: this.gossipKeys,
        contact: this.contact,
        reports: this.reports,
        certificates: this.certificates,
        readScheduler: this.metadata.reads,
        clock,
        logger,
        leaseMs,
        heartbeatMs,
        settledAtMs,
        watchers,
        ending,
      }),
      access: implementAccess({
        records: this.access,
        contact: this.contact,
        ticketKeys,
        guardDenial: (revoked, timeoutMs, deny) => this.guardDenial(revoked, timeoutMs, deny),
        clock,
        logger,
        ending,
      }),
      metadata: implementMetadata({
        store: this.metadata,
        guard: this.guard,
        access: this.deps.access,
        clock,
        addressOf: (director) => this.addressText(director),
        directors: () => this.directory.addresses,
        ending,
        heartbeatMs,
      }),
    };
  }

  /** Yields the bytes of a backup. @throws RpcError as `groupSnapshots` */
  async *backup(): AsyncGenerator<Uint8Array> {
    const { groups, groupRecords: records, metadata, clusterId } = this;
    const { clock, logger } = this.deps.runtime;
    const viewer = groupViewer(this.otherDirectors(), clusterId);
    const viewsOf = (group: number) => viewer(group, this.deps.ending);
    yield* takeBackup(metadata, clusterId, clock, await groupSnapshots({ groups, records, viewsOf, clock, logger }));
  }

  /** The address of a director as `HOST:PORT`, when it is known. */
  addressText(director: NodeId): string | undefined {
    const address = this.addressOf(director);
    return address === undefined ? undefined : formatAddress(address);
  }

  /** Transfers leadership of all groups to other directors, so that writes continue without an election. */
  async handOver(timeoutMs: number): Promise<void> {
    const flushed = this.events.flush();
    const handOvers = [...this.groups.all.values()].map(({ group }) => group.handOver(timeoutMs));
    await Promise.all([flushed, ...handOvers]);
  }

  async close(): Promise<void> {
    this.jobs.close();
    this.gossip.close();
    this.gossipKeys.close();
    this.busyWorkers.close();
    this.liveness.close();
    await this.userMetadata.close();
    this.ticketKeys.close();
    for (const task of [this.tickets, this.backups, this.events, ...this.housekeeping]) task.close();
    await this.joiningGroups.close();
    this.groupRecords.close();
    this.tuning.close();
    this.contact.close();
    this.directory.close();
    this.access.close();
    this.registry.close();
    this.metadata.close();
    await this.groups.close();
    await this.network.close();
  }

  /** Publishes this director's record, and deletes the inherited access rule. Never rejects. */
  private async publish(): Promise<void> {
    const { runtime, ending } = this.deps;
    while (!ending.aborted) {
      try {
        await this.access.deleteInheritedRule();
        if (this.record !== undefined) await this.directory.publish(this.record, (at) => this.copies.check(at));
        return;
      } catch (thrown) {
        runtime.logger.debug({ error: RpcError.from(thrown).message }, 'the access rules are not known yet');
        await pause(runtime.clock, INHERIT_RETRY_MS, ending);
      }
    }
  }

  /** Passes the metadata commands that other directors forward to the store, which answers some without the log. */
  private inboxOf(group: GroupInbox): GroupInbox {
    if (group.id !== METADATA_GROUP) return group;
    return {
      id: group.id,
      snapshots: group.snapshots,
      receive: (node, from, message) => group.receive(node, from, message),
      handoverExplained: (node, note) => group.handoverExplained?.(node, note),
      unreachable: (node) => group.unreachable(node),
      proposeHere: (command, options) =>
        this.metadata.serveForwarded(command, options, (timed) => group.proposeHere(timed, options)),
    };
  }

  /** Whether each other voter has sent {@link INHERITS_LEASES} when it last connected. */
  private allInheritLeases(): boolean {
    const { members, voters, outgoing } = this.groups.metadata.status().config;
    return members
      .filter(({ id, node }) => node !== this.deps.node && (voters.includes(id) || outgoing.includes(id)))
      .every(({ node }) => this.network.headersOf(node)?.[INHERITS_LEASES] !== undefined);
  }

  /**
   * Whether all directors support a command level. Until any has a record, a bootstrapping director assumes that all
   * match its own.
   */
  private allSupport(level: number): boolean {
    const { isNew, join, commandLevel = COMMAND_LEVEL } = this.deps;
    return this.directory.allSupport(level) ?? (isNew && join.length === 0 && commandLevel >= level);
  }

  private makeSearch(): DirectorSearch {
    const { runtime, node, join: seeds } = this.deps;
    const ask = (target: DirectorTarget) => askForDirectors(this.channels, target);
    const onFound = (other: NodeId): void => this.network.connect(other);
    return new DirectorSearch({ node, addresses: this.addresses, seeds, ask, onFound, clock: runtime.clock });
  }

  private makeTicketKeys(): TicketKeys {
    const { runtime, node, resumption, isNew, ticketRotationMs: rotationMs } = this.deps;
    const { clock, random, logger } = runtime;
    const { metadata, clusterId, tickets } = this;
    const onKey = ({ key }: { readonly key: Uint8Array }, revision: number): void => {
      // The directors of a new cluster have connected before they had keys.
      if (isNew && resumption.ticketKey === undefined) tickets.renewAfter(0);
      tickets.useKey(key);
      resumption.saveTicketKey({ clusterId, revision, key });
    };
    const usedRevision = resumption.ticketKey?.revision;
    return new TicketKeys({ node, metadata, rotationMs, usedRevision, onKey, clock, random, logger });
  }

  private makeJobs(): DirectorJobs {
    const { metadata, guard, registry, liveness, channels, calls, reports } = this;
    const { runtime, node, access, jobBytesMax: bytesMax, outlier } = this.deps;
    const { clock, random, logger } = runtime;
    const parts = { metadata, guard, registry, liveness, channels, calls, clock, random, logger, outlier };
    const addressOf = this.addressText.bind(this);
    const reportQueues = reports.setJobs.bind(reports);
    return new DirectorJobs({ ...parts, node, access, bytesMax, addressOf, reportQueues });
  }

  private makeBusyWorkers(): BusyWorkers {
    const { registry, liveness, ticketKeys } = this;
    const { endpoint, clock } = this.deps.runtime;
    const { clockToleranceMs } = this.deps.gossip;
    return new BusyWorkers({ endpoint, registry, liveness, ticketKeys, clockToleranceMs, clock });
  }

  private makeGossip(): DirectorGossip {
    const { runtime, address, channels, gossip, access } = this.deps;
    return new DirectorGossip({
      runtime,
      endpoint: this.busyWorkers,
      address,
      clusterId: this.clusterId,
      liveness: this.liveness,
      channels,
      settings: gossip,
      knowsDenied: () => access.state !== undefined,
      others: () => this.otherNodes().flatMap((other) => this.addresses.get(other) ?? []),
      workers: () => this.registry.snapshot().workers,
      // Gossip may carry a director's previous address.
      onDirector: (id, at) => this.addresses.suggest(id, at),
    });
  }

  private makeMembership(): ClusterMembership {
    const { node, runtime } = this.deps;
    return new ClusterMembership({
      node,
      groups: this.groups,
      startingSoon: () => this.joiningGroups.startingSoon(),
      stuck: () => this.joiningGroups.stuck(),
      forward: (to, request, timeoutMs, signal) =>
        this.calls.unary(to, CHANGE, request, { priority: 'control', timeoutMs, signal, waitForReady: true }),
      clock: runtime.clock,
      logger: runtime.logger,
    });
  }

  /** Only a running director matters. Its newest connection shows the certificate that it uses. */
  private async guardDenial(revoked: ReadonlySet<string>, timeoutMs: number, deny: () => Promise<void>): Promise<void> {
    const { endpoint, clock } = this.deps.runtime;
    const identities = [endpoint.identity, ...[...endpoint.connections()].map(({ peer }) => peer)];
    const directors = new Map(identities.flatMap((each) => (each?.role === 'director' ? [[each.id, each]] : [])));
    const [holder, other] = [...directors.values()].filter((each) => isListed(each, revoked));
    if (other !== undefined) {
      throw RpcError.of(
        'INPUT_INVALID',
        `${holder?.id} and ${other.id} share that key; give each director its own first`,
      );
    }
    await (holder === undefined ? deny() : this.membership.disconnect(holder.id, clock.nowMs() + timeoutMs, deny));
  }

  private makeJoiningGroups(): JoiningGroups {
    const { runtime, node, memory, address } = this.deps;
    const { clock, random, logger } = runtime;
    const self = { node, dataId: memory.record.dataId, address: formatAddress(address) };
    const admission = this.otherDirectors();
    return new JoiningGroups({
      ...this.deps,
      clock,
      random,
      logger,
      groups: this.groups,
      records: this.groupRecords,
      config: () => this.groups.metadata.status().config,
      askForGroup: (id, signal) => askForGroup(admission, id, self, signal),
      viewsOf: groupViewer(admission, this.clusterId),
    });
  }

  private otherDirectors(): GroupAdmissionDependencies {
    return { others: () => this.otherNodes(), call: (...call) => this.calls.unary(...call) };
  }

  private otherNodes(): NodeId[] {
    return this.addresses.nodes().filter((other) => other !== this.deps.node);
  }

  /**
   * Learns addresses only from records that have changed. An unchanged record may be out of date, because a director
   * that has moved cannot change its record until it reaches the leader.
   */
  private learnDirectors(): void {
    for (const record of this.directory.list()) {
      if (this.learnedRecords.get(record.id) === record) continue;
      this.learnedRecords.set(record.id, record);
      this.addresses.learn(record.id, record.address);
    }
  }

  /**
   * Connects to the other directors for as long as this one has no leader. The leader dials its followers, but cannot
   * find one that was just added or has moved, and a learner does not ask for votes that would reveal it. If the
   * connections do not help soon, the others are asked for the addresses of all directors.
   */
  private async findLeader(): Promise<void> {
    const { runtime, reconnect, ending } = this.deps;
    const backoff = new Backoff(runtime, reconnect);
    while (!ending.aborted && this.groups.metadata.leadership.leader === undefined) {
      for (const node of this.otherNodes()) this.network.connect(node);
      if (backoff.failures >= SEARCH_AFTER) void this.search.run();
      await backoff.wait(ending, Math.min(backoff.failures, BACKOFF_STEPS));
    }
  }

  private addressOf(node: NodeId): SocketAddress | undefined {
    return this.addresses.get(node) ?? this.directory.addressOf(node);
  }
}

/**
 * Pings a worker at its registered address. Resolves to the instance that responds, to an empty string if it does not
 * report one, and to `undefined` if there is no response within `timeoutMs` or another node is at that address.
 */
async function probeWorkerInstance(
  channels: ChannelPool,
  { id, address }: WorkerRecord,
  timeoutMs: number,
): Promise<string | undefined> {
  try {
    const reply = await channels.ask({ address, role: 'worker', id }, PING, {}, { priority: 'control', timeoutMs });
    const { instance } = reply as { readonly instance?: unknown };
    return typeof instance === 'string' ? instance : '';
  } catch (thrown) {
    const { arrived } = REASONS[RpcError.from(thrown).reason];
    return arrived === 'atNode' || arrived === 'atHandler' ? '' : undefined;
  }
}

const CHANGE = methodRef(DirectorService, 'changeMembers');
/** The number of lease periods within which every worker receives new gossip keys. */
const KEY_STEP_LEASES = 2;
/** The number of election timeouts without a leader after which clients are sent to another director. */
const GRACE_ELECTIONS = 3;
const INHERIT_RETRY_MS = 100;
const PING = methodRef(NodeService, 'ping');
/** Number of times that the backoff between attempts to find the leader grows. */
const BACKOFF_STEPS = 6;
/** After this many attempts the directors have probably moved, or there is no quorum. */
const SEARCH_AFTER = 3;
/** A director with this header on its links honours the renewals that an earlier leader has confirmed but not logged. */
const INHERITS_LEASES = 'flotilla-inherits-leases';
