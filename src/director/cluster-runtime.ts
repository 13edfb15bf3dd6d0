import { DirectorService } from '../admin/index.js';
import { formatAddress, type NodeId, pause, RpcError, type SocketAddress } from '../base/index.js';
import {
  COMMAND_LEVEL,
  implementMetadata,
  LocalBackend,
  Metadata,
  MetadataStore,
  RequestGuard,
} from '../metadata/index.js';
import { type GroupInbox, PeerNetwork } from '../raft/index.js';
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
} from '../registry/index.js';
import {
  ALL_RIGHTS,
  CallingPeer,
  type CallOptions,
  type ChannelPool,
  type Implementation,
  type MethodRef,
  methodRef,
} from '../rpc/index.js';
import { implementAccess } from './access/handlers.js';
import { AccessRecords } from './access/records.js';
import { Backup } from './backup/backup.js';
import { type ClusterRuntimeDependencies, foundsWith } from './cluster-dependencies.js';
import { DirectorCalls } from './director-calls.js';
import { dialUntilLed } from './founding/dial-until-led.js';
import { DirectorGossip } from './gossip.js';
import { askForGroup } from './groups/admission.js';
import { DirectorGroups, METADATA_GROUP } from './groups/director-groups.js';
import { JoiningGroups } from './groups/joining-groups.js';
import { peerNetworkOptions } from './groups/options.js';
import { GroupRecords } from './groups/records.js';
import { GroupTuning } from './groups/tuning.js';
import { groupViewer } from './groups/views.js';
import type { ClusterParts } from './handlers.js';
import { Housekeeping } from './housekeeping/housekeeping.js';
import { GossipKeys } from './keys/gossip-keys.js';
import { TicketKeys } from './keys/ticket-keys.js';
import { Admission } from './members/admission.js';
import { askForDirectors } from './members/ask-director.js';
import { DirectorAddresses } from './members/director-addresses.js';
import { DirectorSearch } from './members/director-search.js';
import { Membership } from './members/membership.js';
import { workerAnswers } from './worker-answers.js';

/**
 * The parts of a director that belongs to a cluster: its Raft groups, and everything that is based on their metadata.
 */
export class ClusterRuntime implements ClusterParts {
  readonly groups: DirectorGroups;
  readonly metadata: MetadataStore;
  /** The metadata for the user's code in this process. */
  readonly userMetadata: Metadata;
  readonly registry: RegistryStore;
  readonly directory: DirectorDirectory;
  readonly access: AccessRecords;
  readonly membership: Membership;
  readonly groupRecords: GroupRecords;
  readonly tuning: GroupTuning;
  readonly joiningGroups: JoiningGroups;
  readonly admission: Admission;
  readonly backup: Backup;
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
  readonly housekeeping: Housekeeping;
  readonly channels: ChannelPool;
  private readonly deps: ClusterRuntimeDependencies;
  readonly guard: RequestGuard;
  private readonly contact: LeaderContact;
  private readonly calls: DirectorCalls;
  private record: DirectorRecord | undefined;
  private readonly search: DirectorSearch;
  /** The directory records whose addresses have been learned, by director. */
  private readonly learnt = new Map<NodeId, DirectorRecord>();

