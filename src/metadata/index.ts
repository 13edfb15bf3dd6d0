export type {
  DeleteOptions,
  DeleteResult,
  MetadataCallOptions,
  PutOptions,
  PutResult,
  RangeKeysOptions,
  RangeResult,
  ReadOptions,
  WriteOptions,
} from './client/api.js';
export { MetadataEntry, type MetadataValue } from './client/entry.js';
export type { KeySelector } from './client/keys.js';
export { MetadataLease } from './client/lease.js';
export { Metadata } from './client/metadata.js';
export type { MetadataMirror } from './client/mirror.js';
export { type CampaignOptions, MetadataElection, MetadataLeadership } from './client/recipes/election.js';
export { type LockOptions, MetadataLock } from './client/recipes/lock.js';
export type { ReplyTo } from './client/requests/command-reply.js';
export { RemoteBackend } from './client/requests/remote-backend.js';
export type {
  Transaction,
  TransactionResult,
  TxnCondition,
  TxnOperation,
  TxnOperationResult,
} from './client/transaction.js';
export { txnCommandOf } from './client/transaction.js';
export { type MetadataEvent, type MetadataEventBatch, MetadataWatch, type WatchKeysOptions } from './client/watch.js';
export { LEVEL_KEY, levelPut } from './machine/cluster-level.js';
export { ClusterTime } from './machine/cluster-time.js';
export { KvMachine } from './machine/kv-machine.js';
export type { MemoryBudget } from './machine/memory-budget.js';
export { type Checksum, checkLatest } from './machine/snapshot-codec.js';
export { SPLIT_OUTDATED } from './machine/split-ranges.js';
export { StateBuilder } from './machine/state-builder.js';
export { SKIPPED_PER_STEP } from './machine/versions/visit-budget.js';
export type { KvWatch } from './machine/watch.js';
export {
  COMMAND_LEVEL,
  type Comparison,
  type DeleteOp,
  type KvCommand,
  onlyReads,
  type PutOp,
  type RangeOp,
  type ReadCommand,
  rangeOp,
  type TxnCommand,
  type TxnOp,
  type TxnStep,
} from './protocol/command.js';
export { encodeRequest } from './protocol/command-codec.js';
export { ExecutedCommand, isChange, omitsResults } from './protocol/executed-command.js';
export { jsonPut, readJson } from './protocol/json-records.js';
export { keyOfText } from './protocol/key-text.js';
export {
  ALL_KEYS,
  isLongerThanKeys,
  isSingleKey,
  JOB_KEYS,
  type KeyRange,
  type KeyValue,
  prefixRange,
  RESERVED_PREFIX,
  singleKey,
} from './protocol/key-value.js';
export type { KvReply, RangeReply, TxnOpReply, TxnReply } from './protocol/reply.js';
export { decodeReply } from './protocol/reply-codec.js';
export { demandRange, prefixPermission } from './protocol/required-permissions.js';
export type { WatchEvent } from './protocol/watch-event.js';
export { MetadataService } from './service.js';
export { implementMetadata } from './store/handlers.js';
export { KeyLimits, LIMIT_KEYS } from './store/key-limits.js';
export { OWNER_KEYS } from './store/lease-owners.js';
export { LocalBackend } from './store/local-backend.js';
export { type AdmittedRequest, MetadataStore } from './store/metadata-store.js';
export type { ReplyReader } from './store/reply-budget.js';
export { type MetadataUser, RequestGuard } from './store/request-guard.js';
export { WatchedRecords, writeRecord } from './store/watched-records.js';
