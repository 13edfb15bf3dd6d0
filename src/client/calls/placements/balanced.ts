import type { RetryCost, RpcError } from '../../../base/index.js';
import type { WorkerRoute } from '../../balancing/route.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment } from '../environment.js';
import { CallPlacement, causedNoLoad, lacksSlot, leavesUnready, type Placement } from '../placement.js';
import { waitsForCallId } from './call-id-wait.js';
import { QueuedPlacement } from './queued/queued.js';
import { followsRedirect } from './sharded.js';

/**
 * Sends each call to the worker that the balancing strategy picks. A call moves to the queue if it has `waitForReady`,
 * or if a worker limits the method's concurrency.
 */
export function balanced({ router }: CallEnvironment): Placement {
  return {
    pickFirst(method, options) {
      if (options?.waitForReady === true) return undefined;
      const route = router.route(method.name, options?.filter);
      return route.isLimited ? undefined : router.pick(route, options);
    },
    place: (call) => (call.options?.waitForReady === true ? new QueuedPlacement(call) : new BalancedPlacement(call)),
  };
}

class BalancedPlacement extends CallPlacement {
  acquire(route: WorkerRoute<RemoteWorker>): void {
    const { call } = this;
    if (route.isLimited) {
      this.queued().acquire(route);
      return;
    }
    const worker = call.env.router.pick(route, call.options, call.failedAt);
    if (worker === undefined) call.onNoWorker(route);
    else call.attempt(worker);
  }

  onRejected(error: RpcError, worker: RemoteWorker): boolean {
    if (leavesUnready(this.call, error) || waitsForCallId(this.call, error, worker)) return true;
    return lacksSlot(error) ? this.queued().onRejected(error, worker) : followsRedirect(this.call, error);
  }

  costOf(error: RpcError): RetryCost {
    return causedNoLoad(error) ? 'free' : 'token';
  }

  protected override failOver(worker: RemoteWorker, route: WorkerRoute<RemoteWorker>): void {
    if (route.isLimited) this.queued().acquire(route);
    else this.call.attempt(worker);
  }

  private queued(): QueuedPlacement {
    return this.call.handOver(new QueuedPlacement(this.call));
  }
}
