import { isRecord } from '../../base/index.js';
import { readUnready } from '../../rpc/index.js';
import type { Router } from '../balancing/router.js';
import { pingWorker } from './health.js';
import type { RemoteWorker } from './remote-worker.js';

/**
 * Returns a function that asks an unready worker once per second whether it has recovered. The registry reports that
 * too, but only while the worker and this client both reach a director.
 */
export function readinessPoller(router: Router<RemoteWorker>): (worker: RemoteWorker, nowMs: number) => void {
  const dueMs = new WeakMap<RemoteWorker, number>();
  return (worker, nowMs) => {
    if (worker.isSilent || nowMs < (dueMs.get(worker) ?? nowMs)) return;
    dueMs.set(worker, nowMs + POLL_MS);
    // Otherwise every client would connect to every unready worker, also to those that it never calls.
    const isUsedFor = (method: string): boolean =>
      router.hasRouted(method) &&
      (worker.connection !== 'idle' || router.subsetOf(router.route(method, undefined)) === undefined);
    if (!worker.record.methods.some(({ name }) => isUsedFor(name))) return;
    pingWorker(worker, {
      resolve: (pong) => {
        if (isRecord(pong) && pong.instance === worker.record.instance) worker.setUnready(readUnready(pong));
      },
      reject: () => undefined,
    });
  };
}

const POLL_MS = 1_000;