  private constructor(
    deps: ClusterRuntimeDependencies,
    parts: Pick<ClusterRuntime, 'addresses' | 'network' | 'groups' | 'tuning'>,
  ) {
    const { runtime, machine, cluster, raft } = deps;
    const { clock, random, logger } = runtime;
    this.deps = deps;
    this.reports = new ClientReports(clock);
    this.certificates = new WorkerCertificates(clock);
    this.clusterId = cluster.id;
    this.channels = deps.channels;
    this.addresses = parts.addresses;
    this.network = parts.network;
    this.groups = parts.groups;
    const group = parts.groups.metadata;
    const metadata = new MetadataStore({
      ...{ group, machine, clock, logger },
      history: raft.history,
      readPolicy: raft.read,
      isBatching: () => this.tuning.options.batch.enabled,
    });
    this.metadata = metadata;
    this.tuning = parts.tuning;
    this.tuning.follow(metadata);
    this.registry = new RegistryStore({
      ...{ metadata, clusterId: cluster.id, clock, logger },
      answers: (worker, timeoutMs) => workerAnswers(deps.channels, worker, timeoutMs),
    });
    this.lostWorkers = new LostWorkers(this.registry, clock);
    this.directory = new DirectorDirectory({ metadata, reconnect: deps.reconnect, clock, random, logger });
    this.access = new AccessRecords({
      metadata,
      directory: this.directory,
      storage: deps.storage,
      control: deps.access,
      operators: deps.operators,
      clock,
      logger,
    });
    const allKnow = (level: number) => this.directory.allKnow(level) ?? foundsWith(deps, level);
    this.guard = new RequestGuard({ machine, random, allKnow, limits: this.access.limits });
    const backend = new LocalBackend({
      store: metadata,
      guard: this.guard,
      user: new CallingPeer(runtime.identity, ALL_RIGHTS),
      clock,
    });
    this.userMetadata = new Metadata({ backend, clock, random, logger });
    this.contact = new LeaderContact({ group, clock, graceMs: GRACE_ELECTIONS * raft.electionTimeoutMs });
    this.ticketKeys = new TicketKeys({
      ...{ node: deps.node, metadata, clock, random, logger },
      rotationMs: deps.ticketRotationMs,
      onKey: ({ key }) => {
        runtime.endpoint.setTicketKey(key);
        runtime.bulkEndpoint?.setTicketKey(key);
      },
    });
    this.gossip = new DirectorGossip({
      ...{ runtime, node: deps.node, address: deps.address, clusterId: cluster.id, liveness: this.liveness },
      channels: deps.channels,
      settings: deps.gossip,
      knowsDenied: () => deps.access.state !== undefined,
      others: () => this.otherDirectors(),
      workers: () => this.registry.snapshot().workers,
      // Members may pass on an address at which the director was before.
      onDirector: (id, address) => this.addresses.suggest(id, address),
    });
    this.gossipKeys = new GossipKeys({
      ...{ metadata, clock, random, logger },
      stepMs: KEY_STEP_LEASES * deps.leaseMs,
      onKeys: (keys) => this.gossip.useKeys(keys),
    });
    this.calls = new DirectorCalls({ channels: deps.channels, addressOf: (node) => this.addressOf(node) });
    this.search = new DirectorSearch({
      ...{ node: deps.node, addresses: this.addresses, seeds: deps.join, clock },
      ask: (place) => askForDirectors(deps.channels, place),
      onFound: (node) => this.network.connect(node),
    });
    this.groupRecords = new GroupRecords(metadata);
    this.joiningGroups = this.makeJoiningGroups(deps);
    this.groups.whyAbsent = (id) => this.joiningGroups.whyAbsent(id);
    this.membership = new Membership({
      node: deps.node,
      groups: this.groups,
      coming: () => this.joiningGroups.coming(),
      stuck: () => this.joiningGroups.stuck(),
      forward: (to, request, timeoutMs, signal) =>
        this.calls.unary(to, CHANGE, request, { priority: 'control', timeoutMs, signal, waitForReady: true }),
      clock,
      logger,
    });
    this.admission = new Admission({
      ...{ groups: this.groups, metadata, records: this.groupRecords, cluster, addresses: this.addresses },
    });
    this.backup = new Backup(metadata, cluster.id, clock);
    this.housekeeping = new Housekeeping(this, deps);
    this.liveness.followRegistry(this.registry);
    this.directory.onChange(() => {
      this.learnDirectors();
      this.calls.refresh();
      this.gossip.join();
    });
    this.contact.onLost(() => this.findLeader());
  }

