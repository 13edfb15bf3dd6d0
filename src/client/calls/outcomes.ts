/** What the outcome of an attempt says about its worker. */
import { REASONS, RpcError, SERVER_FAULTS } from '../../base/index.js';
import { isQueueTimeout, isShed, lossBehind, type MethodRef, unreadyReasonOf } from '../../rpc/index.js';
import type { MethodLoad } from '../balancing/load.js';
import { isHealthy } from '../balancing/route.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { isAnswer } from '../workers/worker-probe.js';
import type { CallEnvironment } from './environment.js';
import type { Picker } from './pickers/picker.js';

/** Records that `worker` has answered a call with a result. Successes refill the retry budget. */
export function recordSuccess(env: CallEnvironment, method: MethodRef, worker: RemoteWorker): void {
  env.router.loadOf(method.name)?.onSuccess(worker);
  worker.countAnswer();
  worker.succeededMs = worker.answeredMs;
  worker.outlier.failures = 0;
  env.budget.deposit();
}

/** Records that a call on `worker` has failed. Errors that are the worker's fault count as load, and some towards its ejection. */
export function recordFailure(
  env: CallEnvironment,
  method: MethodRef,
  worker: RemoteWorker,
  error: RpcError,
  picker?: Picker,
): void {
  // The request has never left this client.
  if (isQueueTimeout(error) && error.cause !== undefined) {
    worker.countEnd();
    return;
  }
  const answered = isAnswer(error);
  if (answered) worker.countAnswer();
  else worker.countEnd();
  // One overloaded actor says nothing about its worker.
  if (isShed(error) && !error.maybeExecuted && picker?.mode !== 'owner') env.workers.markOverloaded(worker);
  const isExcused = error.reason === 'DEADLINE' && isTimeoutExcused(worker, picker, env.clock.nowMs());
  // Only this worker gets the calls of a key, so the others might fail them too.
  const isKeyed = picker?.mode === 'owner' || picker?.call.options?.hashKey !== undefined;
  const load = isKeyed ? undefined : env.router.loadOf(method.name);
  if (REASONS[error.reason].againstPeer && !isExcused) {
    if (picker?.isFailureCounted(worker) !== true && isNewFailure(error)) countFailure(env, worker, load, picker);
  } else if (answered) {
    worker.outlier.failures = 0;
    if (isServerError(error)) load?.onFailure(worker);
  }
  if (error.reason === 'DRAINING') worker.setUnready(unreadyReasonOf(error) ?? worker.unready);
}

/**
 * A failure counts towards an ejection only if another worker could have served the call. Otherwise an ejection would not
 * help, and nothing shows that the worker is worse than others. A call without a picker is part of a broadcast.
 */
function countFailure(env: CallEnvironment, worker: RemoteWorker, load?: MethodLoad, picker?: Picker): void {
  const possible = picker === undefined || picker.mode === 'owner' ? [] : picker.call.route().workers;
  if (possible.some((other) => other !== worker && isHealthy(other))) env.workers.countFailure(worker, load);
  else load?.onFailure(worker);
}

/** While the client is open, `CLOSED` means that the channel to one worker was closed. */
export function withClosedChannel(error: RpcError, { record }: RemoteWorker): RpcError {
  if (error.reason !== 'CLOSED') return error;
  const reason = error.maybeExecuted ? 'CONNECTION_LOST' : 'NOT_CONNECTED';
  return RpcError.of(reason, `the connection to worker ${record.id} was closed`, { cause: error });
}

/** Whether a handler has rejected a call with an error that does not blame the request, such as a full disk. */
function isServerError({ reason, code }: RpcError): boolean {
  return REASONS[reason].arrived === 'atHandler' && (SERVER_FAULTS.has(code) || code === 'RESOURCE_EXHAUSTED');
}

/** A lost connection is one failure, however many calls it carried. */
function isNewFailure(error: RpcError): boolean {
  const loss = lossBehind(error);
  if (loss === undefined) return true;
  const isNew = !countedLosses.has(loss);
  countedLosses.add(loss);
  return isNew;
}

const countedLosses = new WeakSet<object>();

/** A call that was in the queue, a mailbox or a backlog may have spent its time there, through no fault of the worker. */
function isTimeoutExcused(worker: RemoteWorker, picker: Picker | undefined, nowMs: number): boolean {
  // With an idle channel, the call has waited for the client's turn to connect.
  if (nowMs < worker.overloadedUntilMs || worker.connection === 'idle') return true;
  if (picker === undefined) return false;
  const { isGranted, mode, call } = picker;
  // The first timeouts of an overload come before any call is shed, but the worker has been completing others.
  const wasProductive = worker.succeededMs > (call.startedAtMs + nowMs) / 2;
  return isGranted || mode === 'owner' || wasProductive || call.options?.isTimeoutUntrusted === true;
}
