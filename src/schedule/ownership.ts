import { hashId } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { ScheduleState } from './state.js';

/**
 * Counts the ready workers from the owner of schedule `name` to worker `id`, in an order that differs for each schedule: 1 for the
 * standby. The owner is the worker that claimed the last occurrence, which proves that it has the timetable and the permissions.
 * Returns 0 for the owner, without a ready owner, and for workers ahead of it, which compete and so spread the schedules.
 */
export function placeOf(id: string, name: string, state: ScheduleState, client: ClusterClient): number {
  if (state.lastRun?.scheduledAtMs !== state.settledUntilMs || state.earlier !== undefined) return 0;
  const rankOf = (worker: string): number => hashId(`${name} ${worker}`);
  const ready = client.workers().filter((worker) => worker.state === 'active' && worker.unready === undefined);
  const ranks = ready.map((worker) => rankOf(worker.id));
  const [ownerRank, ownRank] = [rankOf(state.lastRun.worker), rankOf(id)];
  return ranks.includes(ownerRank) ? ranks.filter((rank) => rank >= ownerRank && rank < ownRank).length : 0;
}
