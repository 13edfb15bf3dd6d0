import { backoffMs, type RpcError } from '../../../base/index.js';
import { noWorker } from '../../balancing/no-worker.js';
import type { WorkerRoute } from '../../balancing/route.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { Wait } from '../waiting-calls.js';
import { Picker, type Step } from './picker.js';

/** Picks the worker that the balancing strategy chooses. */
export class BalancedPicker extends Picker {
  readonly mode = 'balanced';
  private hasAskedUnready = false;
  /** Set once the call has paused for demoted workers to respond. */
  private awaiting: { pauses: number; readonly endMs: number; error: RpcError } | undefined = undefined;

  pick(route: WorkerRoute<RemoteWorker>): Step {
    const { env, options, failedAt } = this.call;
    const worker = env.router.pick(route, options, failedAt) ?? this.pickUnready(route);
    if (worker !== undefined) return worker;
    // A worker that the call has waited for in vain has left the route, but explains the failure best.
    const error =
      (route.workers.length === 0 ? this.awaiting?.error : undefined) ??
      noWorker(route, env.router.known, env.watcher?.lastError);
    return this.awaitDemoted(route, error) ?? error;
  }

  /**
   * Picks an unready worker, once. The worker may have recovered without this client knowing, and it still serves its
   * active actors, which a call by name cannot tell from other methods.
   */
  private pickUnready({ workers }: WorkerRoute<RemoteWorker>): RemoteWorker | undefined {
    if (this.hasAskedUnready) return undefined;
    const { env } = this.call;
    const responsive = workers.filter(
      ({ unready, standing, connection }) =>
        unready !== undefined && !standing.isDraining && standing.responds && connection !== 'unavailable',
    );
    if (responsive.length === 0) return undefined;
    this.hasAskedUnready = true;
    // When a large cluster is unready, rejected calls must not connect the client to all of it.
    const connected = responsive.filter(({ connection }) => connection !== 'idle');
    const asked = env.workers.connectsOnDemand && connected.length > 0 ? connected : responsive;
    return asked[env.random.int(asked.length)];
  }

  /**
   * Pauses while the client finds out whether a demoted worker is alive. Sending the call there instead would turn a
   * certain "not executed" into an unknown outcome whenever the worker is dead.
   */
  private awaitDemoted({ workers }: WorkerRoute<RemoteWorker>, error: RpcError): Wait | undefined {
    const { clock, random, silenceMs } = this.call.env;
    if (!workers.some(({ standing }) => standing.isAwaited)) return undefined;
    this.awaiting ??= { pauses: 0, endMs: clock.nowMs() + silenceMs, error };
    if (clock.nowMs() >= this.awaiting.endMs) return undefined;
    this.awaiting.error = error;
    return { pauseMs: backoffMs(AWAIT_BACKOFF, this.awaiting.pauses++, random.float()), explain: () => error };
  }
}

/** A ping usually takes one round trip, but a silent worker is awaited for `rpc.silenceMs`. */
const AWAIT_BACKOFF = { baseMs: 2, maxMs: 100 };
