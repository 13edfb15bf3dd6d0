/**
 * What follows a failed attempt. `CallLoop` applies these rules, and the table in `book/src/reference/retries.md` is
 * generated from them.
 */
import { isRecord, type RetryCost, type RpcError } from '../../base/index.js';
import { isMailboxFull, isRedirect, isShed, unreadyReasonOf } from '../../rpc/index.js';

/** How a call finds its worker: by the balancing strategy, in the client's queue, or as the owner of a shard. */
export type Mode = 'balanced' | 'queued' | 'owner';

export interface Rule {
  /**
   * - `failOver`: another worker immediately, or `backOff` if the call has failed at all of them
   * - `pick`: as for a new call
   * - `pickWithCapacity`: a worker that is not overloaded, or `fail` if there is none
   * - `awaitSlot` changes the mode `balanced` to `queued`, and `findOwner` any mode to `owner`
   */
  readonly next:
    | 'fail'
    | 'sameWorker'
    | 'failOver'
    | 'pick'
    | 'pickWithCapacity'
    | 'backOff'
    | 'awaitCallId'
    | 'awaitSlot'
    | 'findOwner';
  /** With `none`, the worker has only said to send the call elsewhere or later, so the error does not list the attempt. */
  readonly cost: RetryCost | 'none';
  /** Applies instead once an idempotent call has lost a connection, or has waited for a worker. */
  readonly ifInterrupted?: InterruptedRule | undefined;
}

/** An interrupted call continues until its deadline. Only attempts that may have been executed count towards `attemptsMax`. */
export interface InterruptedRule {
  /** `pick` backs off too if the call has failed at that worker before. */
  readonly next: 'pick' | 'backOff';
  /** Whether the retry needs a token. If the budget has none, the call waits. */
  readonly needsToken: boolean;
}

export type Failure = keyof typeof RULES;

const FAIL: Rule = { next: 'fail', cost: 'free' };
const SAME_WORKER: Rule = { next: 'sameWorker', cost: 'none' };
const PICK: Rule = { next: 'pick', cost: 'none' };
const AWAIT_CALL_ID: Rule = { next: 'awaitCallId', cost: 'none' };
const AWAIT_SLOT: Rule = { next: 'awaitSlot', cost: 'none' };
const FIND_OWNER: Rule = { next: 'findOwner', cost: 'none' };
const MOVE_TO_CAPACITY: Rule = { next: 'pickWithCapacity', cost: 'free' };

const RECONNECT: InterruptedRule = { next: 'pick', needsToken: false };
const RUN_AGAIN: InterruptedRule = { next: 'pick', needsToken: true };
const SLOW_DOWN: InterruptedRule = { next: 'backOff', needsToken: true };

/** The attempt has put no load on a worker, so a call that is prepared to wait has no limit on such attempts. */
const UNAVAILABLE = {
  balanced: failOver('free', RECONNECT),
  queued: failOver('unlimited', RECONNECT),
  owner: backOff('uncounted', RECONNECT),
};
/** An overloaded worker does not run the call either, but needs the protection of the retry budget. */
const AT_LIMIT = backOff('token', SLOW_DOWN);

export const RULES = {
  notSent: UNAVAILABLE,
  starting: UNAVAILABLE,
  draining: UNAVAILABLE,
  // That worker is not picked again until it is ready, except as an owner.
  unready: { balanced: PICK, queued: PICK, owner: UNAVAILABLE.owner },
  earlyData: { balanced: SAME_WORKER, queued: SAME_WORKER, owner: SAME_WORKER },
  noCallId: { balanced: AWAIT_CALL_ID, queued: AWAIT_CALL_ID, owner: AWAIT_CALL_ID },
  noStream: { balanced: failOver('free'), queued: failOver('unlimited'), owner: backOff('token') },
  atLimit: { balanced: AT_LIMIT, queued: AWAIT_SLOT, owner: AT_LIMIT },
  noSlot: { balanced: AWAIT_SLOT, queued: AWAIT_SLOT, owner: AWAIT_SLOT },
  // One busy actor must not use up the retry budget of all calls.
  mailboxFull: {
    balanced: AT_LIMIT,
    queued: AWAIT_SLOT,
    owner: backOff('free', { next: 'backOff', needsToken: false }),
  },
  // A retry at any other worker would add to the overload.
  shed: { balanced: MOVE_TO_CAPACITY, queued: MOVE_TO_CAPACITY, owner: FAIL },
  // A call by name has no `shardOf`, so it learns only from a redirect that it needs an owner.
  redirect: { balanced: FIND_OWNER, queued: FIND_OWNER, owner: FIND_OWNER },
  // During a deploy, a worker that has the method takes the shard over when it gets the call.
  outdated: { balanced: FAIL, queued: FAIL, owner: FIND_OWNER },
  notStarted: { balanced: failOver('token'), queued: failOver('token'), owner: backOff('uncounted') },
  lost: {
    balanced: failOver('token', RUN_AGAIN),
    queued: failOver('token', RUN_AGAIN),
    owner: backOff('token', RUN_AGAIN),
  },
  nestedLimit: { balanced: backOff('token'), queued: backOff('token'), owner: backOff('token') },
  nestedShed: { balanced: FAIL, queued: FAIL, owner: FAIL },
  retryable: { balanced: failOver('token'), queued: failOver('token'), owner: backOff('token') },
  final: { balanced: FAIL, queued: FAIL, owner: FAIL },
} as const satisfies Record<string, Record<Mode, Rule>>;

/** Finds the row for the error of an attempt. If the handler may have run, only rows whose cost checks idempotency apply. */
export function classify(error: RpcError): Failure {
  if (!error.retryable) return 'final';
  if (error.maybeExecuted) return classifyExecuted(error);
  if (isRedirect(error)) return 'redirect';
  switch (error.reason) {
    case 'CONNECT_FAILED':
    case 'NOT_CONNECTED':
    case 'CONNECTION_LOST':
      return 'notSent';
    case 'STARTING':
      return 'starting';
    case 'DRAINING':
      return unreadyReasonOf(error) === undefined ? 'draining' : 'unready';
    case 'EARLY_DATA_REFUSED':
      return 'earlyData';
    case 'CALLS_EXHAUSTED':
      return 'noCallId';
    case 'STREAM_LIMIT':
      return 'noStream';
    case 'OVERLOADED':
      return classifyOverload(error);
    default:
      return error.reason === 'APPLICATION' || error.code === 'RESOURCE_EXHAUSTED' ? 'retryable' : 'notStarted';
  }
}

/** Whether the connection broke or could not be made, or its worker is still restarting. This interrupts an idempotent call. */
export function isUnreachable(failure: Failure): boolean {
  return failure === 'notSent' || failure === 'lost' || failure === 'starting';
}

function classifyExecuted(error: RpcError): Failure {
  if (error.reason === 'CONNECTION_LOST') return 'lost';
  if (error.reason === 'OVERLOADED') return isShed(error) ? 'nestedShed' : 'nestedLimit';
  return 'retryable';
}

function classifyOverload(error: RpcError): Failure {
  if (isShed(error)) return 'shed';
  if (isMailboxFull(error)) return 'mailboxFull';
  return isRecord(error.details) && error.details.concurrency !== undefined ? 'noSlot' : 'atLimit';
}

function failOver(cost: RetryCost, ifInterrupted?: InterruptedRule): Rule {
  return { next: 'failOver', cost, ifInterrupted };
}

function backOff(cost: RetryCost, ifInterrupted?: InterruptedRule): Rule {
  return { next: 'backOff', cost, ifInterrupted };
}
