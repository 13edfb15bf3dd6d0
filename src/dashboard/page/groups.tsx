import type { GroupView } from '../snapshot.js';
import { count, ms } from './format.js';
import { Mark, Panel } from './panel.js';

const WORKS = [
  ['proposal', 'Commit', 'from a command to its reply'],
  ['write', 'Write', 'until a write was durable'],
  ['apply', 'Apply', 'applying entries to the state'],
  ['snapshot', 'Snapshot', 'storing a snapshot'],
] as const;

export function Groups({ groups }: { readonly groups: readonly GroupView[] }) {
  return (
    <Panel id="groups" title="Raft groups" note="p99 of the last few minutes, in ms">
      {groups.map((group) => (
        <Group key={group.id} group={group} />
      ))}
    </Panel>
  );
}

function Group({ group: { name, term, leader, commitIndex, members } }: { readonly group: GroupView }) {
  return (
    <div class="table">
      <table>
        <caption>
          <b>{name}</b> term {count(term)}, entry {count(commitIndex)},{' '}
          {leader === undefined ? <Mark level="bad">no leader</Mark> : <>led by {leader}</>}
        </caption>
        <thead>
          <tr>
            <th scope="col">Director</th>
            <th scope="col" class="text">
              Role
            </th>
            <th scope="col" title="entries that the member does not have yet">
              Lag
            </th>
            {WORKS.map(([work, title, meaning]) => (
              <th key={work} scope="col" title={meaning} class={work === 'proposal' || work === 'write' ? '' : 'wide'}>
                {title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {members.map(({ node, role, lag, isDiskFull, durations }) => (
            <tr key={node}>
              <th scope="row">{node}</th>
              <td class="text">{isDiskFull ? <Mark level="bad">disk full</Mark> : role}</td>
              <td class={lag !== undefined && lag > LAG_WARN ? 'bad' : ''}>{lag === undefined ? '–' : count(lag)}</td>
              {WORKS.map(([work]) => (
                <td key={work} class={work === 'proposal' || work === 'write' ? '' : 'wide'}>
                  {ms(durations[work]?.p99Ms)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** A member this far behind serves stale data. */
const LAG_WARN = 1_000;
