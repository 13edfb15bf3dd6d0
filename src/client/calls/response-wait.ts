/**
 * A request that is written to a dead connection may have been executed for all the client knows, whereas a call that has only
 * waited can go anywhere. So a quiet worker is pinged before it gets a call.
 */
import { RpcError } from '../../base/index.js';
import { isIdempotent } from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { type ProbeCallback, probeTimeoutMs } from '../workers/worker-probe.js';
import type { CallView, Picker } from './pickers/picker.js';
import type { Wait } from './waiting-calls.js';

/** Whether a call must wait for a ping before it is sent to a worker. */
export function needsPing(picker: Picker, worker: RemoteWorker): boolean {
  const { env, options, deadlineMs } = picker.call;
  // A grant is as good as a ping, and would expire meanwhile.
  if (picker.slot !== undefined) return false;
  // Calls keep their order, except hedged ones, which must not wait for a slow worker.
  const joins = worker.callsAwaitingPing > 0 && options?.hedgeAfterMs === undefined;
  if (!joins && (!env.workers.isQuiet(worker) || isRepeatable(picker.call))) return false;
  // A ping that is missed must leave time for another worker.
  return deadlineMs - env.clock.nowMs() > probeTimeoutMs(worker.channel);
}

/** The wait for a ping. It ends with the worker if that has responded. */
export function responseWait({ call, mode }: Picker, worker: RemoteWorker, explain?: () => RpcError): Wait {
  const { workers } = call.env;
  const isBound = mode === 'owner' || (call.options?.hashKey !== undefined && !isRepeatable(call));
  const message = `no answer from worker ${worker.record.id} in time; the call was not sent`;
  return {
    explain: explain ?? (() => RpcError.of('DEADLINE', message, { maybeExecuted: false })),
    subscribe(wake) {
      let isWaiting = true;
      const onOutcome: ProbeCallback = (hasAnswered, hasTimedOut) => {
        const { isConnected, retired, standing } = worker;
        const mayRecover = hasTimedOut && isConnected && !retired && !standing.isDemoted && !standing.isDraining;
        // A slow worker misses pings, but its packets show that the connection works.
        if (hasAnswered || (isConnected && !workers.isQuiet(worker))) wake(worker);
        // A stall must not separate a call from its key's worker, or reorder an actor's calls.
        else if (isBound && isWaiting && mayRecover) workers.probe(worker, onOutcome);
        else wake();
      };
      // The call counts as load, or a whole burst would wait for the least loaded worker.
      worker.countStream(1, call.method);
      worker.outstanding += 1;
      worker.callsAwaitingPing += 1;
      workers.probe(worker, onOutcome);
      return () => {
        isWaiting = false;
        worker.callsAwaitingPing -= 1;
        worker.countStream(-1, call.method);
        worker.countEnd();
      };
    },
  };
}

/** A call that can be rescued or retried risks no more on a dead connection than a ping does. */
function isRepeatable({ env, method, options, attempts }: CallView): boolean {
  const isUnary = method.definition.kind === 'unary';
  return isUnary && isIdempotent(method, options) && attempts.hasLeft && env.budget.tokens >= 1;
}
