import type { Survey, WaitingGroup } from '../../admin/index.js';

/** One text for each group in which some director does not take part yet; none when every director runs every group. */
export function formatWaitingGroups({ answering }: Survey): string[] {
  const seen = answering.flatMap(({ status }) =>
    (status.waitingGroups ?? []).map((group) => ({ director: status.id, group })),
  );
  const ids = [...new Set(seen.map(({ group }) => group.id))].sort((a, b) => a - b);
  return ids.flatMap((id) => {
    const reports = seen.filter(({ group }) => group.id === id);
    // A director whose options do not name the group calls it `group-ID`.
    const named = reports.find(({ group }) => group.name !== `group-${id}`) ?? reports[0];
    if (named === undefined) return [];
    const lines = reports.flatMap(({ director, group }) => stateAt(director, group));
    return [[`group ${id} (${named.group.name})`, ...new Set(lines)].join('\n')];
  });
}

/** The state of a group as one director reports it. */
function stateAt(director: string, { hasBegun, missing, problem }: WaitingGroup): string[] {
  if (problem !== undefined) return [`${director} does not take part: ${problem}`];
  if (hasBegun) return [`does not run on ${director} yet`];
  if (missing.length === 0) return ['is about to start'];
  return [`waits until these directors are restarted with the group in their options: ${missing.join(', ')}`];
}
