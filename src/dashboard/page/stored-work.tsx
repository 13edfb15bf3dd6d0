import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import type { JobAction, StoredWork } from '../snapshot.js';
import { ActionDialog } from './action-dialog.js';
import { count, dateTime } from './format.js';
import { Jobs } from './jobs.js';
import { Mark, Panel, type Staleness, Table } from './panel.js';
import { useAnswer } from './use-answer.js';

/** The panels that come from the key-value store. Each is hidden while it has no rows. */
export function StoredWorkPanels({ hasActions }: { readonly hasActions: boolean }) {
  const [action, setAction] = useState<JobAction | undefined>(undefined);
  // Increases after each action, so that everything that it may have changed is loaded again.
  const [revision, setRevision] = useState(0);
  const { body: work, trouble } = useAnswer<StoredWork>('/dashboard/work', { revision });
  // Without this, panels that could not be loaded would look as if they had no rows.
  if (work === undefined) return trouble === undefined ? null : <NotLoaded trouble={trouble} />;
  return (
    <>
      {work.jobs.length > 0 && (
        <Jobs jobs={work.jobs} trouble={trouble} revision={revision} onAction={hasActions ? setAction : undefined} />
      )}
      {action !== undefined && (
        <ActionDialog
          request={action}
          onSent={() => setRevision((last) => last + 1)}
          onClose={() => setAction(undefined)}
        />
      )}
      {work.actors.length > 0 && <Actors actors={work.actors} trouble={trouble} />}
      {work.partitions.length > 0 && <Partitions partitions={work.partitions} trouble={trouble} />}
      {work.schedules.length > 0 && <Schedules schedules={work.schedules} trouble={trouble} />}
    </>
  );
}

function NotLoaded({ trouble }: { readonly trouble: string }) {
  return (
    <Panel id="jobs" title="Jobs, actors, partitions and schedules">
      <p class="bad">Not loaded: {trouble}</p>
    </Panel>
  );
}

function Actors({ actors, trouble }: Pick<StoredWork, 'actors'> & Staleness) {
  return (
    <Panel id="actors" title="Actors" trouble={trouble}>
      <Table columns={['Type', 'Stored actors', 'Workers', 'State versions', 'Shards without owner']}>
        {actors.map(({ name, storedActors, owners, unownedShards }) => (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>{count(storedActors)}</td>
            <td>{count(owners.length)}</td>
            <td>{[...new Set(owners.map(({ version }) => version))].join(', ') || '–'}</td>
            <td>{unownedShards === 0 ? 0 : <Mark level="warn">{unownedShards}</Mark>}</td>
          </tr>
        ))}
      </Table>
    </Panel>
  );
}

function Partitions({ partitions, trouble }: Pick<StoredWork, 'partitions'> & Staleness) {
  return (
    <Panel id="partitions" title="Partitions" trouble={trouble}>
      <Table columns={['Service', 'Partitions', 'Opening', 'Without owner']}>
        {partitions.map((service) => (
          <Fragment key={service.name}>
            <tr>
              <th scope="row">{service.name}</th>
              <td>{count(service.count)}</td>
              <td>{count(service.opening.length)}</td>
              <td>{count(service.unowned.length)}</td>
            </tr>
            <tr>
              <td colSpan={4} class="tags all">
                {service.owners.map(({ worker, partitions }) => `${worker} (${partitions.length})`).join(', ')}
                {service.problems.map(({ what, todo }) => (
                  <div key={what} class="bad">{`${what}: ${todo}`}</div>
                ))}
              </td>
            </tr>
          </Fragment>
        ))}
      </Table>
    </Panel>
  );
}

function Schedules({ schedules, trouble }: Pick<StoredWork, 'schedules'> & Staleness) {
  return (
    <Panel id="schedules" title="Schedules" trouble={trouble}>
      <Table columns={['Name', 'Timetable', 'Last run', 'Outcome', 'Next run']}>
        {schedules.map(({ name, timetable, lastRun, lastError, nextAtMs, paused }) => (
          <Fragment key={name}>
            <tr>
              <th scope="row">{name}</th>
              <td>{timetable}</td>
              <td>{dateTime(lastRun?.startedAtMs)}</td>
              <td>{lastRun?.outcome ?? '–'}</td>
              <td>{paused ? <Mark level="warn">paused</Mark> : dateTime(nextAtMs)}</td>
            </tr>
            {lastError !== undefined && (
              <tr>
                <td colSpan={5} class="tags all bad">
                  Last error, {dateTime(lastError.scheduledAtMs)}: {lastError.message}
                </td>
              </tr>
            )}
          </Fragment>
        ))}
      </Table>
    </Panel>
  );
}
