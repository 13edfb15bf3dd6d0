/** Describes the error of an attempt within the limits that the leader accepts. */
import {
  isError,
  isInternalError,
  isSchemaMismatch,
  LIMITS,
  loggedFailureOf,
  messageOf,
  RPC_CODES,
  RpcError,
  withoutInternalDetails,
} from '../../base/index.js';
import { isHandlerFailure, type LocalCall } from '../../rpc/index.js';
import { clip, type FailureReport, fromBytes, toBytes } from '../protocol/messages.js';
import { REJECTED_INPUT_MESSAGE } from '../protocol/status.js';

/** @param call `undefined` if the server has not admitted it */
export function failureReport(token: string, error: RpcError, call: LocalCall | undefined): FailureReport {
  // A stored error is either shown or hidden as a whole.
  const { code, reason, message, details, retryable, retryAfterMs = Number.NaN } = withoutInternalDetails(error);
  const hasBegun = call?.hasBegun === true;
  const thrown = call?.thrown;
  const isException = reason === 'HANDLER_FAILED' && !(thrown instanceof RpcError);
  const internal = isInternalError(error) ? (thrown ?? error) : undefined;
  return {
    token,
    type: 'failed',
    error: {
      code: RPC_CODES.includes(code) ? code : 'UNKNOWN',
      reason,
      ...loggedFailureOf(error),
      message: clip(message, LIMITS.jobErrorCharsMax),
      maybeExecuted: error.maybeExecuted !== false,
      details: smallCopy(details),
      cause: causeOf(isException ? thrown : internal),
    },
    retryable: retryable === true || reason === 'DEADLINE' || isHandlerFailure(error),
    retryAfterMs: retryAfterMs >= 0 ? Math.ceil(Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)) : undefined,
    stack: hasBegun && reason !== 'INPUT_INVALID' ? stackOf(thrown) : undefined,
    isRejected: !hasBegun && reason === 'INPUT_INVALID',
    isShared: call?.job.sharesOutcome,
    batchSize: call?.job.batchSize,
  };
}

/** For an attempt whose time limit has passed before its handler was called. */
export function unstartedReport(token: string, error: RpcError, call: LocalCall | undefined): FailureReport {
  const report = failureReport(token, error, call);
  const message = clip(`${report.error.message}, and its handler had not started`, LIMITS.jobErrorCharsMax);
  return { ...report, error: { ...report.error, message }, isUnstarted: true };
}

function causeOf(thrown: unknown): string | undefined {
  if (thrown instanceof RpcError && isSchemaMismatch(thrown)) return REJECTED_INPUT_MESSAGE;
  try {
    return thrown === undefined ? undefined : clip(messageOf(thrown), LIMITS.jobErrorCharsMax);
  } catch {
    return 'a value that cannot be converted to text';
  }
}

/** The error's class, its causes and its frames. Its own message is stored separately. */
function stackOf(thrown: unknown): string | undefined {
  if (!isError(thrown) || typeof thrown.stack !== 'string') return undefined;
  const frames = thrown.stack.split('\n').filter((line) => line.startsWith('    at '));
  const lines = [thrown.name, ...causesOf(thrown), ...frames.map((line) => line.trim())];
  return clip(lines.join('\n'), LIMITS.jobStackCharsMax);
}

/** For example, the message of a failed `fetch` says nothing without them. */
function causesOf(error: Error): string[] {
  const lines: string[] = [];
  for (let { cause } = error; isError(cause) && lines.length < CAUSES_MAX; cause = cause.cause) {
    const isRejection = cause instanceof RpcError && cause.reason === 'INPUT_INVALID';
    const message = isRejection ? REJECTED_INPUT_MESSAGE : clip(cause.message, LIMITS.jobAttemptErrorCharsMax);
    lines.push(`caused by ${cause.name}: ${message}`);
  }
  return lines;
}

/** Details that the leader would reject are dropped. */
function smallCopy(details: unknown): unknown {
  try {
    // The arrays stand for the levels of the report around them.
    const fits = toBytes([[[[[details]]]]], 'details').length <= LIMITS.jobDetailsBytesMax;
    return fits ? fromBytes(toBytes(details, 'details')) : undefined;
  } catch {
    return undefined;
  }
}

const CAUSES_MAX = 3;
const RETRY_AFTER_MS_MAX = 365 * 86_400_000;
