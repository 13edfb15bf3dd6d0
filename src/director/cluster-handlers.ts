import { ADMINISTER } from '../access/index.js';
import {
  type ClusterMember,
  ClusterService,
  type ClusterStatus,
  type GroupMember,
  type GroupStatus,
  publicEvents,
} from '../admin/index.js';
import { formatAddress, type NodeId, roundRobin, type SocketAddress } from '../base/index.js';
import { datagramStatus, type NodeRuntime } from '../node/index.js';
import type { RaftMember, RaftStatus } from '../raft/index.js';
import type { WorkerRecord } from '../registry/index.js';
import { type CallPeer, type Implementation, implement, type RpcServer } from '../rpc/index.js';
import { whyRejected } from '../transport/index.js';
import type { ClusterRuntime } from './cluster-runtime.js';
import type { NamedGroup } from './groups/director-groups.js';
import type { DirectorStorage } from './storage.js';

export interface ClusterHandlersDependencies {
  readonly runtime: NodeRuntime;
  readonly address: SocketAddress;
  readonly version: string;
  readonly leaseMs: number;
  readonly etcd?: object | undefined;
  readonly storage: Pick<DirectorStorage, 'diskSpace'>;
  readonly startedAtMs: number;
  readonly watchers: { readonly count: number };
  readonly server: () => RpcServer;
  /** The cluster, or `undefined` while the director bootstraps or joins it. */
  readonly cluster: () => ClusterRuntime | undefined;
}

/** Serves `flotilla.cluster`. */
export function implementCluster(deps: ClusterHandlersDependencies): Implementation {
  return implement(ClusterService, {
    status: (_request, { peer }) => {
      const status = statusOf(deps, peer);
      return peer.may(ADMINISTER) ? status : { ...status, events: publicEvents(status.events ?? []) };
    },
    members: () => ({ members: membersOf(deps, DETAILS_BYTES_MAX) }),
  });
}

export function statusOf(deps: ClusterHandlersDependencies, peer?: CallPeer): ClusterStatus {
  const { runtime, address, version, leaseMs, startedAtMs, watchers } = deps;
  const { identity, clock, endpoint } = runtime;
  const nowMs = clock.nowMs();
  const cluster = deps.cluster();
  const disk = deps.storage.diskSpace?.();
  const workers = cluster?.registry.snapshot().workers ?? [];
  const draining = workers.filter((worker) => worker.state === 'draining').length;
  const waitingGroups = cluster?.joiningGroups.waiting() ?? [];
  const backups = cluster?.backups.status;
  const transport = endpoint.transportStatus?.();
  const queues = cluster?.reports.queues.ofCluster(workers) ?? [];
  const tagQueues = cluster?.reports.tagQueues.ofTags(workers) ?? [];
  return {
    id: identity.id,
    version,
    address: formatAddress(address),
    uptimeMs: nowMs - startedAtMs,
    wallMs: clock.wallMs(),
    certificateNotAfterMs: endpoint.identity?.notAfterMs,
    ...(endpoint.issuerExpiry === undefined ? {} : { issuerExpiry: endpoint.issuerExpiry }),
    leaseMs,
    ...(deps.etcd === undefined ? {} : { servesEtcd: true }),
    workers: { active: workers.length - draining, draining },
    registry: {
      epoch: cluster?.registry.epoch ?? '',
      revision: cluster?.registry.revision ?? 0,
      watchers: watchers.count,
    },
    ...(cluster === undefined ? {} : { clusterId: cluster.clusterId, featureLevel: cluster.metadata.machine.level }),
    groups: cluster === undefined ? [] : [...cluster.groups.all].map((entry) => groupStatus(cluster, entry, nowMs)),
    ...(waitingGroups.length === 0 ? {} : { waitingGroups }),
    ...failuresObservedBy(cluster, runtime),
    ...cluster?.jobs.status(peer),
    ...(queues.length === 0 ? {} : { queues }),
    ...(tagQueues.length === 0 ? {} : { tagQueues }),
    ...(disk === undefined ? {} : { disk }),
    ...metadataOf(cluster),
    ...(backups === undefined ? {} : { backups }),
    inFlight: deps.server().inFlight,
    ...(transport === undefined ? {} : { transport }),
    ...datagramStatus(runtime),
    counters: { ...deps.server().counters, ...endpoint.counters, ...cluster?.network.counters },
  };
}

