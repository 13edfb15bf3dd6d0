import type { ClusterHistory } from '../snapshot.js';
import { Chart, Sparkline } from './chart.js';
import { bytes, rate } from './format.js';
import { Panel } from './panel.js';

const CLASSES = [
  ['control', 'votes, heartbeats, leases', [1, 3]],
  ['data', 'calls and log entries', undefined],
  ['bulk', 'snapshots, large payloads', [6, 3]],
] as const;

/** The load on each traffic class, summed over the polled nodes. */
export function Traffic(props: {
  readonly history: ClusterHistory | undefined;
  readonly trouble: string | undefined;
  readonly sample: string | undefined;
}) {
  const { history, trouble, sample = 'all nodes' } = props;
  return (
    <Panel id="traffic" title="Traffic classes" note={`${sample}, last hour`} trouble={trouble}>
      {history?.steps === 0 && <p class="note">The first figures appear 15 seconds after a node has started.</p>}
      {history !== undefined && history.steps > 0 && <Classes history={history} />}
    </Panel>
  );
}

function Classes({ history: { classes, endMs, stepMs } }: { readonly history: ClusterHistory }) {
  return (
    <>
      <div class="table">
        <table>
          <thead>
            <tr>
              <th scope="col">Class</th>
              <th scope="col">Calls/s</th>
              <th scope="col">Bytes/s</th>
              <th scope="col" class="wide">
                <span class="hidden">Last hour</span>
              </th>
              <th scope="col" class="text">
                Carries
              </th>
            </tr>
          </thead>
          <tbody>
            {CLASSES.map(([name, carries]) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>{rate(classes[name].at(-1))}</td>
                <td>{bytes(classes[`${name}Bytes`].at(-1) ?? 0)}</td>
                <td class="wide">
                  <Sparkline values={classes[name]} label={`${name} calls in the last hour`} />
                </td>
                <td class="text note">{carries}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <Chart
        label="bytes per second in the last hour"
        endMs={endMs}
        stepMs={stepMs}
        series={CLASSES.map(([name, , dash]) => ({
          label: name,
          values: classes[`${name}Bytes`],
          dash,
          format: perSecond,
        }))}
      />
    </>
  );
}

function perSecond(value: number): string {
  return `${bytes(value)}/s`;
}
