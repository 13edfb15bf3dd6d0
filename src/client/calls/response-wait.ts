import { RpcError } from '../../base/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallEnvironment } from './environment.js';
import type { Wait } from './waiting-calls.js';

/**
 * Pings a worker before it gets a call. A request that is written to a dead connection may have been executed for all the
 * client knows, whereas a call that has only waited can go anywhere. The wait ends with the worker if it has responded.
 */
export function responseWait({ workers }: CallEnvironment, worker: RemoteWorker, explain?: () => RpcError): Wait {
  const message = `no answer from worker ${worker.record.id} in time; the call was not sent`;
  return {
    explain: explain ?? (() => RpcError.of('DEADLINE', message, { maybeExecuted: false })),
    subscribe(wake) {
      // Otherwise a whole burst would wait for the least loaded worker.
      worker.outstanding += 1;
      workers.probe(worker, (hasAnswered) => {
        // A slow worker misses pings, but its packets show that the connection works.
        wake(hasAnswered || (worker.isConnected && !workers.isQuiet(worker)) ? worker : undefined);
      });
      return () => worker.countEnd();
    },
  };
}
