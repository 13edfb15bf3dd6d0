import type { RetryCost, RpcError } from '../../../base/index.js';
import type { WorkerRoute } from '../../balancing/router.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment } from '../environment.js';
import { CallPlacement, causedNoLoad, lacksSlot, leavesUnready, type Placement } from '../placement.js';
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
    if (leavesUnready(this.call, error) || this.waitsForCallId(error)) return true;
    return lacksSlot(error) ? this.queued().onRejected(error, worker) : followsRedirect(this.call, error);
  }

  costOf(error: RpcError): RetryCost {
    return causedNoLoad(error) ? 'free' : 'token';
  }

  protected override failOver(worker: RemoteWorker, route: WorkerRoute<RemoteWorker>): void {
    if (route.isLimited) this.queued().acquire(route);
    else this.call.attempt(worker);
  }

  /** The rest of a burst that has used all call ids of a connection waits for them, which costs no attempt. */
  private waitsForCallId(error: RpcError): boolean {
    const { call } = this;
    const { clock, waiting, interrupted } = call.env;
    if (error.reason !== 'CALLS_EXHAUSTED' || waiting.size >= interrupted.countMax) return false;
    if (clock.nowMs() + 2 * CALL_ID_PAUSE_MS > call.deadlineMs) return false;
    call.pause(CALL_ID_PAUSE_MS);
    return true;
  }

  private queued(): QueuedPlacement {
    return this.call.handOver(new QueuedPlacement(this.call));
  }
}

/** The worker has tens of thousands of calls to do meanwhile. Without jitter, the waiting calls keep their order. */
const CALL_ID_PAUSE_MS = 1_000;
