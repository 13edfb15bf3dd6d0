import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import type { ClusterHistory, FailingCallsView, NodeView, WorkerHistory } from '../snapshot.js';
import { Chart, Sparkline } from './chart.js';
import { ErrorLink } from './failing-calls.js';
import { ms, percent, plural, rate } from './format.js';
import { Mark, Panel, Table } from './panel.js';

const FIGURES = [
  { column: 'callsPerS', title: 'Calls/s', now: ({ callsPerS }: NodeView) => rate(callsPerS), format: rate },
  { column: 'failuresPerS', title: 'Failed/s', now: ({ failuresPerS }: NodeView) => rate(failuresPerS), format: rate },
  { column: 'p99Ms', title: 'p99 ms', now: ({ p99Ms }: NodeView) => ms(p99Ms), format: ms },
  { column: 'load', title: 'Load', now: ({ load }: NodeView) => percent(load), format: percent, top: 1 },
] as const;

/** Each worker with its last hour. Unhealthy workers come first, and those that are gone last. */
export function Workers(props: {
  readonly nodes: readonly NodeView[];
  readonly nodesLeftOut: number;
  readonly failing: readonly FailingCallsView[];
  readonly history: ClusterHistory | undefined;
  /** Why the history is out of date. */
  readonly trouble: string | undefined;
}) {
  const { nodes, nodesLeftOut, failing, history, trouble } = props;
  const [open, setOpen] = useState<string | undefined>(undefined);
  const [isExpanded, setIsExpanded] = useState(false);
  const failingOn = ({ id }: NodeView) => failing.find(({ workers }) => workers.includes(id))?.method;
  const isUnhealthy = (node: NodeView): boolean => (problemOf(node) ?? failingOn(node)) !== undefined;
  const workers = nodes
    .filter(({ role }) => role === 'worker')
    .sort((a, b) => Number(isUnhealthy(b)) - Number(isUnhealthy(a)));
  const ids = new Set(workers.map(({ id }) => id));
  const gone = Object.keys(history?.workers ?? {}).filter((id) => !ids.has(id));
  const rows = [
    ...workers.map((worker) => ({ id: worker.id, worker })),
    ...gone.map((id) => ({ id, worker: undefined })),
  ];
  const shown = isExpanded ? rows : rows.slice(0, COLLAPSED_ROWS);
  return (
    <Panel id="workers" title="Workers" note="now and over the last hour" trouble={trouble}>
      {workers.length === 0 && <Mark level="bad">no worker is registered</Mark>}
      <Table columns={['Worker', ...FIGURES.map(({ title }) => title)]}>
        {shown.map(({ id, worker }) => (
          <Fragment key={id}>
            <Row
              id={id}
              worker={worker}
              failingMethod={worker && failingOn(worker)}
              history={history?.workers[id]}
              isOpen={open === id}
              onOpen={() => setOpen(open === id ? undefined : id)}
            />
            {worker !== undefined && <Reason worker={worker} />}
            {worker !== undefined && <Tags worker={worker} isOpen={open === id} />}
            {open === id && history !== undefined && <Details id={id} worker={worker} history={history} />}
          </Fragment>
        ))}
      </Table>
      {rows.length > COLLAPSED_ROWS && (
        <button type="button" onClick={() => setIsExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show all ${rows.length}`}
        </button>
      )}
      {nodesLeftOut > 0 && (
        <p class="note">and {plural(nodesLeftOut, 'more worker')}, which `flotilla top --once` shows</p>
      )}
    </Panel>
  );
}

function Row(props: {
  readonly id: string;
  /** Missing for a worker that is gone. */
  readonly worker: NodeView | undefined;
  readonly failingMethod: string | undefined;
  readonly history: WorkerHistory | undefined;
  readonly isOpen: boolean;
  readonly onOpen: () => void;
}) {
  const { id, worker, failingMethod, history, isOpen, onOpen } = props;
  const trouble = worker && problemOf(worker);
  return (
    <tr class={trouble === undefined ? '' : 'trouble'}>
      <th scope="row">
        <button type="button" class="open" aria-expanded={isOpen} onClick={onOpen}>
          {id}
        </button>
        {trouble !== undefined && <Mark level="bad">{trouble}</Mark>}
        {failingMethod !== undefined && (
          <ErrorLink method={failingMethod}>
            <Mark level="bad">calls fail</Mark>
          </ErrorLink>
        )}
        {worker?.state === 'draining' && <span class="note"> draining</span>}
        {worker === undefined && <span class="note"> gone</span>}
      </th>
      {FIGURES.map((figure) => (
        <td key={figure.column}>
          <Sparkline
            values={history?.[figure.column]}
            {...('top' in figure ? { top: figure.top } : {})}
            label={`${figure.title} of ${id} in the last hour`}
          />
          <span class="figure">{worker === undefined ? '–' : figure.now(worker)}</span>
        </td>
      ))}
    </tr>
  );
}

function Reason({ worker }: { readonly worker: NodeView }) {
  if (worker.unready === undefined) return null;
  return (
    <tr>
      <td colSpan={FIGURES.length + 1} class="note tags all">
        {worker.unready}
      </td>
    </tr>
  );
}

/** One line of a worker's tags, or all of them when it is open. */
function Tags({ worker, isOpen }: { readonly worker: NodeView; readonly isOpen: boolean }) {
  const tags = Object.entries(worker.tags).map(([name, value]) => `${name}=${value}`);
  if (tags.length === 0) return null;
  return (
    <tr>
      <td colSpan={FIGURES.length + 1} class={isOpen ? 'note tags all' : 'note tags'}>
        {tags.join(', ')}
      </td>
    </tr>
  );
}

/** The last hour of one worker in charts with axes. */
function Details(props: {
  readonly id: string;
  readonly worker: NodeView | undefined;
  readonly history: ClusterHistory;
}) {
  const { id, worker, history } = props;
  const own = history.workers[id];
  return (
    <tr class="details">
      <td colSpan={FIGURES.length + 1}>
        {worker !== undefined && (
          <p class="note">
            {worker.address}, version {worker.version ?? 'unknown'}
            {worker.inFlight !== undefined && `, ${plural(worker.inFlight, 'call')} in flight`}
          </p>
        )}
        {own !== undefined && (
          <div class="charts">
            {FIGURES.map(({ column, title, format }) => (
              <Chart
                key={column}
                label={`${title} of ${id}`}
                endMs={own.endMs}
                stepMs={history.stepMs}
                series={[{ label: title, values: own[column], format }]}
              />
            ))}
          </div>
        )}
      </td>
    </tr>
  );
}

function problemOf({ state, delayMs = 0 }: NodeView): string | undefined {
  if (state === 'starved') return `starved: ${ms(delayMs)} ms late`;
  return state === 'well' || state === 'draining' ? undefined : state;
}

const COLLAPSED_ROWS = 12;
