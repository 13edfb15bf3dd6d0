import type { Router } from '../balancing/router.js';
import type { RemoteWorker } from './remote-worker.js';
import type { WorkerProbe } from './worker-probe.js';

export interface ReadinessPollerDependencies {
  readonly router: Router<RemoteWorker>;
  /** Whether a director is keeping the client's registry up to date. */
  readonly isRegistryCurrent: () => boolean;
  readonly probeOf: (worker: RemoteWorker) => WorkerProbe | undefined;
  /** Closes the connection to a worker, unless a call uses it. */
  readonly disconnect: (worker: RemoteWorker) => void;
}

/**
 * Asks an unready worker once per second whether it has recovered. The registry reports that too, but only while the
 * worker and this client both reach a director. In a large route, workers without a connection are therefore asked only
 * while the client has no director, and in turns.
 */
export class ReadinessPoller {
  private readonly deps: ReadinessPollerDependencies;
  private readonly dueMs = new WeakMap<RemoteWorker, number>();
  /** When each worker without a connection gets its turn, and the latest of these times. */
  private readonly turnMs = new WeakMap<RemoteWorker, number>();
  private lastTurnMs = Number.NEGATIVE_INFINITY;

  constructor(deps: ReadinessPollerDependencies) {
    this.deps = deps;
  }

  /** Must be called periodically for each worker that is not ready. */
  poll(worker: RemoteWorker, nowMs: number): void {
    const { router, probeOf, disconnect } = this.deps;
    if (!worker.standing.responds || nowMs < (this.dueMs.get(worker) ?? nowMs)) return;
    this.dueMs.set(worker, nowMs + POLL_MS);
    // Otherwise every client would connect to every unready worker, also to those that it never calls.
    const called = worker.record.methods.filter(({ name }) => router.hasRouted(name));
    if (called.length === 0) return;
    const isLarge = called.every(({ name }) => router.subsetOf(router.route(name, undefined)) !== undefined);
    const takesTurns = isLarge && worker.connection === 'idle';
    if (takesTurns && !this.hasTurn(worker, nowMs)) return;
    probeOf(worker)?.ping(POLL_MS, () => {
      if (takesTurns) void Promise.resolve().then(() => disconnect(worker));
    });
  }

  private hasTurn(worker: RemoteWorker, nowMs: number): boolean {
    const turnMs = this.turnMs.get(worker);
    if (turnMs !== undefined) return nowMs >= turnMs && this.turnMs.delete(worker) && !this.deps.isRegistryCurrent();
    if (this.deps.isRegistryCurrent()) return false;
    this.lastTurnMs = Math.max(nowMs, this.lastTurnMs + TURN_MS);
    this.turnMs.set(worker, this.lastTurnMs);
    return false;
  }
}

const POLL_MS = 1_000;
/** Each turn costs a handshake. */
const TURN_MS = 100;
