import type { NodeRole } from '../base/index.js';
import type { LongPacketsStatus, NodeActivity } from '../node/index.js';
import type { WorkerState } from '../registry/index.js';
import { defineService, unary } from '../rpc/index.js';

/** What a director tells every node about itself and the cluster; see `flotilla status` and `flotilla members`. */
export const ClusterService = defineService('flotilla.cluster', {
  status: unary<Record<string, never>, ClusterStatus>({ idempotent: true }),
  members: unary<Record<string, never>, { readonly members: readonly ClusterMember[] }>({ idempotent: true }),
});

export interface ClusterStatus {
  /** The director that answered. */
  readonly id: string;
  /** The version of Flotilla that runs there, with the commit of its build where that is known: `0.2.0+1a2b3c4`. */
  readonly version: string;
  /** The feature level of the cluster; missing before it has a director with level 2, and while the director starts. */
  readonly featureLevel?: number | undefined;
  readonly address: string;
  readonly uptimeMs: number;
  /** The clock of the director's machine and the end of its certificate, in milliseconds since the epoch. */
  readonly wallMs?: number | undefined;
  readonly certificateNotAfterMs?: number | undefined;
  readonly leaseMs: number;
  readonly workers: { readonly active: number; readonly draining: number };
  readonly registry: { readonly epoch: string; readonly revision: number; readonly watchers: number };
  /** The id of the cluster; missing while the director founds or joins it. */
  readonly clusterId?: string | undefined;
  /** The Raft groups that this director takes part in, as it sees them. */
  readonly groups: readonly GroupStatus[];
  /** The users' groups that do not run at this director. */
  readonly waitingGroups?: readonly WaitingGroup[] | undefined;
  /** The disk with the data directory; missing when the data is in memory. */
  readonly disk?: { readonly freeBytes: number; readonly sizeBytes: number } | undefined;
  /** The metadata at this director; missing while it founds or joins the cluster. */
  readonly metadata?: MetadataStatus | undefined;
  /** How scheduled backups went; missing before the first one. */
  readonly backups?: BackupStatus | undefined;
  /**
   * `on` if the kernel cuts and joins datagrams for this director, which saves much processor time between machines;
   * otherwise the reason why not.
   */
  readonly segmentation?: string | undefined;
  /** The QUIC engine of this director, and its use of TLS over TCP. Missing before 0.3.0. */
  readonly transport?: NodeActivity['transport'];
  /** Whether this director uses long packets, which make transfers faster. Earlier versions do not say. */
  readonly longPackets?: LongPacketsStatus | undefined;
  /** Methods that clients call although no worker serves them, as they told this director in the last minute. */
  readonly missing?: readonly { readonly method: string; readonly calls: number }[] | undefined;
  /** The methods that have slots or waiting calls, for the whole cluster. Missing when there are none. */
  readonly queues?: readonly QueueStatus[] | undefined;
  /** Workers to which clients of this director send no calls for a while, because several in a row have failed there. */
  readonly ejections?:
    | readonly { readonly worker: string; readonly client: string; readonly atMs: number }[]
    | undefined;
  /** Workers that this director has lost because their certificates have expired. */
  readonly expiredWorkers?: readonly string[] | undefined;
  /** Workers that ended or hang without having left, and did not come back within the last ten minutes. */
  readonly lostWorkers?:
    | readonly { readonly id: string; readonly address: string; readonly agoMs: number }[]
    | undefined;
  /** Calls in progress at this director. */
  readonly inFlight: number;
  /** Counters of the director's RPC server and endpoint, by name. */
  readonly counters: Readonly<Record<string, number>>;
}

/** The queue of a method, summed over all clients. The figures of clients are up to 2 s old. */
export interface QueueStatus {
  readonly method: string;
  /** Calls that wait for a slot or a worker, and for how long the oldest of them has waited. */
  readonly waiting: number;
  readonly oldestWaitMs: number;
  /** Slots in which calls of clients are running. */
  readonly busySlots: number;
  /** The sum of the method's `concurrency` over all active workers. */
  readonly slots: number;
}

export interface MetadataStatus {
  readonly keys: number;
  /** Size of all keys and values, including their history. */
  readonly bytes: number;
  /** What they take in memory. */
  readonly memoryBytes: number;
  /** The part of the room that is in use. From 1 on the director refuses writes while it leads. */
  readonly fullness: number;
}

/** How the last scheduled backups went. */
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
  /** The id of the leader's node; missing while no leader is known. */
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
 * A users' group that does not run at a director. Either the group was added to a cluster that exists, or the director
 * was started without it, or the director was removed from it.
 */
export interface WaitingGroup {
  readonly id: number;
  readonly name: string;
  /** The group runs at other directors. */
  readonly hasBegun: boolean;
  /** The voting directors that have to be restarted with the group before it can begin. */
  readonly missing: readonly string[];
  /** What keeps this director out of the group, if waiting alone does not help. */
  readonly problem?: string | undefined;
}

export interface GroupMember {
  /** The index of the log entry that added the member. */
  readonly id: number;
  readonly node: string;
  /** `joining` and `leaving` only occur while the voters are being changed. */
  readonly role: 'voter' | 'learner' | 'joining' | 'leaving';
  readonly address?: string | undefined;
  /**
   * Up to which index the member has the log. Only the leader knows this and the next two; elsewhere they are missing.
   */
  readonly match?: number | undefined;
  readonly isCaughtUp?: boolean | undefined;
  readonly silentMs?: number | undefined;
}

export interface ClusterMember {
  readonly id: string;
  readonly role: NodeRole;
  /** The version of Flotilla that the node runs; missing for nodes before 0.2.0. */
  readonly version?: string | undefined;
  readonly address: string;
  readonly state: WorkerState;
  readonly tags: Readonly<Record<string, string>>;
  /** Names of the methods that a worker serves. */
  readonly methods: readonly string[];
  /** What gossip says about the node; missing while gossip does not know it. */
  readonly liveness?: 'alive' | 'suspected' | 'failed' | undefined;
  /** How sure the failure detector is that the node is alive, from 0 to 1; missing where no failure detector runs. */
  readonly health?: number | undefined;
}