  /** Opens the groups' stores and starts the groups. When one group cannot start, none of them runs. */
  static async open(deps: ClusterRuntimeDependencies): Promise<ClusterRuntime> {
    const { runtime, node, cluster, memory, raft, compression, machine } = deps;
    const { clock, random, logger } = runtime;
    const write = (addresses: Record<string, string>): void => {
      memory.write({ addresses }).catch((error: unknown) => logger.warn({ error }, 'addresses are not written down'));
    };
    const known = new DirectorAddresses(memory.record.addresses, write, deps.peers);
    // Directors may have moved since the last start, or the command line may name old addresses. Both are tried.
    for (const [peer, address] of deps.peers ?? []) if (peer !== node) known.suggest(peer, address);
    const network = new PeerNetwork({
      node,
      channels: deps.channels,
      addressOf: (peer) => known.get(peer),
      onPeerAddress: (peer, address) => known.learn(peer, address),
      selfAddress: deps.address,
      clusterId: cluster.id,
      ...{ clock, random, logger },
      options: peerNetworkOptions(raft, compression),
      deflate: deps.deflate,
    });
    const tuning = new GroupTuning(raft, logger);
    const groups = await DirectorGroups.open({
      ...{ runtime, node, network, machine },
      storage: deps.storage,
      options: tuning.options,
      userGroups: deps.userGroups,
      members: cluster.members,
      onFailed: deps.onFailed,
      onRemoved: deps.onRemoved,
    });
    const self = new ClusterRuntime(deps, { addresses: known, network, groups, tuning });
    try {
      await groups.start((group) => network.attach(self.inboxOf(group)));
    } catch (error) {
      // Groups that have started would continue to write to files that another process may use by now.
      await self.close();
      throw error;
    }
    self.learnDirectors();
    self.findLeader();
    // The other directors learn at once that this is a new process, and need not wait for a timeout.
    for (const peer of known.nodes()) network.connect(peer);
    groups.campaign(deps.isNew && cluster.members['0'] === 1);
    return self;
  }

  /** Waits for a leader, at most for `timeoutMs`, and publishes the address of this director in the background. */
  async settle(timeoutMs: number): Promise<void> {
    const { runtime, node, version, address, commandLevel = COMMAND_LEVEL } = this.deps;
    const { bulkEndpoint, logger } = runtime;
    this.joiningGroups.start();
    this.record = { id: node, address, bulkPort: bulkEndpoint?.address.port, version, commandLevel };
    void this.publish();
    try {
      await this.metadata.group.readBarrier('linearizable', { timeoutMs });
      await this.access.inherit();
    } catch (error) {
      const { leader } = this.metadata.group.leadership;
      const why = leader === undefined ? 'no leader yet: too few directors run' : 'the log is still being applied';
      logger.warn({ error: RpcError.from(error).message }, why);
    }
    this.access.use();
  }

