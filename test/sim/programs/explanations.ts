/** The reasons for which a program's call may fail in a healthy cluster. */
import type { Call, History } from './history.js';
import { ProgramWorker } from './machines.js';
import { type CallerName, fullName, hasInvalidInput, isActor, timeoutMsOf } from './program.js';

/**
 * Whether the program accounts for the error of a call. Each call is judged alone: an error that a handler passes on explains
 * the outer failure, and the nested call needs its own explanation.
 */
export function isExplained(call: Call, history: History): boolean {
  return EXPLANATIONS.some((explains) => explains(call, history));
}

const EXPLANATIONS: readonly ((call: Call, history: History) => boolean)[] = [
  hasFailedInHandler,
  ({ script, error }) => hasInvalidInput(script) && error?.reason === 'INPUT_INVALID',
  isDenied,
  hasTimedOutAsPlanned,
  hasTimedOutBeforeFailover,
  ({ isAbandoned }) => isAbandoned === true,
  lacksWorker,
  isBlocked,
  isShedAfterRetries,
];

function hasFailedInHandler({ runs }: Call): boolean {
  return runs.some(({ outcome }) => outcome === 'threw' || outcome === 'rejected' || outcome === 'passed on');
}

function isDenied({ script, caller, error }: Call, { program }: History): boolean {
  const name = caller.role === 'worker' ? 'workers' : (caller.id as CallerName);
  return error?.reason === 'FORBIDDEN' && program.denied[name].includes(fullName(script.method));
}

/** Its timeout is short, so it may also be shed while it waits behind other calls. */
function hasTimedOutAsPlanned({ script, error }: Call): boolean {
  return script.ending === 'hangs' && (error?.reason === 'DEADLINE' || error?.reason === 'OVERLOADED');
}

/**
 * An idempotent unary call is sent without a ping, and that of an actor has no other worker until the dead owner's lease has expired.
 * If its short timeout ends first, it fails with the error of its only attempt.
 */
export function hasTimedOutBeforeFailover({ script, episode, error, startedMs, endedMs = NEVER }: Call): boolean {
  const { kind, isIdempotent } = script.method;
  if (kind !== 'actor' || !isIdempotent || script.ending !== 'hangs' || episode.kind !== 'death') return false;
  return error?.reason === 'CONNECTION_LOST' && endedMs >= startedMs + timeoutMsOf(script);
}

/** The only worker of its service was stopped before the call could start. */
function lacksWorker(call: Call, history: History): boolean {
  return call.runs.length === 0 && meetsOutage(call, history);
}

function meetsOutage(call: Call, { outages }: History): boolean {
  const { script, caller, episode } = call;
  const { service } = script.method;
  // A draining worker still serves the nested calls of the handlers that it is finishing.
  const isOwnService = caller instanceof ProgramWorker && caller.serviceNames.includes(service);
  if (isOwnService && episode.kind !== 'death') return false;
  return outages.some((outage) => outage.service === service && overlaps(call, outage.fromMs, outage.untilMs));
}

/**
 * Its handler has waited for a service without a worker, or it has waited for the slot, batch or actor of such a handler. That
 * lasts until its deadline, because the next worker starts only after the drain.
 */
function isBlocked(call: Call, history: History): boolean {
  const rivals = history.calls.filter((other) => mayWaitFor(call, other));
  const nested = [call, ...rivals].flatMap(({ runs }) => runs).flatMap((run) => run.nested);
  return nested.some((each) => isLong(each) && (hasWaitedForWorker(each, history) || isBlocked(each, history)));
}

/** Retries after planned failures have used up its handler's time, so it has inherited too little for a queue. */
function isShedAfterRetries({ parent, error, runs, startedMs }: Call): boolean {
  if (parent === undefined || error?.reason !== 'OVERLOADED' || runs.length > 0) return false;
  const { call } = parent;
  const wasRetried = call.runs.some((run) => run !== parent && run.outcome === 'passed on');
  return wasRetried && startedMs - call.startedMs > 0.9 * timeoutMsOf(call.script);
}

/** The next worker may have served the call in the end, but too late for its caller. */
function hasWaitedForWorker(call: Call, history: History): boolean {
  const servedMs = call.runs.at(-1)?.startedMs ?? NEVER;
  return servedMs - call.startedMs > LONG_MS && meetsOutage(call, history);
}

function mayWaitFor(call: Call, other: Call): boolean {
  const { method, key } = call.script;
  if (!overlaps(call, other.startedMs, other.endedMs)) return false;
  if (isActor(method)) return other.script.method.service === method.service && other.script.key === key;
  return other.script.method === method && (method.concurrency !== undefined || method.kind === 'batched');
}

function isLong({ startedMs, endedMs = NEVER }: Call): boolean {
  return endedMs - startedMs > LONG_MS;
}

function overlaps({ startedMs, endedMs = NEVER }: Call, fromMs: number, untilMs = NEVER): boolean {
  return fromMs <= endedMs && startedMs <= untilMs;
}

const NEVER = Number.POSITIVE_INFINITY;
const LONG_MS = 1_000;
