export {
  type AccessPolicy,
  ALLOW_ALL,
  CallingPeer,
  type CallPeer,
  type ForbiddenCall,
  forbidden,
  withRequiredPermissions,
} from './access-policy.js';
export { bufferLimitProblem } from './buffer-limit.js';
export {
  type Caller,
  type CallOptions,
  type Carrier,
  type ChannelTarget,
  type ClientMethod,
  type ClusterCallOptions,
  type ClusterCheck,
  clientMethod,
  isIdempotent,
  type MethodRef,
  methodRef,
  type NodeChannel,
  type NodeChannelState,
  type OpenChannel,
  type ServiceClient,
  serviceClient,
} from './caller.js';
export { watchSignals } from './channel/call.js';
export { CALL_OPTIONS, withQueueBudget, workerOptionError } from './channel/call-options.js';
export { captureInput, capturingChain, copyInput } from './channel/capture.js';
export { type ChannelLease, ChannelPool } from './channel/channel-pool.js';
export { lossBehind } from './channel/connection-errors.js';
export type { ChannelCounters, ChannelState } from './channel/connection-manager.js';
export { Dialer, HANDSHAKES_MAX } from './channel/dialer.js';
export type { InterceptingCaller } from './channel/interceptor-layer.js';
export type { ChannelOptions, RetryOptions } from './channel/options.js';
export { type CallerLifetime, failedCall, failedStream, ownStream } from './channel/owned-stream.js';
export { CompleteRpcChannel as RpcChannel } from './channel/rpc-channel.js';
export { stallTimer, withStallLimit } from './channel/stall-timer.js';
export { checkReply } from './check-reply.js';
export { type ErrorOf, isDeclaredError, type MethodErrors, withErrors } from './declared-errors.js';
export { earlierNamesOf } from './earlier-names.js';
export { fairnessKeyOf, NO_KEY } from './fairness-key.js';
export { JOB_ATTEMPT, LEADER_HEADER, RESUME_HEADER, replyHeaderEntries, USER_HEADER } from './headers.js';
export {
  type ClientInterceptor,
  type ClientInvoke,
  type ClientRequest,
  chainClient,
  hasStreamInput,
  hasStreamResult,
  type ServerInterceptor,
} from './interceptor.js';
export { lateImplementation } from './late-implementation.js';
export { ClassLatency, type ClassLatencySummary, MethodCalls, type MethodLatency } from './latency.js';
export { withoutInputConsumed } from './messages/consumed-input.js';
export {
  beginCapture,
  capturedBytes,
  captureMessage,
  captureUnshared,
  contentBytes,
  encodeFor,
  endCapture,
  isSmallMessage,
  releaseCapture,
  restoreMessage,
} from './messages/encoding.js';
export { HeapClaim } from './messages/heap-claim.js';
export { encodePacked } from './messages/packed-encoder.js';
export { BackgroundCompressor, type CompressionPolicy, readPayload, UnreadPayload } from './messages/payload.js';
export { isReopenable, reopenable } from './messages/reopenable.js';
export { MessageSource } from './messages/source.js';
export { isCollection, isNodeStream } from './messages/source-kinds.js';
export { Upload } from './messages/upload.js';
export { isMoved } from './moved.js';
export { CallGroup, CallGroups } from './overload/call-groups.js';
export { expiredError, isQueueTimeout, isShed, shedError } from './overload/errors.js';
export { hasWaited, isExemptFromShedding, type TimedCall } from './overload/load-shedder.js';
export { isThenable, PendingAnswer } from './pending-answer.js';
export { type PropagatingContext, withInheritedHeaders, withPropagatedHeaders } from './propagation.js';
export { QueueBudget } from './queue-budget.js';
export { type BackoffOptions, backoffMs, RetryBudget } from './retry.js';
export { RootContext } from './server/async-context.js';
export {
  type CallState,
  callOf,
  jobAttemptOf,
  jobCallOf,
  outputOf,
  queueTimerOf,
  remainingMs,
  revocationOf,
  throwIfRevoked,
} from './server/call-context.js';
export { declaredError } from './server/declared-error.js';
export { asRejection, isHandlerFailure, withPublicDetail } from './server/handler-error.js';
export { holdingOutput } from './server/handler-output.js';
export type { JobCall } from './server/job-call.js';
export type { LocalCall, LocalReceiver } from './server/local-call.js';
export { LocalCalls, type LocalRequest } from './server/local-calls.js';
export type { MethodOutcomes } from './server/method-faults.js';
export type { ServerCounters, ServerLimits, ServerOptions } from './server/options.js';
export type { QueueTimer } from './server/queue-timer.js';
// The public subclass has the plain name. The package's bundle would number one of two classes with the same name.
export { CompleteRpcServer as RpcServer } from './server/rpc-server.js';
export { ServerCall } from './server/server-call.js';
export { untilDraining } from './server/until-draining.js';
export {
  type AnyMethod,
  type BatchContext,
  type BatchSettings,
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  type Handler,
  type Handlers,
  type Headers,
  type Implementation,
  INTERNAL_PREFIX,
  type InputOf,
  implement,
  isLimited,
  type MethodDefinition,
  type MethodKind,
  type MethodOptions,
  type Methods,
  methodName,
  methodNames,
  type OutputOf,
  type Service,
  serverStream,
  type UntypedHandler,
  unary,
} from './service.js';
export {
  isMailboxFull,
  isRedirect,
  redirectTarget,
  redirectTimeout,
  redirectWaitMs,
  withShard,
} from './sharding.js';
export { CallCarrier, silenceLimitMs, watchAnswer } from './silence.js';
export {
  ANY_SLOT,
  isSlotGrant,
  KEYS_PER_REQUEST_MAX,
  type KeyRequest,
  SLOT_HEADER,
  SLOTS_PER_MESSAGE_MAX,
  type SlotGrant,
  SlotOutbox,
  type SlotRequest,
  SlotService,
} from './slot-service.js';
export { hasRequest, type Messages, messagesOf, type RequestAndMessages, withMessages } from './stream-input.js';
export { printableReason, readUnready, unreadyError, unreadyReasonOf } from './unready.js';
export { CapturedMessage } from './wire/captured-message.js';
export { LANE_PAYLOAD_MAX, type PartitionAddress } from './wire/frame.js';
export { DIALECT } from './wire/marks.js';
export { decodeMessage, encodeMessage, joinedMessage } from './wire/message.js';
export { isBytes, isCopiedAsFields } from './wire/sendable.js';
export { lastDecoded, OBJECT_KEYS_MAX } from './wire/weights.js';
export { unchecked, withRequest } from './with-request.js';
