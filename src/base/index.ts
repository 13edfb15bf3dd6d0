export { default as Denque } from 'denque';
export {
  canReach,
  formatAddress,
  isIp,
  isLoopback,
  isPrivateAddress,
  isWildcard,
  parseAddress,
  parseAddresses,
  type SocketAddress,
  sameAddress,
  unmapIpv4,
  unmappedAddress,
  validAddresses,
} from './address.js';
export { assert, unreachable } from './assert.js';
export type { Brand } from './brand.js';
export { brandClass } from './brand-class.js';
export { BLOCK_HEADROOM_BYTES, blocks } from './bytes/block-pool.js';
export {
  BYTE_LIST_HEAD_BYTES,
  byteListCount,
  byteListOverhead,
  decodeByteList,
  encodeByteList,
  LIST_LENGTH_BYTES,
  listItemEnd,
  partOfByteList,
  writeListItem,
} from './bytes/byte-list.js';
export { ByteReader, MalformedBytes } from './bytes/byte-reader.js';
export { ByteWriter, copyBytes, uintBytes } from './bytes/byte-writer.js';
export { CRC_FRAME_BYTES, type Crc32, combineCrc32 } from './bytes/crc32.js';
export { SendBuffer } from './bytes/send-buffer.js';
export {
  causesOf,
  describeThrown,
  errorFields,
  fieldOf,
  loggableMessage,
  messageOrCause,
  ownMessage,
} from './errors/causes.js';
export { CLOSE_CODES } from './errors/close-codes.js';
export { connectionLimitMessage, showsConnectionLimit } from './errors/connection-limit.js';
export { CONSENSUS_REASONS } from './errors/consensus-reasons.js';
export { deniedIn } from './errors/denial.js';
export { REASONS, type Reason, RPC_REASONS, type RpcReason, type SetupReason } from './errors/error-table.js';
export {
  adoptError,
  asOperationError,
  atCaller,
  clusterError,
  type FailedAttempt,
  FlotillaError,
  isInternalError,
  isOperationError,
  isPermanentRejection,
  isPublicReason,
  messageOf,
  operationError,
  originOfThrown,
  RpcError,
  type RpcErrorOptions,
  rejectAtCaller,
  rowOf,
  schemaMismatch,
  unsupportedFormat,
  withOrigin,
} from './errors/errors.js';
export { isFailureId, type LoggedFailure, loggedFailureOf, newFailureId } from './errors/failure-id.js';
export { loggableError } from './errors/loggable.js';
export {
  calledMethodOf,
  type ErrorOrigin,
  isInternalOrigin,
  originOf,
  setCalledMethod,
  setOrigin,
} from './errors/origin.js';
export { RPC_CODES, type RpcCode, SERVER_FAULTS } from './errors/reason-row.js';
export { SETUP_REASONS } from './errors/setup-reasons.js';
export { SLOW_TCP_PEER, showsSlowPeer } from './errors/slow-peer.js';
export { withoutStackTraces } from './errors/without-stack.js';
export { escapeLines, escapeText } from './escape-text.js';
export { FairQueue } from './fair-queue.js';
export { displacedBy, FairTable, roundRobin } from './fair-table.js';
export { forEachConcurrently } from './for-each-concurrently.js';
export { formatDuration } from './format-duration.js';
export { guardedLogger } from './guarded-logger.js';
export { rejectCollidingKeys } from './hash-flooding.js';
export { HASHES, hashId, mixBits } from './hash-id.js';
export {
  certifies,
  identityUri,
  isNodeId,
  NODE_ROLES,
  type NodeId,
  type NodeRole,
  nodeId,
  nodeRole,
  organizationsIn,
  type PeerIdentity,
  parseIdentityUri,
  serverNameOf,
} from './identity.js';
export { interruptible } from './interruptible.js';
export { isRecord } from './is-record.js';
export {
  type ChainExpiry,
  certificateName,
  chainExpiry,
  ISSUER_SUBJECT_CHARS_MAX,
  type IssuerExpiry,
  issuerAdvice,
} from './issuer-expiry.js';
export { KeyedSemaphore } from './keyed-semaphore.js';
export { LatencyHistogram, type LatencySummary } from './latency-histogram.js';
export { LimitLog, LOG_INTERVAL_MS } from './limit-log.js';
export { LIMITS } from './limits.js';
export { type AbortSource, eitherSignal, linkSignals, offAbort, onAbort } from './linked-signals.js';
export { Listeners } from './listeners.js';
export { type Logger, silentLogger } from './logger.js';
export { nearest } from './nearest.js';
export { OPTION, OptionReader, type OptionRule, oneOf, rejectUnknownOptions } from './option-reader.js';
export { isWithin, OWN_PREFIX, QUEUE_PREFIXES, reachedParts, skipsOwnKeys, touches } from './own-keys.js';
export { Prng } from './prng.js';
export { Quota } from './quota.js';
export { type Random, sample } from './random.js';
export { type KeyAccess, type KeyInterval, parseRangePermission, rangePermission } from './range-permission.js';
export { isDate, isError, isPromise, isRangeError, typeOf } from './realms.js';
export {
  Attempts,
  abortError,
  Backoff,
  type BackoffOptions,
  backoffMs,
  isTransient,
  type RetryCost,
  type RetryExceptions,
  type RetryPolicy,
  retryTransient,
  type Wait,
  type WaitLimit,
} from './retry-policy.js';
export { Rotation } from './rotation.js';
export type { Settle } from './settle.js';
export { DENSE_SLOTS_MAX, denseBytes, isSparse, makeSparse, objectOf, shallowCopy } from './sparse-objects.js';
export { Tally } from './tally.js';
export type { Clock, LoopDelay, LoopMeter, SchedulerTimes, Timer } from './time/clock.js';
export { LIVENESS_TIMER } from './time/clock.js';
export { type Deadline, DeadlineHeap } from './time/deadline-heap.js';
export { DeadlineTimer } from './time/deadline-timer.js';
export { IdleTimer } from './time/idle-timer.js';
export { LivenessTimer, READ_GRACE_MS, setLivenessTimer } from './time/liveness-timer.js';
export { type LoopBudget, loopBudget } from './time/loop-budget.js';
export { forgetProcessHealth, type ProcessHealth, processHealth, STALL_MS } from './time/process-health.js';
export { SlicedQueue } from './time/sliced-queue.js';
export { pause, pollUntil, waitAtMost } from './time/waiting.js';
export { WorkSlices } from './time/work-slices.js';
export { TokenBucket } from './token-bucket.js';
export { enterTransport, leaveTransport, transportMark } from './transport-mark.js';
export {
  DURATION_FORMS,
  type Duration,
  parseDuration,
  parseNumber,
  parseSize,
  SIZE_FORMS,
  type Size,
} from './units.js';
export { formatPath, hiddenData, type Path, unsendableKind, withArticle } from './unsendable.js';
export { PACKAGE_VERSION } from './version.js';
