import { type IssuerExpiry, type NodeRole, RpcError } from '../base/index.js';
import type { JobObstacles } from '../jobs/protocol/index.js';
import type { LongPacketsStatus, NodeTransport } from '../node/index.js';
import type { WorkerState } from '../registry/index.js';
import { defineService, unary } from '../rpc/index.js';

/** Cluster status and membership, which directors serve to every node; see `flotilla status` and `flotilla members`. */
export const ClusterService = defineService('flotilla.cluster', {
  status: unary<Record<string, never>, ClusterStatus>({ idempotent: true }),
  members: unary<Record<string, never>, { readonly members: readonly ClusterMember[] }>({ idempotent: true }),
});

export interface ClusterStatus {
  /** The director that answered. */
  readonly id: string;
  /** The director's Flotilla version, with the build commit if known: `1.2.3+1a2b3c4`. */
  readonly version: string;
  /** The feature level of the cluster; missing before it has a director with level 2, and while the director starts. */
  readonly featureLevel?: number | undefined;
  readonly address: string;
  readonly uptimeMs: number;
  /** The director's wall clock and the expiry of its certificate, in milliseconds since the epoch. */
  readonly wallMs: number;
  readonly certificateNotAfterMs?: number | undefined;
  /** The CA in the director's chain that expires first; missing without a chain, as on a simulated network. */
  readonly issuerExpiry?: IssuerExpiry | undefined;
  readonly leaseMs: number;
  /** `true` if this director was started with the option `etcd`. */
  readonly servesEtcd?: boolean | undefined;
  readonly workers: { readonly active: number; readonly draining: number };
  readonly registry: { readonly epoch: string; readonly revision: number; readonly watchers: number };
  /** The cluster id; missing while the director bootstraps or joins the cluster. */
  readonly clusterId?: string | undefined;
  /** The Raft groups that this director takes part in, as it sees them. */
  readonly groups: readonly GroupStatus[];
  /** User-defined groups that do not run on this director. */
  readonly waitingGroups?: readonly WaitingGroup[] | undefined;
  /** The disk with the data directory; missing when the data is in memory. */
  readonly disk?: { readonly freeBytes: number; readonly sizeBytes: number } | undefined;
  /** The metadata on this director; missing while it bootstraps or joins the cluster. */
  readonly metadata?: MetadataStatus | undefined;
  /** The state of scheduled backups; missing before the first one. */
  readonly backups?: BackupStatus | undefined;
  /**
   * `on` if this director uses UDP GSO and GRO, which save much CPU time between machines; otherwise the reason why
   * not.
   */
  readonly segmentation?: string | undefined;
  /** The QUIC engine of this director, and its use of TLS over TCP; missing if its endpoint does not report them. */
  readonly transport?: NodeTransport | undefined;
  /** Whether this director uses long packets, which speed up transfers. Missing without QUIC. */
  readonly longPackets?: LongPacketsStatus | undefined;
  /** Methods that clients call but no worker serves, as reported to this director in the last minute. */
  readonly missing?: readonly { readonly method: string; readonly calls: number }[] | undefined;
  /** The methods that have slots or waiting calls, for the whole cluster. Missing when there are none. */
  readonly queues?: readonly QueueStatus[] | undefined;
  /** The same for each worker tag that the filter of a waiting or running call requires. */
  readonly tagQueues?: readonly QueueStatus[] | undefined;
  /** Whether this director leads and has loaded the jobs. Missing until the cluster has had a job. */
  readonly servesJobs?: boolean | undefined;
  /** Jobs without a worker, and tight shares of the job quota. Only the leader has it, and only if there are any. */
  readonly jobObstacles?: JobObstacles | undefined;
  /** The latest events, newest first. A caller without the permission `administer` gets no ejections. */
  readonly events?: readonly ClusterEvent[] | undefined;
  /** Workers that this director removed because their certificates expired. */
  readonly expiredWorkers?: readonly string[] | undefined;
  /**
   * Workers that exited or hung without deregistering in the last 10 minutes, and have not returned.
   * `rejection` says why this director no longer accepts a worker's certificate.
   */
  readonly lostWorkers?:
    | readonly { readonly id: string; readonly address: string; readonly agoMs: number; readonly rejection?: string }[]
    | undefined;
  /** In-flight calls on this director. */
  readonly inFlight: number;
  /** Counters of the director's RPC server and endpoint, by name. */
  readonly counters: Readonly<Record<string, number>>;
}

export interface ClusterEvent {
  /** Unique among the events of one answer. */
  readonly id: string;
  /** In milliseconds since the epoch. */
  readonly atMs: number;
  /** Such as `joined`, `failed`, `restarted` or `outage`. */
  readonly type: string;
  /** A sentence without its full stop. */
  readonly text: string;
  /** Set for the type `restarted`. */
  readonly restart?: WorkerRestart | undefined;
}

/** A worker's process has taken the place of one that did not drain. Times are in milliseconds since the epoch. */
export interface WorkerRestart {
  readonly worker: string;
  /** The id of the process before it. */
  readonly previous: string;
  /** The number of restarts in this series, and the time of the first. */
  readonly count: number;
  readonly sinceMs: number;
  /** The series ends if the worker stays up until then. */
  readonly untilMs: number;
}

