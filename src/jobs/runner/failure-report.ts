/** Describes the error of an attempt within the limits that the leader accepts. */
import { isError, LIMITS, messageOf, RPC_CODES, RpcError } from '../../base/index.js';
import { isHandlerFailure, type LocalCall } from '../../rpc/index.js';
import { clip, type FailureReport, fromBytes, toBytes } from '../protocol/messages.js';

/** @param call `undefined` if the server has not admitted it */
export function failureReport(token: string, error: RpcError, call: LocalCall | undefined): FailureReport {
  const { code, reason, message, details, retryable, retryAfterMs = Number.NaN } = error;
  const hasBegun = call?.hasBegun === true;
  const thrown = call?.thrown;
  const isException = reason === 'HANDLER_FAILED' && !(thrown instanceof RpcError);
  return {
    token,
    type: 'failed',
    error: {
      code: RPC_CODES.includes(code) ? code : 'UNKNOWN',
      reason,
      message: clip(message, LIMITS.jobErrorCharsMax),
      maybeExecuted: error.maybeExecuted !== false,
      details: smallCopy(details),
      cause: isException ? causeOf(thrown) : undefined,
    },
    retryable: retryable === true || reason === 'DEADLINE' || isHandlerFailure(error),
    retryAfterMs: retryAfterMs >= 0 ? Math.ceil(Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)) : undefined,
    stack: hasBegun && reason !== 'INPUT_INVALID' ? framesOf(thrown) : undefined,
    isRejected: !hasBegun && reason === 'INPUT_INVALID',
    isShared: call?.job.sharesOutcome,
  };
}

function causeOf(thrown: unknown): string | undefined {
  try {
    return thrown === undefined ? undefined : clip(messageOf(thrown), LIMITS.jobErrorCharsMax);
  } catch {
    return 'a value that cannot be converted to text';
  }
}

/** The error's class and its frames. The message is stored separately. */
function framesOf(thrown: unknown): string | undefined {
  if (!isError(thrown) || typeof thrown.stack !== 'string') return undefined;
  const frames = thrown.stack.split('\n').filter((line) => line.startsWith('    at '));
  return frames.length === 0
    ? undefined
    : clip([thrown.name, ...frames.map((line) => line.trim())].join('\n'), LIMITS.jobStackCharsMax);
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

const RETRY_AFTER_MS_MAX = 365 * 86_400_000;
