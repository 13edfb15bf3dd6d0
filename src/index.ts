/**
 * The root export of `flotilla-rpc`: what an application needs. Everything else is exported under a subpath, by a file of
 * `src/entries`, by `src/testing` or by `src/tracing`.
 */
// biome-ignore-all assist/source/organizeImports: the sections are the order

// Services: what workers serve and clients call.
export {
  type BatchContext,
  type BatchSettings,
  batched,
  bidiStream,
  type CallContext,
  type CallPeer,
  type ClientMethod,
  clientStream,
  reopenable,
  unchecked,
  untilDraining,
  withRequest,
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

// Errors that a method declares.
export { declaredError, type ErrorOf, isDeclaredError, type MethodErrors, withErrors } from './rpc/index.js';

// The roles, and a whole cluster in one process.
export { Cluster, type LocalClusterOptions } from './local-cluster.js';
export { Director, type DirectorOptions, type Peers, type UserGroup } from './director/index.js';
export {
  type AttachedImplementation,
  inProcesses,
  inThreads,
  onRunnerExit,
  type ProcessOptions,
  type Readiness,
  type ReadinessOptions,
  lifecycle,
  type LifecycleContext,
  type LifecycleHooks,
  readiness,
  type ThreadOptions,
  Worker,
  type WorkerCounters,
  type WorkerOptions,
} from './worker/index.js';
export {
  ClusterClient,
  type ClusterClientOptions,
  type ClientStats,
  type ContextClient,
  type Outcome,
  type Scatter,
  type ServiceScatter,
  type WorkerResult,
  type WorkerStats,
} from './client/index.js';
export type { EtcdTlsOptions } from './etcd/index.js';
export { type HttpOption, VERSION } from './node/index.js';
// Prometheus metrics of nodes and clients.
export { formatMetrics, type MeasuredNode, type Metric, type Sample as MetricSample } from './observability/index.js';

// Workers as clients see them.
export type { WorkerMethod, WorkerRecord, WorkerState } from './registry/index.js';

// Gossip membership: `director.membership()`, `worker.membership()`.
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
  type MetadataMirror,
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
  type FailedAttempt,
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

// Selecting workers.
export type { DrainOptions, Filter, Tags } from './client/index.js';
export type { StrategyName } from './config/index.js';

// Options.
export type { Duration, Size } from './base/index.js';
export type { Options, PresetName } from './config/index.js';

// Certificates.
export { ensureNodeCertificate, type NodeCertificateFiles, type NodeCertificateOptions } from './certs/index.js';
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

// Custom Raft groups: the state machine interface, and the handle for using a group.
export type {
  CommandSettle,
  GroupId,
  LeadershipView,
  LogIndex,
  ProposeOptions,
  ReplicatedGroup,
  StateMachine,
} from './raft/index.js';

// Types used by options and results.
export { type Clock, type Logger, type Random, silentLogger, type Timer } from './base/index.js';
export type { TrafficClass } from './transport/index.js';
export type { WorkerRegistration } from './registry/index.js';
