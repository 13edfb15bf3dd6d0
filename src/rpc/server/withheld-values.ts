/**
 * Decides whether the text of an error may go to a handler's caller. The errors of what a handler requests quote its keys and values,
 * and those of its output quote that output. The handler has returned none of them.
 */
import {
  asOperationError,
  isOperationError,
  isRecord,
  loggedFailureOf,
  originOfThrown,
  RpcError,
  setOrigin,
  withOrigin,
  withoutInternalDetails,
} from '../../base/index.js';
import type { FailedCall, FailureLog } from './failure-log.js';
import { isRejectionOf } from './input-digest.js';

/**
 * Returns `error` without the keys and values that Flotilla or a schema has put into it. The log then has the original.
 *
 * @param error what the caller would get for `thrown`
 */
export function withoutValues(error: RpcError, thrown: RpcError, call: FailedCall, log: FailureLog): RpcError {
  if (originOfThrown(thrown) !== 'cluster' || !isOperationError(thrown)) return withoutInternalDetails(error);
  // The handler may have used a client other than that of its context.
  call.served?.requests?.onNestedCall();
  if (isRejectionOf(call.request, thrown)) return withOrigin(error, 'schema');
  const text = replacementOf(thrown, call);
  if (text === undefined) return withoutActorKey(error);
  const { code, reason, retryable, retryAfterMs } = error;
  const logged = thrown.failureId === undefined ? log.write(call, thrown, undefined) : loggedFailureOf(thrown);
  const retryAfter = retryAfterMs === undefined ? {} : { retryAfterMs };
  const options = { reason, retryable, maybeExecuted: true, details: text.details, ...retryAfter, ...logged };
  return setOrigin(asOperationError(new RpcError(code, text.message, options)), 'cluster');
}

/** `undefined` if the error describes only the cluster, such as a lost connection. */
function replacementOf(thrown: RpcError, { method, jobCall }: FailedCall): Replacement | undefined {
  const { reason, message, details } = thrown;
  // A worker further down has withheld the text, and has named the handler that is at fault.
  if (WITHHELD.test(message)) return undefined;
  const failed = { message: `a request by the handler of ${method} has failed; the log has the cause` };
  switch (reason) {
    case 'OUTPUT_INVALID':
      return { message: `the handler of ${method} has an invalid output or state; the log has the cause` };
    case 'MESSAGE_TOO_LARGE': {
      const excess = EXCESS_BEFORE_PATH.exec(message)?.[0];
      return excess === undefined ? undefined : { message: excess };
    }
    case 'FORBIDDEN': {
      const right = isRecord(details) ? KEY_PERMISSION.exec(String(details.right))?.[0] : undefined;
      return right === undefined ? undefined : { ...failed, details: { right } };
    }
    case 'APPLICATION': {
      // An actor's errors name its key. A transient one without a log entry is a lost connection or the like, further down.
      const isTransient = thrown.retryable && thrown.failureId === undefined;
      return isTransient ? undefined : failed;
    }
    default:
      // The status of a job names its children anyway.
      if (reason.startsWith('JOB_')) return jobCall === undefined ? failed : undefined;
      return /^(INPUT|KV|LOCK|ACTOR)_/.test(reason) ? failed : undefined;
  }
}

/** The key adds nothing to the reason, such as a full mailbox, so it is not logged. */
function withoutActorKey(error: RpcError): RpcError {
  const message = error.message.replace(ACTOR_KEY, '');
  return message === error.message ? error : withOrigin(error.copy({}, message), 'cluster');
}

interface Replacement {
  readonly message: string;
  readonly details?: unknown;
}

/** A count and its limit, which the path to the largest part of the message follows. */
const EXCESS_BEFORE_PATH = /^the \w+ has [\w ,]+, but the limit [\w .,]+\d(?= \()/;
const ACTOR_KEY = /(?<=\bactor \S+) ".*"/s;
const KEY_PERMISSION = /^(read|write|watch)(?=:|$)/;
const WITHHELD = /^(a request by )?the handler of /;
