import type { DirectorMachine } from './director-machine.js';
import { REGISTERED_MS } from './limits.js';
import { connectedSinceMs, type Majority, togetherSinceMs } from './majority.js';
import type { WorkerMachine } from './worker-machine.js';
import type { World } from './world.js';

/** Checks that running workers that can renew their leases stay in the registry. */
export class Registrations {
  private readonly world: World;
  /** The workers that a leader has had in its registry, by id. */
  private readonly known = new Map<string, string>();
  /**
   * When the id of a worker was last in the registry. A twin may take it while the worker is down, even through a
   * request that arrives late.
   */
  private readonly takenMs = new Map<string, number>();
  /** The newest term that had a leader, and since when. */
  private newest = { term: 0, sinceMs: 0 };

  constructor(world: World) {
    this.world = world;
  }

  /** Call this periodically. Returns the violation, if any. */
  check({ directors, sinceMs }: Majority): string | undefined {
    const { world } = this;
    const leader = world.leader;
    if (leader?.director === undefined) return undefined;
    const term = leader.metadata?.group.leadership.term ?? 0;
    if (term < this.newest.term) return undefined; // It was paused, and does not know yet that it was deposed.
    if (term > this.newest.term) this.newest = { term, sinceMs: world.nowMs };
    const records = leader.director.workers();
    const registered = new Map(records.map(({ id, instance }) => [id as string, instance]));
    const latestMs = world.links.agoMs(REGISTERED_MS);
    const isSettled = directors.includes(leader) && Math.max(sinceMs, this.newest.sinceMs) <= latestMs;
    for (const worker of world.workers) {
      const instance = worker.worker?.instance;
      if (instance === undefined) continue;
      const present = registered.get(worker.id);
      const isTwin = world.twins.some(({ host }) =>
        records.some(({ id, address }) => id === worker.id && address.host === host),
      );
      if (isTwin) world.twinListedMs = world.nowMs;
      if (present === instance || isTwin) this.takenMs.set(worker.id, world.nowMs);
      if (present === instance) {
        this.known.set(worker.id, instance);
        continue;
      }
      if (isSettled && (this.takenMs.get(worker.id) ?? 0) <= latestMs && this.canRegister(worker, directors)) {
        return `${worker.id} is well and connected with a majority, but not registered`;
      }
      if (this.known.get(worker.id) !== instance) continue;
      if (!this.canRenew(worker, present === undefined ? LOST_MS : REGISTERED_MS)) {
        // The registration was lost legitimately, regardless of which directors exist later.
        this.known.delete(worker.id);
        continue;
      }
      return present === undefined
        ? `${worker.id} has lost its registration although it lives and is connected with all directors`
        : `another process has taken the registration of ${worker.id}, which lives and is connected with all directors`;
    }
    return undefined;
  }

  /** Whether a worker has been connected long enough to a majority, and to a director that it knows. */
  private canRegister(worker: WorkerMachine, majority: readonly DirectorMachine[]): boolean {
    const { world } = this;
    // A new worker must first receive the access rules.
    const forMs = worker.hasJoined ? REGISTERED_MS : LOST_MS;
    const isSince = (directors: readonly DirectorMachine[]) =>
      togetherSinceMs(world, [worker, ...directors]) <= world.nowMs - forMs;
    return isSince(majority) && worker.knownDirectors.some((director) => isSince([director]));
  }

  /**
   * Whether a worker could keep its lease, because it has been healthy and connected for a while. Paused directors are
   * no excuse, since nobody can renew during that time and it must not count. But a worker may try two directors in a
   * row that have just exited, and then its lease expires.
   */
  private canRenew(worker: WorkerMachine, forMs: number): boolean {
    const { world } = this;
    const { directors, nowMs, operator } = world;
    // A lease restarts when a director returns, and a handshake with its old address may take as long again.
    const isRecent = (atMs: number) => atMs > nowMs - 2 * REGISTERED_MS;
    const removed = operator.isBusy || isRecent(operator.changedMs) ? 1 : 0;
    const ended = directors.filter(({ endedMs }) => isRecent(endedMs)).length;
    if (removed + ended >= Math.min(2, directors.length)) return false;
    return Math.max(worker.healthySinceMs, connectedSinceMs(world, [worker, ...directors])) <= nowMs - forMs;
  }
}

/** The time for a new worker to register, and for a worker to detect a lease that it lost while unhealthy. */
const LOST_MS = 10_000;
