import type { GroupStatus } from '../admin/index.js';
import type { NodeAnswer } from './node-answers.js';
import type { GroupMemberView, GroupView } from './snapshot.js';

/** The Raft groups, each as its leader sees it, with what the members say about themselves. */
export function groupsOf(answers: readonly NodeAnswer[]): GroupView[] {
  const byId = new Map<number, { readonly group: GroupStatus; readonly node: string }[]>();
  for (const { status, member } of answers) {
    for (const group of status?.groups ?? [])
      byId.set(group.id, [...(byId.get(group.id) ?? []), { group, node: member.id }]);
  }
  return [...byId]
    .sort(([a], [b]) => a - b)
    .flatMap(([id, seen]) => {
      const [best] = [...seen].sort((a, b) => rank(b.group) - rank(a.group));
      if (best === undefined) return [];
      const { name, term, leader, commitIndex, members, lastIndex } = best.group;
      return [
        {
          id,
          name,
          term,
          leader,
          commitIndex,
          members: members.map(({ node, role, match }): GroupMemberView => {
            const own = seen.find((each) => each.node === node)?.group;
            const known = node === leader ? lastIndex : (match ?? own?.lastIndex);
            return {
              node,
              role: node === leader ? 'leader' : role,
              lag: known === undefined ? undefined : Math.max(0, lastIndex - known),
              isDiskFull: own?.isDiskFull ?? false,
              durations: durationsOf(answers, node, name),
            };
          }),
        },
      ];
    });
}

/** A leader that was cut off learns late that it was replaced, so the higher term counts. */
function rank({ role, term, commitIndex }: GroupStatus): number {
  return role === 'leader' ? LEADER_RANK + term : commitIndex;
}

function durationsOf(answers: readonly NodeAnswer[], node: string, name: string): GroupMemberView['durations'] {
  const works = answers.find(({ member }) => member.id === node && member.role === 'director')?.activity?.groups ?? [];
  const own = works.filter(({ group }) => group === name);
  return Object.fromEntries(own.map(({ work, durations: { p50Ms, p99Ms } }) => [work, { p50Ms, p99Ms }]));
}

const LEADER_RANK = 2 ** 52;
