import { table } from './pages.mjs';

/** The rules of `src/client/calls/retry-rules.ts` as a table for the guide to errors. */
export function retryTable(rules) {
  const rows = Object.entries(rules).map(([failure, { balanced, queued, owner }]) => [
    wording(FAILURES, failure),
    ...[balanced, queued, owner].map(ruleCell),
    interruptedCell({ Ordinary: balanced, Queued: queued, Actor: owner }),
  ]);
  return table(['The attempt failed because', 'Ordinary call', 'Queued call', 'Actor call', 'If interrupted'], rows);
}

function ruleCell({ next, cost }) {
  return next === 'fail' || cost === 'none' ? wording(STEPS, next) : `${wording(STEPS, next)}; ${wording(COSTS, cost)}`;
}

/** Names the modes only where they differ. */
function interruptedCell(rulesByMode) {
  const modesByText = new Map();
  for (const [mode, { ifInterrupted }] of Object.entries(rulesByMode)) {
    if (ifInterrupted === undefined) continue;
    const text = wording(INTERRUPTED_STEPS, ifInterrupted.next) + (ifInterrupted.needsToken ? '; token' : '');
    modesByText.set(text, [...(modesByText.get(text) ?? []), mode]);
  }
  const cells = [...modesByText].map(([text, modes]) => (modes.length === 3 ? text : `${modes.join(', ')}: ${text}`));
  return cells.join('. ');
}

function wording(texts, key) {
  if (!Object.hasOwn(texts, key)) throw new Error(`scripts/book/retry-table.mjs has no text for ${key}`);
  return texts[key];
}

const FAILURES = {
  notSent: 'It could not be sent (`CONNECT_FAILED`, `NOT_CONNECTED`)',
  starting: 'The worker has no access rules yet (`STARTING`)',
  draining: 'The worker is draining (`DRAINING`)',
  unready: 'The worker is [not ready](readiness.md)',
  earlyData: 'The worker did not accept it as 0-RTT data',
  noCallId: 'A burst uses all call ids of the connection (`CALLS_EXHAUSTED`)',
  noStream: 'The connection has no free stream (`STREAM_LIMIT`), or abandoned calls hold its ids',
  atLimit: 'The worker is at a limit (`OVERLOADED`)',
  noSlot: "All slots of the method's `concurrency` are taken",
  mailboxFull: "The actor's mailbox is full",
  shed: 'The worker has [shed](overload.md#retries) it',
  redirect: 'Another worker owns the actor',
  outdated: 'The worker lacks a method that others serve',
  notStarted: 'The handler could not start for another transient cause',
  lost: 'The connection was lost after it was sent (`CONNECTION_LOST`)',
  nestedLimit: "The handler's own call met a limit",
  nestedShed: "The handler's own call was shed",
  retryable: 'The handler threw a `retryable` error',
  final: 'Its error is not `retryable`',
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
const COSTS = { token: 'attempt, token', free: 'attempt', unlimited: 'free', uncounted: 'free' };
const INTERRUPTED_STEPS = { pick: 'wait for a worker', backOff: 'back off' };
