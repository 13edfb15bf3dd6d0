import type { Survey } from '../ask-directors.js';
import type { ClusterMember, WorkerRestart } from '../cluster-service.js';
import { groupBy } from '../group-by.js';
import { certificateAdvice } from './certificates.js';
import { onsetMs } from './onset.js';
import { type Problem, plural } from './problem.js';

/** Workers that keep restarting without a drain. The directors count the restarts; see `WorkerRestart`. */
export function crashLoops({ answering }: Survey, members: readonly ClusterMember[], wallMs: number): Problem[] {
  const restarts = answering
    .flatMap(({ status }) => status.events ?? [])
    .flatMap(({ restart }) => restart ?? [])
    .sort((a, b) => a.untilMs - b.untilMs || a.count - b.count);
  const registered = new Set(members.map(({ id }) => id));
  const lost = new Set(answering.flatMap(({ status }) => status.lostWorkers ?? []).map(({ id }) => id));
  const latest = new Map<string, WorkerRestart>();
  for (const restart of restarts) {
    const { worker, previous } = restart;
    // A worker that seemed to be replaced under another id has only lost its lease.
    if (worker !== previous && registered.has(previous)) continue;
    latest.delete(previous);
    latest.set(worker, restart);
  }
  return [...latest.values()]
    .filter(({ count, untilMs }) => count >= LOOP_RESTARTS_MIN && wallMs < untilMs)
    .filter(({ worker }) => registered.has(worker) || lost.has(worker))
    .map(({ worker, count, sinceMs }) => ({
      state: 'degraded',
      what: `worker ${worker} is in a crash loop: it has restarted ${count} times without a drain`,
      todo: 'read the end of the log of its previous process, and check its memory limit',
      sinceMs,
    }));
}

/** A site may lose many workers at the same time, so they share one line. */
export function lostWorkers({ answering }: Survey, wallMs: number): Problem[] {
  const expired = new Set(answering.flatMap(({ status }) => status.expiredWorkers ?? []));
  const all = answering.flatMap(({ status }) => status.lostWorkers ?? []).filter(({ id }) => !expired.has(id));
  // Only the director at which a worker has renewed its lease knows its certificate, so its report comes last and wins.
  const reports = [...all, ...all.filter(({ rejection }) => rejection !== undefined)];
  const lost = [...new Map(reports.map((worker) => [worker.id, worker])).values()];
  const rejected = lost.flatMap(({ id, address, agoMs, rejection }): Problem[] => {
    const what = `worker ${id} at ${address} was removed, because ${rejection}`;
    if (rejection === undefined) return [];
    return [{ state: 'degraded', what, todo: certificateAdvice(rejection), sinceMs: wallMs - agoMs }];
  });
  const [first, ...others] = lost.filter(({ rejection }) => rejection === undefined);
  if (first === undefined) return rejected;
  const { id, address, agoMs } = first;
  const more = others.length === 0 ? '' : ` (and ${plural(others.length, 'other worker')})`;
  const what = `worker ${id} at ${address} has exited or is unresponsive, and was removed${more}`;
  const todo =
    'check its process, its log and the load on its machine; then restart it, or, if it runs, check its path to the directors';
  return [...rejected, { state: 'degraded', what, todo, sinceMs: wallMs - agoMs }];
}

export function workersIn(survey: Survey, members: readonly ClusterMember[]): Problem[] {
  const { answering } = survey;
  const workers = members.filter(({ role }) => role === 'worker');
  const todo = 'start one: `flotilla worker`';
  // A cluster that replaces etcd needs no workers.
  if (workers.length === 0 && members.length > 0 && !answering.some(({ status }) => status.servesEtcd)) {
    const hasLost = answering.some(({ status }) => status.lostWorkers !== undefined);
    const unless = hasLost ? ', unless a removed worker still runs' : '';
    const what = `no worker is registered, so no call is served${unless}`;
    return [{ state: 'down', what, todo }];
  }
  if (workers.length > 0 && workers.every(({ state }) => state === 'draining')) {
    return [{ state: 'down', what: 'all workers are draining, so no new call is served', todo }];
  }
  return workers
    .filter(({ liveness = 'alive' }) => liveness !== 'alive')
    .map(({ id, address, liveness }) => ({
      state: 'degraded',
      what: `worker ${id} at ${address} is ${liveness}: it answers late or not at all`,
      todo: 'check the load on its machine, and `flotilla top`',
      sinceMs: onsetMs(survey, `worker ${id}`, ['suspected']),
    }));
}

/** A shared dependency can make many workers unready, so those with the same reason share one line. */
export function unreadyWorkers(survey: Survey, members: readonly ClusterMember[]): Problem[] {
  const active = members.filter(({ role, state }) => role === 'worker' && state === 'active');
  const isDown = active.every(({ unready }) => unready !== undefined);
  return [...groupBy(active, ({ unready }) => unready)].map(([reason, [{ id }, ...others]]) => {
    const who =
      others.length === 0 ? `worker ${id} is` : `worker ${id} and ${plural(others.length, 'other worker')} are`;
    return {
      state: isDown ? 'down' : 'degraded',
      what: `${who} not ready (${reason})`,
      todo: "see the worker's log and fix the cause; it then takes work again automatically",
      sinceMs: onsetMs(survey, `worker ${id}`, ['unready']),
    };
  });
}

/** Each client reports to one director only, so the reports of all directors are combined. */
export function missingMethods({ answering }: Survey): Problem[] {
  const methods = new Set(answering.flatMap(({ status: { missing = [] } }) => missing.map(({ method }) => method)));
  return [...methods].map((method) => ({
    state: 'degraded',
    what: `no worker serves \`${method}\`, but clients call it`,
    todo: 'start a worker with it: `flotilla worker --service FILE`; or correct the name in the clients',
  }));
}

const LOOP_RESTARTS_MIN = 3;