  /** Tells the others where this director serves clients of etcd. */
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
        gossipKeys: this.gossipKeys,
        contact: this.contact,
        reports: this.reports,
        certificates: this.certificates,
        turns: this.metadata.reads,
        ...{ clock, logger, leaseMs, heartbeatMs, settledAtMs, watchers, ending },
      }),
      access: implementAccess({ records: this.access, contact: this.contact, ticketKeys, clock, ending }),
      metadata: implementMetadata({
        ...{ store: this.metadata, guard: this.guard, access: this.deps.access, clock },
        addressOf: (director) => this.addressText(director),
        directors: () => this.directory.addresses,
        ending,
        heartbeatMs,
      }),
    };
  }

  /** The address of a director as `HOST:PORT`, when it is known. */
  addressText(director: NodeId): string | undefined {
    const address = this.addressOf(director);
    return address === undefined ? undefined : formatAddress(address);
  }

  /** Hands leadership of all groups to other directors, so that writes continue without an election. */
  async handOver(timeoutMs: number): Promise<void> {
    await Promise.all([...this.groups.all.values()].map(({ group }) => group.handOver(timeoutMs)));
  }

  async close(): Promise<void> {
    this.gossip.close();
    this.gossipKeys.close();
    this.liveness.close();
    await this.userMetadata.close();
    this.ticketKeys.close();
    this.housekeeping.close();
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

  /** Publishes this director's record, which has to wait for `AccessRecords.inherit`. Never rejects. */
  private async publish(): Promise<void> {
    const { runtime, ending } = this.deps;
    while (!ending.aborted) {
      try {
        await this.access.inherit();
        if (this.record !== undefined) await this.directory.publish(this.record);
        return;
      } catch (thrown) {
        runtime.logger.debug({ error: RpcError.from(thrown).message }, 'the access rules are not known yet');
        await pause(runtime.clock, INHERIT_RETRY_MS, ending);
      }
    }
  }

  /** Adds the leader's time to commands for the metadata, also to those that other directors forward. */
  private inboxOf(group: GroupInbox): GroupInbox {
    if (group.id !== METADATA_GROUP) return group;
    return {
      id: group.id,
      snapshots: group.snapshots,
      receive: (node, from, message) => group.receive(node, from, message),
      handoverExplained: (node, note) => group.handoverExplained?.(node, note),
      unreachable: (node) => group.unreachable(node),
      proposeHere: (command, options) => group.proposeHere(this.metadata.withLeaderTime(command), options),
    };
  }

  private makeJoiningGroups(deps: ClusterRuntimeDependencies): JoiningGroups {
    const { runtime, node, memory, storage, userGroups, address, onFailed, onRemoved } = deps;
    const { clock, random, logger } = runtime;
    const self = { node, dataId: memory.record.dataId, address: formatAddress(address) };
    const admission = {
      others: () => this.otherNodes(),
      call: (to: NodeId, method: MethodRef, request: unknown, options: CallOptions) =>
        this.calls.unary(to, method, request, options),
    };
    return new JoiningGroups({
      ...{ node, memory, storage, userGroups, clock, random, logger, onFailed, onRemoved },
      groups: this.groups,
      records: this.groupRecords,
      config: () => this.groups.metadata.status().config,
      askForGroup: (id, signal) => askForGroup(admission, id, self, signal),
      viewsOf: groupViewer(admission, deps.cluster.id),
    });
  }

  private otherNodes(): NodeId[] {
    return this.addresses.nodes().filter((other) => other !== this.deps.node);
  }

  private otherDirectors(): SocketAddress[] {
    return this.otherNodes().flatMap((other) => {
      const address = this.addresses.get(other);
      return address === undefined ? [] : [address];
    });
  }

  /**
   * Learns addresses only from records that have changed. An unchanged record may be out of date, because a director
   * that has moved cannot change its record until it reaches the leader.
   */
  private learnDirectors(): void {
    for (const record of this.directory.list()) {
      if (this.learnt.get(record.id) === record) continue;
      this.learnt.set(record.id, record);
      this.addresses.learn(record.id, record.address);
    }
  }

  /** Contacts the other directors in the background. It ends at once when this director is the only one and leads. */
  private findLeader(): void {
    const { runtime, reconnect, ending } = this.deps;
    const { clock, random } = runtime;
    void dialUntilLed({
      group: this.groups.metadata,
      others: () => this.otherNodes(),
      connect: (to) => this.network.connect(to),
      search: () => void this.search.run(),
      ...{ reconnect, clock, random },
      signal: ending,
    });
  }

  private addressOf(node: NodeId): SocketAddress | undefined {
    return this.addresses.get(node) ?? this.directory.addressOf(node);
  }
}

const CHANGE = methodRef(DirectorService, 'changeMembers');
/** The number of lease periods within which every worker receives new gossip keys. */
const KEY_STEP_LEASES = 2;
/** The number of election timeouts without a leader after which clients are sent to another director. */
const GRACE_ELECTIONS = 3;
const INHERIT_RETRY_MS = 100;
