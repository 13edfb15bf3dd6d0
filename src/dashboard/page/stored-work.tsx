import { Fragment } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { JobAction, StoredWork } from '../snapshot.js';
import { ActionDialog } from './action-dialog.js';
import { count, dateTime } from './format.js';
import { Jobs } from './jobs.js';
import { ask, problemOf } from './live.js';
import { Mark, Panel, Table } from './panel.js';

/** The panels that come from the key-value store. Each is hidden while it has no rows. */
export function StoredWorkPanels({ hasActions }: { readonly hasActions: boolean }) {
  const [work, setWork] = useState<StoredWork | undefined>(undefined);
  const [note, setNote] = useState('');
  const [action, setAction] = useState<JobAction | undefined>(undefined);
  // Increases after each action, so that everything that it may have changed is loaded again.
  const [revision, setRevision] = useState(0);
  useEffect(() => {
    const outdated = new AbortController();
    const { signal } = outdated;
    const load = async (): Promise<void> => {
      try {
        const response = await ask('/dashboard/work', { signal });
        if (response.ok) setWork((await response.json()) as StoredWork);
        setNote(response.ok ? '' : `out of date: ${await problemOf(response)}`);
      } catch {
        if (signal.aborted) return;
        setNote('out of date');
      }
      setTimeout(() => void load(), REFRESH_MS);
    };
    void load();
    return () => outdated.abort();
  }, [revision]);
  if (work === undefined) return null;
  return (
    <>
      {work.jobs.length > 0 && (
        <Jobs jobs={work.jobs} note={note} revision={revision} onAction={hasActions ? setAction : undefined} />
      )}
      {action !== undefined && (
        <ActionDialog
          request={action}
          onSent={() => setRevision((last) => last + 1)}
          onClose={() => setAction(undefined)}
        />
      )}
      {work.actors.length > 0 && <Actors actors={work.actors} note={note} />}
      {work.partitions.length > 0 && <Partitions partitions={work.partitions} note={note} />}
      {work.schedules.length > 0 && <Schedules schedules={work.schedules} note={note} />}
    </>
  );
}

function Actors({ actors, note }: Pick<StoredWork, 'actors'> & { readonly note: string }) {
  return (
    <Panel id="actors" title="Actors" note={note}>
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

function Partitions({ partitions, note }: Pick<StoredWork, 'partitions'> & { readonly note: string }) {
  return (
    <Panel id="partitions" title="Partitions" note={note}>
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

function Schedules({ schedules, note }: Pick<StoredWork, 'schedules'> & { readonly note: string }) {
  return (
    <Panel id="schedules" title="Schedules" note={note}>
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

const REFRESH_MS = 3_000;
