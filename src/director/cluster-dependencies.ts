import type { AccessControl } from '../access/index.js';
import type { FlotillaError, NodeId, SocketAddress } from '../base/index.js';
import type {
  BackoffSettings,
  BackupSettings,
  CompressionSettings,
  GossipSettings,
  RaftSettings,
} from '../config/index.js';
import { type Checksum, COMMAND_LEVEL, type KvMachine } from '../metadata/index.js';
import type { NodeRuntime } from '../node/index.js';
import type { ChunkDeflate, GroupId } from '../raft/index.js';
import type { ChannelPool } from '../rpc/index.js';
import type { ClusterRecord, NodeMemory } from './node-record.js';
import type { DirectorStorage, UserGroup } from './storage.js';

export interface ClusterRuntimeDependencies {
  readonly runtime: NodeRuntime;
  readonly node: NodeId;
  /** The address at which other nodes reach this director. */
  readonly address: SocketAddress;
  readonly version: string;
  /** The newest commands that this director knows. Default: those of its version. The simulation of an upgrade needs earlier ones. */
  readonly commandLevel?: number | undefined;
  readonly cluster: ClusterRecord;
  /** True when this start founded the cluster. */
  readonly isNew: boolean;
  readonly memory: NodeMemory;
  /** The founders of the cluster with their addresses, as this start names them. */
  readonly peers: ReadonlyMap<NodeId, SocketAddress> | undefined;
  /** Addresses of directors of the cluster, as this start names them. */
  readonly join: readonly SocketAddress[];
  readonly storage: DirectorStorage;
  /** Calls to other nodes. The owner of the pool closes it after this object. */
  readonly channels: ChannelPool;
  readonly raft: RaftSettings;
  /** Compresses snapshots on their way. Default: in other threads. A simulation needs it done at once. */
  readonly deflate?: ChunkDeflate | undefined;
  readonly gossip: GossipSettings;
  readonly compression: CompressionSettings;
  readonly reconnect: BackoffSettings;
  /** The schedule of backups. */
  readonly backups: BackupSettings;
  /** `undefined` when the data is in memory. */
  readonly dataDir: string | undefined;
  readonly checksum: Checksum;
  readonly machine: KvMachine;
  /** What the director's connections may do. It gets its rules from the metadata. */
  readonly access: AccessControl;
  /** Ids of the clients that administer the cluster unless a rule says otherwise. `undefined` for `operator`. */
  readonly operators: readonly string[] | undefined;
  readonly userGroups: readonly UserGroup[];
  readonly leaseMs: number;
  /** How often a watch sends a heartbeat when nothing changes. */
  readonly heartbeatMs: number;
  readonly ticketRotationMs: number;
  readonly watchers: { count: number };
  /** Aborted when the director stops serving. */
  readonly ending: AbortSignal;
  /** Called when this director can acknowledge nothing more, or was removed from the cluster. */
  readonly onFailed: (error: FlotillaError) => void;
  readonly onRemoved: (group: GroupId) => void;
}

/** Whether this process has founded the cluster, and knows the commands of a feature level. */
export function foundsWith(
  { isNew, join, commandLevel = COMMAND_LEVEL }: ClusterRuntimeDependencies,
  level: number,
): boolean {
  return isNew && join.length === 0 && commandLevel >= level;
}
