/** Describes the error of an attempt within the limits that the leader accepts. */
import {
  causesOf,
  fieldOf,
  isInternalOrigin,
  LIMITS,
  loggedFailureOf,
  messageOf,
  messageOrCause,
  originOf,
  ownMessage,
  RPC_CODES,
  type RpcError,
} from '../../base/index.js';
import { isHandlerFailure, type LocalCall } from '../../rpc/index.js';
import { clip, detailsBytes, type FailureReport, fromBytes, toBytes } from '../protocol/messages.js';
import { REJECTED_INPUT_MESSAGE } from '../protocol/status.js';

/** @param call `undefined` if the server has not admitted it */
export function failureReport(token: string, error: RpcError, call: LocalCall | undefined): FailureReport {
  const { code, reason, message, details, retryable, retryAfterMs = Number.NaN } = error;
  const hasBegun = call?.hasBegun === true;
  const thrown = call?.thrown;
  const internal = isInternalOrigin(originOf(error)) ? (thrown ?? error) : undefined;
  const cause = reason === 'HANDLER_FAILED' ? thrown : internal;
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
      cause: cause === undefined ? undefined : clip(messageOrCause(cause), LIMITS.jobErrorCharsMax),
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

/** The error's class, its causes and its frames. Its own message is stored separately. */
function stackOf(thrown: unknown): string | undefined {
  const stack = fieldOf(thrown, 'stack');
  const causes = causeLines(thrown);
  if (typeof stack !== 'string' && causes.length === 0) return undefined;
  const frames = typeof stack === 'string' ? stack.split('\n').filter((line) => line.startsWith('    at ')) : [];
  const lines = [nameOf(thrown), ...causes, ...frames.map((line) => line.trim())];
  return clip(lines.join('\n'), LIMITS.jobStackCharsMax);
}

/** For example, the message of a failed `fetch` says nothing without them. A long chain keeps its end, the root cause. */
function causeLines(thrown: unknown): string[] {
  const causes = causesOf(thrown);
  const kept = causes.filter((_cause, at) => at < FIRST_CAUSES_MAX || at === causes.length - 1);
  return kept.map((cause) => {
    const message = clip(messageOrCause(cause, messageWithoutInput), LIMITS.jobAttemptErrorCharsMax);
    return `caused by ${nameOf(cause)}: ${message}`;
  });
}

function messageWithoutInput(cause: unknown): string {
  return fieldOf(cause, 'reason') === 'INPUT_INVALID' ? REJECTED_INPUT_MESSAGE : ownMessage(cause);
}

function nameOf(thrown: unknown): string {
  const name = fieldOf(thrown, 'name');
  return typeof name === 'string' ? name : typeof thrown;
}

/** Details that the leader would reject are replaced by `{ omitted }`, which gives the reason, as in a call. */
function smallCopy(details: unknown): unknown {
  try {
    const copy = fromBytes(toBytes(details, 'details'));
    // The arrays stand for the levels of the report around them.
    const fits = detailsBytes([[[[[copy]]]]]) <= LIMITS.jobDetailsBytesMax;
    return fits ? copy : { omitted: `the details have more than ${LIMITS.jobDetailsBytesMax} bytes` };
  } catch (thrown) {
    return { omitted: clip(messageOf(thrown), LIMITS.jobErrorCharsMax) };
  }
}

const FIRST_CAUSES_MAX = 3;
const RETRY_AFTER_MS_MAX = 365 * 86_400_000;
