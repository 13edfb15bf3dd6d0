import { type Clock, LIMITS, type RpcError } from '../../base/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { Wait, Wake } from './waiting-calls.js';

/** Whether in-flight calls use the ids of a worker's connection. Otherwise abandoned ones do, which may never be answered. */
export function isInBurst({ outstanding }: RemoteWorker): boolean {
  return outstanding >= LIMITS.outstandingCallsMax / 2;
}

/**
 * Lets the rest of a burst that has used all call ids of a connection wait, in order, until half of them are free. Retrying
 * tens of thousands of calls instead would leave no time to read the replies.
 */
export function callIdWait(worker: RemoteWorker, error: RpcError, clock: Clock): Wait {
  return {
    explain: () => error,
    subscribe(wake) {
      const waiters = waitersByWorker.get(worker) ?? startPolling(worker, clock);
      waiters.add(wake);
      return () => waiters.delete(wake);
    },
  };
}

function startPolling(worker: RemoteWorker, clock: Clock): Set<Wake> {
  const waiters = new Set<Wake>();
  const poll = (): void => {
    for (const wake of waiters) {
      if (isInBurst(worker)) break;
      wake();
    }
    if (waiters.size === 0) waitersByWorker.delete(worker);
    else clock.setTimer(POLL_MS, poll);
  };
  waitersByWorker.set(worker, waiters);
  clock.setTimer(POLL_MS, poll);
  return waiters;
}

const waitersByWorker = new WeakMap<RemoteWorker, Set<Wake>>();
const POLL_MS = 20;