/** The queue of a method, summed over all clients. The figures of clients are up to 2 s old. */
export interface QueueStatus {
  readonly method: string;
  /** In `tagQueues`: the tag, as `name=value`. */
  readonly tag?: string;
  /** The number of calls waiting for a slot or a worker, and how long the oldest has waited. */
  readonly waiting: number;
  readonly oldestWaitMs: number;
  /** Slots that are running client calls. */
  readonly busySlots: number;
  /** The sum of the method's `concurrency` over all active workers. While it has jobs, the slots that those can use. */
  readonly slots: number;
  /** In `queues`: set if a worker has no limit for the method, and so adds nothing to `slots`. Its uploads still count as busy. */
  readonly isUnlimited?: boolean;
}

export interface MetadataStatus {
  readonly keys: number;
  /** Size of all keys and values, including their history. */
  readonly bytes: number;
  /** Their memory usage. */
  readonly memoryBytes: number;
  /** The fraction of the quota in use. At 1 or more the director rejects writes while it is the leader. */
  readonly fullness: number;
}

/** The results of the latest scheduled backups. */
export interface BackupStatus {
  readonly intervalMs: number;
  /** The last backup that was made and verified. Times are in milliseconds since the epoch. */
  readonly last?: { readonly director: string; readonly atMs: number; readonly sizeBytes: number };
  /** The last attempt, if it has failed. */
  readonly failure?: { readonly director: string; readonly atMs: number; readonly message: string };
}

/** One Raft group, as one director sees it. */
export interface GroupStatus {
  /** 0 is the metadata group. */
  readonly id: number;
  readonly name: string;
  /** The role of this director in the group. */
  readonly role: string;
  readonly term: number;
  /** The leader's node id; missing while no leader is known. */
  readonly leader?: string | undefined;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Number of entries in this director's log that are not on its disk yet. */
  readonly durableLag: number;
  /** The index of the newest snapshot; 0 for none. */
  readonly snapshotIndex: number;
  readonly isDiskFull: boolean;
  readonly members: readonly GroupMember[];
  /** Counters of this director's member of the group, by name. */
  readonly counters: Readonly<Record<string, number>>;
}

/**
 * A user-defined group that does not run on a director: the group was added to an existing cluster, the director was
 * started without it, or the director was removed from it.
 */
export interface WaitingGroup {
  readonly id: number;
  readonly name: string;
  /** The group runs on other directors. */
  readonly hasBegun: boolean;
  /** The voting directors that must be restarted with the group before it can start. */
  readonly missing: readonly string[];
  /** What keeps this director out of the group, if waiting alone does not help. */
  readonly problem?: string | undefined;
}

export interface GroupMember {
  /** The index of the log entry that added the member. */
  readonly id: number;
  readonly node: string;
  /** `joining` and `leaving` occur only during a change of voters. */
  readonly role: 'voter' | 'learner' | 'joining' | 'leaving';
  readonly address?: string | undefined;
  /** The highest log index replicated to the member. Only the leader reports this and the next two fields. */
  readonly match?: number | undefined;
  readonly isCaughtUp?: boolean | undefined;
  readonly silentMs?: number | undefined;
}

export interface ClusterMember {
  readonly id: string;
  readonly role: NodeRole;
  /** The version of Flotilla that the node runs; missing if its record does not have it. */
  readonly version?: string | undefined;
  readonly address: string;
  readonly state: WorkerState;
  /** Why a worker takes no new work for now; missing while it is ready. */
  readonly unready?: string | undefined;
  readonly tags: Readonly<Record<string, string>>;
  /** Names of the methods that a worker serves. Empty, like `tags`, for workers beyond 3 MiB of both in one list. */
  readonly methods: readonly string[];
  /** The node's state according to gossip; missing while gossip does not know the node. */
  readonly liveness?: 'alive' | 'suspected' | 'failed' | undefined;
  /** The failure detector's confidence that the node is alive, from 0 to 1; missing where no failure detector runs. */
  readonly health?: number | undefined;
}

/** The events for a reader without the permission `administer`. Ejections name other clients and their troubles. */
export function publicEvents<Event extends ClusterEvent>(events: readonly Event[]): Event[] {
  return events.filter(({ type }) => type !== 'ejected');
}

/** A status for any reader: it has only the public events, and no filters of jobs, which may name tenants. */
export function publicStatus(status: ClusterStatus): ClusterStatus {
  const { events, jobObstacles } = status;
  const unserved = jobObstacles?.unserved.map((jobs) => ({ ...jobs, filter: '' })) ?? [];
  return {
    ...status,
    ...(events && { events: publicEvents(events) }),
    ...(jobObstacles && { jobObstacles: { ...jobObstacles, unserved } }),
  };
}

/** The error for a director that belongs to a cluster other than `expected`. One that is starting belongs to none. */
export function clusterMismatch({ id, clusterId }: ClusterStatus, expected: string | undefined): RpcError | undefined {
  if (clusterId === undefined || expected === undefined || clusterId === expected) return undefined;
  return RpcError.of('CLUSTER_MISMATCH', `director ${id} belongs to cluster ${clusterId}, not to ${expected}`);
}
