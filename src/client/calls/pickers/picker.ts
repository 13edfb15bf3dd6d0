import type { Attempts, RpcError } from '../../../base/index.js';
import type { ClusterCallOptions, MethodRef, QueueBudget, TimedCall } from '../../../rpc/index.js';
import type { WorkerRoute } from '../../balancing/route.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { CallEnvironment } from '../environment.js';
import type { Slot } from '../queue/subqueue.js';
import type { Mode } from '../retry-rules.js';
import type { Wait } from '../waiting-calls.js';

/** What a call does next: it is sent to a worker, waits or fails. */
export type Step = RemoteWorker | Wait | RpcError;

/** Finds the workers for the attempts of one call. It only answers, and `CallLoop` takes the step. */
export abstract class Picker {
  abstract readonly mode: Mode;
  /** Whether the current attempt was sent with a slot that the call waited for. */
  isGranted = false;
  /** That slot, until the attempt has ended. */
  slot: Slot | undefined = undefined;
  readonly call: CallView;

  constructor(call: CallView) {
    this.call = call;
  }

  abstract pick(route: WorkerRoute<RemoteWorker>): Step;

  /** Picks among the workers at which the call has not failed; `undefined` if there is none. */
  failOver(route: WorkerRoute<RemoteWorker>): Step | undefined {
    const { env, options, failedAt } = this.call;
    return env.router.pick(route, options, failedAt);
  }

  /** The pause after a failure, or the call's error if no time is left for another attempt. */
  backOff(error: RpcError): Step {
    const { env, attempts } = this.call;
    const pauseMs = attempts.pauseMs(error, env.clock.nowMs(), env.random.float());
    return pauseMs === undefined ? error : { pauseMs, explain: () => error };
  }

  /** Called when the call is done with a worker that was picked for it. */
  onEnd(_worker: RemoteWorker, error: RpcError | undefined): void {
    this.slot?.release(error !== undefined);
    this.slot = undefined;
  }

  /** Whether a hedge or rescue may go to another worker. */
  allowsExtraAttempt(): boolean {
    return true;
  }

  /** Whether another call has already counted this attempt's failure against the worker. */
  isFailureCounted(_worker: RemoteWorker): boolean {
    return false;
  }
}

/** What others may know about a call that `CallLoop` owns. */
export interface CallView extends TimedCall {
  readonly env: CallEnvironment;
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly attempts: Attempts;
  readonly queueBudget?: QueueBudget | undefined;
  /** The workers where the call has failed since its last backoff. */
  readonly failedAt: readonly RemoteWorker[] | undefined;
  /** The encoded input of a unary call. */
  readonly input: unknown;
  /** The workers that serve the method and match the filter. */
  route(): WorkerRoute<RemoteWorker>;
  count(counter: 'retries' | 'retriesDenied'): void;
}
