import { type RpcError, type RpcReason, SERVER_FAULTS } from '../../base/index.js';
import { isShed } from '../overload/errors.js';
import type { AnyMethod } from '../service.js';
import { isRedirect } from '../sharding.js';
import { declares } from './declared-error.js';
import type { ServerCall } from './server-call.js';

/** A call is `shed` before its handler, and `stopped` from outside, as by its deadline. */
export type Ending = 'succeeded' | 'failed' | 'shed' | 'stopped';

/** Counts the start of a call, once. A unary call starts after the backlog, and a stream when it takes its slot. */
export function recordStart(call: ServerCall): void {
  if (call.hasStarted || !call.served.isWork) return;
  call.hasStarted = true;
  const { counters } = call.connectionCalls.server;
  counters.callsStarted++;
  counters[STARTED[call.trafficClass]]++;
}

/** Ends a call, and counts and audits that. Only its first ending counts. The duration defaults to the time since its start. */
export function recordEnd(call: ServerCall, ending: Ending, error?: RpcError, handlerMs?: number): void {
  if (call.done) return;
  call.done = true;
  const { server } = call.connectionCalls;
  const durationMs = handlerMs ?? server.clock.nowMs() - call.startedMs;
  if (error === undefined) {
    server.counters.callsSucceeded++;
    call.served.calls.succeeded(call.trafficClass, durationMs);
    return;
  }
  recordError(call, ending, error, durationMs);
  if (!call.served.isInternal) recordFault(call, ending, error);
}

function recordError(call: ServerCall, ending: Ending, error: RpcError, durationMs: number): void {
  const { connectionCalls, served, trafficClass, hasStarted } = call;
  const { server } = connectionCalls;
  const isJob = call.jobCall !== undefined;
  const isStream = served.definition.kind !== 'unary' && !isJob;
  const isUnstarted = !hasStarted && (!isStream || ending === 'shed');
  const hasExpired = isUnstarted && error.reason === 'DEADLINE';
  const wasShed = ending === 'shed' || hasExpired || (!isJob && isShed(error) && !error.maybeExecuted);
  if (wasShed) server.counters.callsShed++;
  if (isUnstarted && error.reason === 'MESSAGE_UNDECODABLE') server.counters.refusedUndecodable++;
  // A call that never started has no outcome. Any other check that rejects it counts and audits that itself.
  if (isUnstarted) return;
  const resumesElsewhere = isStream && error.reason === 'ACTOR_LOST' && served.definition.resume !== undefined;
  if (isRedirect(error) || resumesElsewhere) return;
  if (ending !== 'stopped') server.countFailure(trafficClass);
  else if (!wasShed) server.counters.callsCancelled++;
  if (!isJob) connectionCalls.reportForbidden(call.method, error);
  // A stream has not failed if its reader leaves, or if a drain or a newer connection ends it.
  const hasReaderLeft = ending === 'stopped' && !wasShed && error.reason !== 'DEADLINE' && error.reason !== 'FORBIDDEN';
  if (isStream && (hasReaderLeft || error.reason === 'DRAINING')) return;
  served.calls.failed(trafficClass, error, durationMs);
}

/** Separates the errors that need an operator from those that callers cause, and from the routine of a cluster. */
function recordFault(call: ServerCall, ending: Ending, error: RpcError): void {
  const { faults, definition } = call.served;
  if (isRedirect(error) || REASONS_OF_MOVES.includes(error.reason)) return;
  const isLate = error.reason === 'DEADLINE' || isShed(error);
  if (isLate && hadTooLittleTime(call)) return;
  if (ending === 'stopped' && (!isLate || isEndOfFeed(call, error))) {
    // Many streams end only when their reader leaves, or at the deadline that it has chosen.
    if (call.hasBegun && definition.kind !== 'unary') faults.excused++;
  } else if (isFault(error, definition)) {
    // One bad job is a single failure, however often it is retried.
    if (call.jobCall?.isRetry === true) return;
    faults.record(error, call.host.clock.wallMs(), ending === 'failed' ? call : undefined);
  } else if (call.hasBegun) faults.excused++;
}

/** Whether a running stream of replies has reached its deadline. A job has no reader, so it is meant to finish. */
function isEndOfFeed({ served, hasBegun, jobCall }: ServerCall, { reason }: RpcError): boolean {
  const { kind } = served.definition;
  return reason === 'DEADLINE' && hasBegun && jobCall === undefined && kind !== 'unary' && kind !== 'clientStream';
}

/** Whether a healthy worker would probably have missed the call's deadline too. */
function hadTooLittleTime({ served, trafficClass, hasBegun, startedMs, waitedMs, deadlineMs }: ServerCall): boolean {
  // An overloaded server has no time to compute a median for each call that it sheds.
  const usualMs = hasBegun ? served.calls.medianMs(trafficClass) : 0;
  return deadlineMs - startedMs + waitedMs < Math.max(TIMEOUT_MS_MIN, usualMs);
}

/**
 * Flotilla's own limits are faults, but a handler's `RESOURCE_EXHAUSTED` usually concerns its caller, as a rate limit does. An
 * error that the method declares is one of its results, whatever its code.
 */
function isFault(error: RpcError, method: AnyMethod): boolean {
  const isLimit = error.code === 'RESOURCE_EXHAUSTED' && error.reason !== 'APPLICATION';
  return isLimit || (SERVER_FAULTS.has(error.code) && !declares(method, error));
}

const REASONS_OF_MOVES: readonly RpcReason[] = ['DRAINING', 'ACTOR_LOST', 'PARTITION_LOST'];
/** An ordinary garbage collection can take this long. */
const TIMEOUT_MS_MIN = 10;
const STARTED = { control: 'controlCallsStarted', data: 'dataCallsStarted', bulk: 'bulkCallsStarted' } as const;
