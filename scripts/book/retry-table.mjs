import { table } from './pages.mjs';

/** The rules of `src/client/calls/retry-rules.ts` as a table for `book/src/reference/retries.md`. */
export function retryTable(rules) {
  const rows = Object.entries(rules).map(([failure, { balanced, queued, owner }]) => [
    wording(FAILURES, failure),
    ...[balanced, queued, owner].map(ruleCell),
    interruptedCell(failure, { Ordinary: balanced, Queued: queued, Actor: owner }),
  ]);
  return table(['The attempt failed because', 'Ordinary call', 'Queued call', 'Actor call', 'If interrupted'], rows);
}

function ruleCell({ next, cost }) {
  return next === 'fail' || cost === 'none' ? wording(STEPS, next) : `${wording(STEPS, next)}; ${wording(COSTS, cost)}`;
}

/** Names the modes only where they differ. */
function interruptedCell(failure, rulesByMode) {
  const modesByText = new Map();
  for (const [mode, { ifInterrupted }] of Object.entries(rulesByMode)) {
    if (ifInterrupted === undefined) continue;
    const text = `${wording(INTERRUPTED_STEPS, ifInterrupted.next)}; ${interruptedCost(failure, ifInterrupted)}`;
    modesByText.getOrInsert(text, []).push(mode);
  }
  const cells = [...modesByText].map(([text, modes]) => (modes.length === 3 ? text : `${modes.join(', ')}: ${text}`));
  return cells.join('. ');
}

/** An interrupted call counts only attempts that may have run, and of its rows only `lost` has those. */
function interruptedCost(failure, { needsToken }) {
  if (failure === 'lost') return needsToken ? 'attempt, token' : 'attempt';
  return needsToken ? 'token' : 'free';
}

function wording(texts, key) {
  if (!Object.hasOwn(texts, key)) throw new Error(`scripts/book/retry-table.mjs has no text for ${key}`);
  return texts[key];
}

const FAILURES = {
  notSent: 'It could not be sent (`CONNECT_FAILED`, `NOT_CONNECTED`)',
  starting: 'The worker has no access rules yet (`STARTING`)',
  draining: 'The worker is draining (`DRAINING`)',
  unready: 'The worker is [not ready](../guide/readiness.md) (`DRAINING` with `details.unready`)',
  earlyData: 'The worker did not accept it as 0-RTT data (`EARLY_DATA_REFUSED`)',
  noCallId: 'In-flight calls use all call ids of the connection (`CALLS_EXHAUSTED`)',
  noStream: 'The connection has no free stream (`STREAM_LIMIT`), or cancelled and expired calls hold its ids',
  atLimit: 'The worker is at a limit, such as `rpc.concurrentCallsMax` or `rpc.callsPerPeerMax` (`OVERLOADED`)',
  noSlot: "All slots of the method's `concurrency` are taken (`OVERLOADED`)",
  mailboxFull: "The actor's mailbox is full (`OVERLOADED`)",
  shed: 'The worker has [shed](#shed-calls) it because of its deadline (`OVERLOADED`)',
  redirect: 'Another worker owns the actor or partition (`ACTOR_MOVED`, `PARTITION_MOVED`)',
  outdated: 'The worker lacks a method that others serve (`METHOD_UNKNOWN`)',
  notStarted:
    'The handler could not start for another transient cause, such as a retryable `DEADLINE` after a clock has jumped',
  lost: '† The connection was lost after it was sent (`CONNECTION_LOST`)',
  nestedLimit: '† The handler passed on the `OVERLOADED` of a nested call that met a limit',
  nestedShed: '† The handler passed on the `OVERLOADED` of a nested call that was shed',
  retryable:
    '† The handler threw or passed on another `retryable` error, or its actor or partition was lost (`ACTOR_LOST`, `PARTITION_LOST`)',
  final: 'Its error is not `retryable`, such as `HANDLER_FAILED`, `INPUT_INVALID` or, by default, `APPLICATION`',
};
const STEPS = {
  fail: 'fail',
  sameWorker: 'resend after the handshake',
  failOver: 'fail over',
  pick: 'pick again',
  pickWithCapacity: 'move to spare capacity, or fail',
  backOff: 'back off',
  awaitCallId: 'wait for an id',
  awaitSlot: 'wait for a slot',
  findOwner: 'find the owner',
};
const COSTS = { token: 'attempt, token', free: 'attempt', unlimited: 'attempt if left', uncounted: 'free' };
const INTERRUPTED_STEPS = { pick: 'find a live worker', backOff: 'back off' };
