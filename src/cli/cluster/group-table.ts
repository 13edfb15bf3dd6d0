import type { GroupMember, GroupStatus, GroupView, Survey } from '../../admin/index.js';
import { formatDuration } from '../../base/index.js';
import { type Column, formatTable } from '../output/table.js';

interface Row {
  /** What the leader reports about the member. */
  readonly member: GroupMember;
  /** What the member reports about itself; `undefined` when it did not answer. */
  readonly own: GroupStatus | undefined;
}

/** One group as text: a summary, a table with a row for each member, and the directors that did not answer. */
export function formatGroup({ group, leader }: GroupView, { answering, silent }: Survey): string {
  const rows = group.members.map((member): Row => {
    const answer = answering.find(({ status }) => status.id === member.node);
    return { member, own: answer?.status.groups.find(({ id }) => id === group.id) };
  });
  const head = [
    `group ${group.id} (${group.name})`,
    leaderText(group, leader !== undefined),
    `term ${group.term}`,
    `commit ${count(group.commitIndex)} of ${count(group.lastIndex)}`,
    `snapshot ${count(group.snapshotIndex)}`,
  ].join(', ');
  const known = new Set(group.members.map(({ address }) => address));
  // A silent member has its row in the table. Other silent addresses, such as one given with --connect, are listed
  // below it.
  const notes = silent
    .filter(({ address }) => !known.has(address))
    .map(({ address, error }) => `${address} does not answer: ${error.message}`);
  const full = rows
    .filter(({ own }) => own?.isDiskFull === true)
    .map(({ member }) => `the disk of ${member.node} is full: free space in its data directory, or delete keys`);
  return [head, formatTable(COLUMNS, rows), ...full, ...notes].join('\n');
}

function leaderText({ leader }: GroupStatus, answered: boolean): string {
  if (leader === undefined) return 'NO LEADER: too few directors can reach one another';
  return answered ? `leader ${leader}` : `leader ${leader}, which does not answer`;
}

function roleOf({ member, own }: Row): string {
  return own?.role === 'leader' ? 'leader' : member.role;
}

function stateOf({ own }: Row): string {
  if (own === undefined) return 'no answer';
  return own.isDiskFull ? 'disk full' : 'up';
}

function orDash<T>(value: T | undefined, format: (value: T) => string): string {
  return value === undefined ? '-' : format(value);
}

function count(value: number): string {
  return value.toLocaleString('en');
}

const COLUMNS: readonly Column<Row>[] = [
  { title: 'DIRECTOR', value: ({ member }) => member.node },
  { title: 'MEMBER', value: ({ member }) => String(member.id), align: 'right' },
  { title: 'ROLE', value: roleOf },
  { title: 'ADDRESS', value: ({ member }) => orDash(member.address, String) },
  { title: 'STATE', value: stateOf },
  { title: 'MATCH', value: ({ member, own }) => orDash(member.match ?? own?.lastIndex, count), align: 'right' },
  { title: 'APPLIED', value: ({ own }) => orDash(own?.appliedIndex, count), align: 'right' },
  { title: 'LAG', value: ({ own }) => orDash(own?.durableLag, count), align: 'right' },
  {
    title: 'CAUGHT UP',
    value: ({ member }) => orDash(member.isCaughtUp, (isCaughtUp) => (isCaughtUp ? 'yes' : 'no')),
  },
  { title: 'SILENT', value: ({ member }) => orDash(member.silentMs, formatDuration), align: 'right' },
];
