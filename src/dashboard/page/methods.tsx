import type { FailingCallsView, MethodView } from '../snapshot.js';
import { ErrorLink } from './failing-calls.js';
import { count, ms } from './format.js';
import { Mark, Panel, Table } from './panel.js';

/** Calls by method. Methods that no worker serves come first. */
export function Methods(props: {
  readonly methods: readonly MethodView[];
  readonly failing: readonly FailingCallsView[];
  readonly sample: string | undefined;
}) {
  const { methods, failing, sample } = props;
  const scope = sample === undefined ? '' : `calls on ${sample}, `;
  return (
    <Panel
      id="methods"
      title="Methods"
      note={`${scope}last few minutes, times in ms; Failed includes callers' mistakes`}
    >
      {methods.length === 0 && <p class="note">No worker serves a method.</p>}
      <Table columns={['Method', 'Workers', 'Calls', 'Failed', 'p50', 'p99']}>
        {methods.map((method) => (
          <Row key={method.name} method={method} isFailing={failing.some((each) => each.method === method.name)} />
        ))}
      </Table>
    </Panel>
  );
}

function Row({ method, isFailing }: { readonly method: MethodView; readonly isFailing: boolean }) {
  const { name, workers, calls, failed, p50Ms, p99Ms, missed } = method;
  if (workers === 0) {
    return (
      <tr>
        <th scope="row" colSpan={6}>
          <Mark level="bad">
            no worker serves <code>{name}</code>
            {missed > 0 && <span class="note"> {count(missed)} calls have failed</span>}
          </Mark>
        </th>
      </tr>
    );
  }
  // The count omits calls that were shed before their handler, and old failures of a rare method.
  const linkText = failed > 0 ? count(failed) : 'errors';
  return (
    <tr>
      <th scope="row">{name}</th>
      <td>{workers}</td>
      <td>{count(calls)}</td>
      <td>{isFailing ? <ErrorLink method={name}>{linkText}</ErrorLink> : count(failed)}</td>
      <td>{ms(p50Ms)}</td>
      <td>{ms(p99Ms)}</td>
    </tr>
  );
}