/** Failures of clients and workers observed by this director. */
function failuresObservedBy(
  cluster: ClusterRuntime | undefined,
  { endpoint: { trust }, clock }: ClusterHandlersDependencies['runtime'],
): Pick<ClusterStatus, 'missing' | 'events' | 'expiredWorkers' | 'lostWorkers'> {
  if (cluster === undefined) return {};
  const { reports, certificates, registry, gossip } = cluster;
  const { workers } = registry.snapshot();
  let served: ReadonlySet<string> | undefined;
  const missing = reports.missing((method) => {
    served ??= new Set(workers.flatMap(({ methods }) => methods.map(({ name }) => name)));
    return served.has(method);
  });
  const expiredWorkers = certificates.expired(workers, trust.denied);
  // After a snapshot install, the registry does not show which workers left gracefully.
  const lost = cluster.lostWorkers.list().filter(({ id }) => gossip.node?.member(id)?.state !== 'left');
  const lostWorkers = lost.map((worker) => {
    const peer = certificates.recent(worker.id);
    const rejection = peer && whyRejected(peer, trust, clock.wallMs());
    return rejection === undefined ? worker : { ...worker, rejection };
  });
  return {
    ...(missing.length === 0 ? {} : { missing }),
    events: cluster.events.latest(),
    ...(expiredWorkers.length === 0 ? {} : { expiredWorkers }),
    ...(lostWorkers.length === 0 ? {} : { lostWorkers }),
  };
}

function metadataOf(cluster: ClusterRuntime | undefined): Pick<ClusterStatus, 'metadata'> {
  if (cluster === undefined) return {};
  const { keyCount: keys, bytes, memory, fullness } = cluster.metadata.machine;
  return { metadata: { keys, bytes, memoryBytes: memory.bytes, fullness } };
}

function groupStatus(cluster: ClusterRuntime, [id, { name, group }]: [number, NamedGroup], nowMs: number): GroupStatus {
  const status = group.status();
  const { leader } = group.leadership;
  return {
    id,
    name,
    role: status.config.learners.includes(status.id) ? 'learner' : status.role,
    term: status.term,
    ...(leader === undefined ? {} : { leader }),
    commitIndex: status.commit,
    appliedIndex: status.appliedIndex,
    lastIndex: status.lastIndex,
    durableLag: status.durableLag,
    snapshotIndex: status.snapshotIndex,
    isDiskFull: status.isDiskFull,
    members: status.config.members.map((member) => {
      const peer = status.peers.find((each) => each.id === member.id);
      const address = cluster.addressText(member.node);
      const known = { id: member.id, node: member.node, role: roleOf(status, member) } as const;
      const found: GroupMember = address === undefined ? known : Object.assign(known, { address });
      if (peer === undefined) return found;
      const silentMs = Math.max(0, Math.round(nowMs - peer.activeMs));
      return Object.assign(found, { match: peer.match, isCaughtUp: peer.isCaughtUp, silentMs });
    }),
    counters: { ...group.counters },
  };
}

/**
 * A change is reported as complete only when it is committed. Operators stop a director when the status allows it, and if that
 * is the leader with the only copy of the change, the others still need a majority of the old voters.
 */
