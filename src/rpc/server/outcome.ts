import type { RpcError } from '../../base/index.js';
import { isShed } from '../overload/errors.js';
import { isRedirect } from '../sharding.js';
import type { ServerCall } from './server-call.js';

/** `shed` comes before the handler; `stopped` comes from outside the call, as a deadline does. */
export type Ending = 'succeeded' | 'failed' | 'shed' | 'stopped';

/** Counts and audits the end of a call. Only its first ending counts. The duration defaults to the time since its start. */
export function recordEnd(call: ServerCall, ending: Ending, error?: RpcError, handlerMs?: number): void {
  if (call.isEndRecorded) return;
  call.isEndRecorded = true;
  const { server } = call.connectionCalls;
  const durationMs = handlerMs ?? server.clock.nowMs() - call.startedMs;
  if (error === undefined) {
    server.counters.callsSucceeded++;
    call.served.calls.succeeded(call.trafficClass, durationMs);
  } else recordError(call, ending, error, durationMs);
}

function recordError(call: ServerCall, ending: Ending, error: RpcError, durationMs: number): void {
  const { connectionCalls, served, trafficClass, hasStarted } = call;
  const { server } = connectionCalls;
  const isJob = call.jobCall !== undefined;
  const isStream = served.definition.kind !== 'unary' && !isJob;
  const wasShed = ending === 'shed' || (!isJob && isShed(error) && !error.maybeExecuted);
  if (wasShed) server.counters.callsShed++;
  if (!hasStarted && ending === 'shed') return;
  const resumesElsewhere = isStream && error.reason === 'ACTOR_LOST' && served.definition.resume !== undefined;
  if (ending === 'stopped' && !wasShed) server.counters.callsCancelled++;
  if (isRedirect(error) || resumesElsewhere) return;
  if (ending !== 'stopped') server.countFailure(trafficClass);
  if (!isJob) connectionCalls.reportForbidden(call.method, error);
  // A stream has not failed if its reader leaves, or if a drain or a newer connection ends it.
  const hasReaderLeft = ending === 'stopped' && !wasShed && error.reason !== 'DEADLINE' && error.reason !== 'FORBIDDEN';
  if (isStream && (hasReaderLeft || error.reason === 'DRAINING')) return;
  served.calls.failed(trafficClass, error, durationMs);
}
