/**
 * The public API of `flotilla-rpc`, in sections: what users of a cluster need comes first.
 */
// biome-ignore-all assist/source/organizeImports: the sections are the order

// Services: what workers serve and clients call.
export {
  bidiStream,
  type CallContext,
  type CallPeer,
  type ClientMethod,
  clientStream,
  defineService,
  type Handler,
  type Handlers,
  type Headers,
  type Implementation,
  type InputOf,
  implement,
  type MethodDefinition,
  type MethodKind,
  type MethodOptions,
  type Methods,
  type OutputOf,
  type Service,
  type ServiceClient,
  serverStream,
  unary,
} from './rpc/index.js';

// The roles, and a whole cluster in one process.
export { Cluster, type LocalClusterOptions } from './local-cluster.js';
export {
  type BackupHeader,
  Director,
  type DirectorOptions,
  type Peers,
  type RecoveredGroup,
  type RecoveryOptions,
  type RecoveryReport,
  recoverCluster,
  restoreBackup,
  type UserGroup,
  verifyBackup,
} from './director/index.js';
export { Worker, type WorkerCounters, type WorkerOptions } from './worker/index.js';
// Rights: who may do what, for `client.admin` and `context.peer.may`.
export { type AccessRule, AccessRules, type DeniedCertificate, type KeyLimitUse, OPERATOR } from './access/index.js';
export {
  type AdminOptions,
  type BackupStatus,
  type MetadataStatus,
  type ClusterAdmin,
  type ClusterMember,
  type ClusterStatus,
  type DirectorAnswer,
  DirectorClient,
  type GroupMember,
  type GroupStatus,
  type MembershipChange,
  type NodeAnswer,
  type WaitingGroup,
} from './admin/index.js';
export {
  ClusterClient,
  type ClusterClientOptions,
  type ClientStats,
  connectDirectors,
  type ContextClient,
  type WorkerResult,
  type WorkerStats,
} from './client/index.js';
export { type AuditEntry, type HttpOption, type LongPacketsStatus, type NodeStats, VERSION } from './node/index.js';
// Metrics of nodes and clients for Prometheus.
export { formatMetrics, type MeasuredNode, type Metric, type Sample as MetricSample } from './observability/index.js';

// The registry of workers, usable alone.
export { connectWorkerRegistry, type DirectoryOptions, type SelectOptions, WorkerRegistry } from './client/index.js';
export type { WorkerChange, WorkerMethod, WorkerRecord, WorkerState } from './registry/index.js';

// Who belongs to the cluster, by gossip: `director.membership()`, `worker.membership()`.
export type {
  ClusterMember as GossipMember,
  ClusterMemberEvent as GossipMemberEvent,
  EventOptions as MembershipEventOptions,
  GossipNode,
  MembershipEvent,
  MembershipEventType,
} from './gossip/index.js';

// The cluster's metadata: `client.metadata`, `director.metadata`.
export {
  type CampaignOptions,
  type DeleteOptions,
  type DeleteResult,
  type KeySelector,
  type LockOptions,
  Metadata,
  type MetadataCallOptions,
  MetadataElection,
  MetadataEntry,
  type MetadataEvent,
  type MetadataEventBatch,
  MetadataLeadership,
  MetadataLease,
  MetadataLock,
  type MetadataValue,
  MetadataWatch,
  type PutOptions,
  type PutResult,
  type RangeKeysOptions,
  type RangeResult,
  type ReadOptions,
  type Transaction,
  type TransactionResult,
  type TxnCondition,
  type TxnOperation,
  type TxnOperationResult,
  type WatchKeysOptions,
  type WriteOptions,
} from './metadata/index.js';
export type { Consistency } from './raft/index.js';

// Calls: options, interceptors, errors.
export type {
  Caller,
  CallOptions,
  ClientInterceptor,
  ClientInvoke,
  ClientRequest,
  ClusterCallOptions,
  MethodRef,
  ServerInterceptor,
  UntypedHandler,
} from './rpc/index.js';
export {
  FlotillaError,
  type Reason,
  REASONS,
  RPC_CODES,
  type RpcCode,
  RpcError,
  type RpcErrorOptions,
  type RpcReason,
  type SetupReason,
} from './base/index.js';

// Balancing: filters, what a strategy of your own implements, and the names of the others.
export {
  type Candidate,
  eligible,
  type Filter,
  type PickContext,
  parseFilter,
  type Strategy,
  type Tags,
  type Usability,
} from './client/index.js';
export { STRATEGY_NAMES, type StrategyName } from './config/index.js';

// Options, profiles and their documentation.
export {
  type ConfigFile,
  type Duration,
  loadConfigFile,
  mergeOptions,
  OPTION_DOCS,
  type OptionDoc,
  type Options,
  parseConfig,
  PRESET_NAMES,
  PRESET_TEXTS,
  PRESETS,
  type PresetName,
  type Size,
} from './config/index.js';

// Certificates.
export {
  addToDenyList,
  removeFromDenyList,
  workerCertificateId,
  type CertificateInfo,
  DevelopmentCa,
  ensureNodeCertificate,
  formatInitializedFile,
  type InitCertificatesOptions,
  type InitializedFile,
  initCertificates,
  type NodeCertificateFiles,
  type NodeCertificateOptions,
  readCertificate,
  readDenyList,
} from './certs/index.js';
export type { TlsFiles, TlsOptions, TlsPem } from './transport/index.js';

// Nodes and addresses.
export {
  formatAddress,
  type NodeId,
  type NodeRole,
  nodeId,
  type PeerIdentity,
  parseAddress,
  type SocketAddress,
} from './base/index.js';

// Write-ahead logs and snapshots on disk: what `flotilla wal` shows and repairs.
export {
  type DataDirUser,
  type EntryRange,
  type GroupInspection,
  type GroupRepair,
  inspectLog,
  type LogInspection,
  type LogProblem,
  type RepairOptions,
  type RepairReport,
  repairLog,
  type SegmentInspection,
  type SnapshotInspection,
} from './storage/disk/index.js';

// For those who build on the parts: channels and servers without a cluster, and the seams.
export {
  ClassLatency,
  type ClassLatencySummary,
  type ChannelCounters,
  type ChannelState,
  type ServerCounters,
  type ServerLimits,
} from './rpc/index.js';
export { LatencyHistogram, type LatencySummary } from './base/index.js';
export {
  type ChannelOptions,
  ClassScheduler,
  createQuicEndpoint,
  type QuicEndpointOptions,
  RpcChannel,
  RpcServer,
  type ServerOptions,
  type TransportOptions,
} from './node/index.js';
export { createFileSessionStore, createMemorySessionStore, type SchedulerOptions } from './transport/index.js';
export { letHeapGrow, startWatchdog, systemClock, systemRandom, type WatchdogOptions } from './system/index.js';
export { type LogLevel, type StandardLoggerOptions, standardLogger } from './system/index.js';
// Groups of your own: what a replicated state machine implements, and what its users hold.
export type {
  CommandSettle,
  GroupId,
  LeadershipView,
  LogIndex,
  ProposeOptions,
  ReplicatedGroup,
  StateMachine,
} from './raft/index.js';

export { type Clock, type Logger, type Random, silentLogger, type Timer } from './base/index.js';
export type { Connection, Endpoint, SessionStore, TrafficClass } from './transport/index.js';
export type { WorkerRegistration } from './registry/index.js';
