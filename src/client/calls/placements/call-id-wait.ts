import { type Clock, LIMITS, type RpcError } from '../../../base/index.js';
import { watchSignals } from '../../../rpc/index.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { PlacedCall } from '../placement.js';

/**
 * Lets the rest of a burst that has used all call ids of a connection wait, in order, until half of them are free. Retrying
 * tens of thousands of calls instead would leave no time to read the replies. Returns false if the call does not wait.
 */
export function waitsForCallId(call: PlacedCall, error: RpcError, worker: RemoteWorker): boolean {
  const { clock, waiting, interrupted } = call.env;
  if (error.reason !== 'CALLS_EXHAUSTED' || worker.outstanding < RESUME_BELOW) return false;
  if (waiting.size >= interrupted.countMax) return false;
  const waiters = waitersByWorker.get(worker) ?? startPolling(worker, clock);
  const fail = (cause: RpcError): void => {
    waiters.delete(call);
    call.giveUp(cause);
  };
  const stop = waiting.watch(call.attempts, watchSignals(call.options), () => error, fail);
  if (stop !== undefined) waiters.set(call, stop);
  return true;
}

function startPolling(worker: RemoteWorker, clock: Clock): Waiters {
  const waiters: Waiters = new Map();
  const poll = (): void => {
    for (const [call, stopWaiting] of waiters) {
      if (worker.outstanding >= RESUME_BELOW) break;
      waiters.delete(call);
      stopWaiting();
      call.begin();
    }
    if (waiters.size === 0) waitersByWorker.delete(worker);
    else clock.setTimer(POLL_MS, poll);
  };
  waitersByWorker.set(worker, waiters);
  clock.setTimer(POLL_MS, poll);
  return waiters;
}

/** Each call with the function that stops watching its deadline and signals. */
type Waiters = Map<PlacedCall, () => void>;

const waitersByWorker = new WeakMap<RemoteWorker, Waiters>();
const RESUME_BELOW = LIMITS.outstandingCallsMax / 2;
const POLL_MS = 20;