export function roleOf(
  {
    role,
    config,
    previousConfig,
    configIndex,
    commit,
  }: Pick<RaftStatus, 'role' | 'config' | 'previousConfig' | 'configIndex' | 'commit'>,
  { id }: Pick<RaftMember, 'id'>,
): GroupMember['role'] {
  const configs = role === 'leader' && configIndex > commit ? [config, previousConfig] : [config];
  const electorates = configs.flatMap(({ voters, outgoing }) => [voters, outgoing]).filter((ids) => ids.length > 0);
  if (config.voters.includes(id)) return electorates.every((ids) => ids.includes(id)) ? 'voter' : 'joining';
  return electorates.some((ids) => ids.includes(id)) ? 'leaving' : 'learner';
}

/** All nodes that this director knows. @param detailsBytesMax see {@link withinBytes} */
export function membersOf(
  { runtime, address, version, cluster }: ClusterHandlersDependencies,
  detailsBytesMax = Number.POSITIVE_INFINITY,
): ClusterMember[] {
  const { identity } = runtime;
  const member = cluster();
  const self = { id: identity.id, address: formatAddress(address), version };
  const nodes = member?.groups.metadata.status().config.members.map(({ node }) => node) ?? [];
  const others = nodes
    .filter((node) => node !== identity.id)
    .map((node: NodeId) => {
      const known = member?.directory.list().find(({ id }) => id === node);
      return { id: node, address: member?.addressText(node) ?? 'unknown', ...versionOf(known) };
    });
  const directors = [self, ...others].sort((a, b) => (a.id < b.id ? -1 : 1));
  const workers = member?.registry.snapshot().workers ?? [];
  return [
    ...directors.map((director) => ({
      ...director,
      role: 'director' as const,
      state: 'active' as const,
      tags: {},
      methods: [],
      ...gossipOf(member, director.id),
    })),
    ...withinBytes(workers, detailsBytesMax)
      .map((worker) => Object.assign(memberOf(worker), gossipOf(member, worker.id)))
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
  ];
}

/**
 * Omits the methods and tags of the workers that exceed a total size, taking certificates round-robin. The records of one
 * certificate can be larger than a message, and no member could be listed then.
 */
function withinBytes(workers: readonly WorkerRecord[], bytesMax: number): readonly WorkerRecord[] {
  if (bytesMax === Number.POSITIVE_INFINITY) return workers;
  let bytes = 0;
  return Array.from(
    roundRobin(workers, ({ id, certificate = id }) => certificate),
    (worker) => {
      let total = bytes;
      for (const { name } of worker.methods) total += sizeOfText(name);
      for (const [name, value] of Object.entries(worker.tags)) total += sizeOfText(name) + sizeOfText(value);
      if (total > bytesMax) return { ...worker, methods: [], tags: {} };
      bytes = total;
      return worker;
    },
  );
}

function sizeOfText(text: string): number {
  return Buffer.byteLength(text) + TEXT_OVERHEAD_BYTES;
}

function gossipOf(cluster: ClusterRuntime | undefined, id: NodeId): Pick<ClusterMember, 'liveness' | 'health'> {
  const found = cluster?.gossip.node?.healthOf(id);
  if (found === undefined || found.state === 'left') return {};
  const liveness = ({ alive: 'alive', suspect: 'suspected', dead: 'failed' } as const)[found.state];
  return { liveness, health: found.health };
}

function memberOf(worker: WorkerRecord): ClusterMember {
  const { id, address, state, unready, tags, methods } = worker;
  const names = methods.map((method) => method.name);
  const condition = unready === undefined ? { state } : { state, unready };
  return {
    id,
    role: 'worker',
    ...versionOf(worker),
    address: formatAddress(address),
    ...condition,
    tags,
    methods: names,
  };
}

function versionOf(node: { readonly version?: string | undefined } | undefined): Pick<ClusterMember, 'version'> {
  return node?.version === undefined ? {} : { version: node.version };
}

/** Leaves a quarter of a default message for the other fields. */
const DETAILS_BYTES_MAX = 3 * 1024 * 1024;
/** This much per text also keeps a reply below `messageElementsMax`. */
const TEXT_OVERHEAD_BYTES = 10;
