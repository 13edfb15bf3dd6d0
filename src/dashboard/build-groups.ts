import { reportsByGroup } from '../admin/index.js';
import type { NodeAnswer } from './node-answers.js';
import type { GroupMemberView, GroupView } from './snapshot.js';

/** The Raft groups, each as its leader sees it, with what the members say about themselves. */
export function groupsOf(answers: readonly NodeAnswer[]): GroupView[] {
  return reportsByGroup(answers).map((reports) => {
    const { id, name, term, leader, commitIndex, members, lastIndex } = reports[0].group;
    const views = members.map(({ node, role, match }): GroupMemberView => {
      const own = reports.find(({ answer }) => answer.member.id === node)?.group;
      const known = node === leader ? lastIndex : (match ?? own?.lastIndex);
      return {
        node,
        role: node === leader ? 'leader' : role,
        lag: known === undefined ? undefined : Math.max(0, lastIndex - known),
        isDiskFull: own?.isDiskFull ?? false,
        durations: durationsOf(answers, node, name),
      };
    });
    return { id, name, term, leader, commitIndex, members: views };
  });
}

function durationsOf(answers: readonly NodeAnswer[], node: string, name: string): GroupMemberView['durations'] {
  const works = answers.find(({ member }) => member.id === node && member.role === 'director')?.activity?.groups ?? [];
  const own = works.filter(({ group }) => group === name);
  return Object.fromEntries(own.map(({ work, durations: { p50Ms, p99Ms } }) => [work, { p50Ms, p99Ms }]));
}
