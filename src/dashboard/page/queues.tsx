import type { ClusterSnapshot } from '../snapshot.js';
import { count } from './format.js';
import { Panel, Table } from './panel.js';

/** The methods with slots or waiting calls. The panel is hidden when there are none. */
export function Queues({ queues, groups }: Pick<ClusterSnapshot, 'queues' | 'groups'>) {
  if (queues.length === 0) return null;
  const hasLeader = groups.some(({ id, leader }) => id === 0 && leader !== undefined);
  const note = hasLeader ? 'now, for all clients' : 'jobs are not counted: there is no leader';
  return (
    <Panel id="queues" title="Queues" note={note}>
      <Table columns={['Method', 'Waiting', 'Oldest wait', 'Busy slots', 'Slots']}>
        {queues.map(({ method, waiting, oldestWaitMs, busySlots, slots, isUnlimited }) => (
          <tr key={method}>
            <th scope="row">{method}</th>
            <td>{count(waiting)}</td>
            <td>{waiting === 0 ? '–' : `${(oldestWaitMs / 1_000).toFixed(1)}\u2009s`}</td>
            <td>{count(busySlots)}</td>
            <td>{isUnlimited ? 'no limit' : count(slots)}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  );
}
