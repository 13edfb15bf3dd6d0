import { nearest, RpcError } from '../../base/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { workerIdIn } from './filter.js';
import { filterAdvice } from './filter-advice.js';
import type { WorkerRoute } from './route.js';

/**
 * Returns the error of a call for which no worker could be picked. It distinguishes a wrong name (`METHOD_UNKNOWN`)
 * from workers that are missing or do not accept calls (`NO_WORKER`), and suggests a name that workers serve.
 *
 * @param all every worker that the client knows
 * @param registryError why the client cannot follow the registry, if it cannot
 */
export function noWorker(
  route: WorkerRoute<RemoteWorker>,
  all: readonly RemoteWorker[],
  registryError?: RpcError,
): RpcError {
  // When a CA expires, the workers lose their leases, so only the rejection by a director still shows the cause.
  const cause = registryError?.reason === 'UNAUTHENTICATED' ? `; ${registryError.message}` : '';
  const { method, filterText, workers } = route;
  const which = `serves ${method}${filterText === undefined ? '' : ` and matches ${JSON.stringify(filterText)}`}`;
  if (workers.length > 0) {
    const message = `no worker that ${which} accepts calls at the moment (${workers.length} known)`;
    return RpcError.of('NO_WORKER', message + unreadyNote(workers) + missingNote(workers) + cause);
  }
  const id = workerIdIn(filterText);
  const named = id === undefined ? undefined : all.find(({ record }) => record.id === id);
  if (id !== undefined && named?.record.methods.some(({ name }) => name === method) !== true) {
    const why = named === undefined ? 'is not in the cluster, so it cannot serve' : 'does not serve';
    return RpcError.of('NO_WORKER', `worker ${id} ${why} ${method}${cause}`);
  }
  const names = servedNames(all);
  if (names.has(method)) {
    const serving = all.filter(({ record }) => record.methods.some(({ name }) => name === method));
    const advice = filterAdvice(
      filterText ?? '',
      serving.map(({ record }) => record.tags),
    );
    return RpcError.of('NO_WORKER', `no worker ${which}${advice}`);
  }
  const similar = nearest(method, [...names]);
  const hint = similar === undefined ? '' : `; did you mean ${similar}?`;
  const isServiceThere = [...names].some((name) => isSameService(name, method));
  return RpcError.of(isServiceThere ? 'METHOD_UNKNOWN' : 'NO_WORKER', `no worker serves ${method}${hint}${cause}`);
}

/** Whether two full method names belong to one service. */
export function isSameService(name: string, other: string): boolean {
  const service = other.slice(0, other.lastIndexOf('.') + 1);
  return name.startsWith(service) && !name.includes('.', service.length);
}

/** Returns the end of an error message that names the reason of an unready worker. Empty if all are ready. */
export function unreadyNote(workers: readonly RemoteWorker[]): string {
  const [first, ...others] = workers.filter(({ unready }) => unready !== undefined);
  if (first === undefined) return '';
  const who = others.length === 0 ? `${first.record.id} is` : `${first.record.id} and ${others.length} more are`;
  return `; ${who} not ready: ${first.unready}`;
}

function missingNote(workers: readonly RemoteWorker[]): string {
  const { length } = workers.filter(({ standing }) => standing.presence !== 'running');
  return length === 0 ? '' : `; workers that have lost their lease and do not respond: ${length}`;
}

/** The names of all methods that workers serve. Cached per worker list, because many calls may fail. */
function servedNames(all: readonly RemoteWorker[]): ReadonlySet<string> {
  let names = namesOf.get(all);
  if (names === undefined) {
    names = new Set(all.flatMap(({ record }) => record.methods.map(({ name }) => name)));
    namesOf.set(all, names);
  }
  return names;
}

const namesOf = new WeakMap<readonly RemoteWorker[], ReadonlySet<string>>();
