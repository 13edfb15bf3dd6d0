import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ClusterSnapshot } from '../snapshot.js';
import { ClusterMap } from './cluster-map.js';
import { escapeAllText } from './escape.js';
import { Events } from './events.js';
import { FailingCalls } from './failing-calls.js';
import { plural } from './format.js';
import { Groups } from './groups.js';
import { Keys } from './keys.js';
import { follow, type LiveState, session } from './live.js';
import { Methods } from './methods.js';
import { Queues } from './queues.js';
import { StoredWorkPanels } from './stored-work.js';
import { Traffic } from './traffic.js';
import { VerdictLine } from './verdict.js';
import { Workers } from './workers.js';

/** Prompts for the director's token. */
function SignIn({ onToken }: { readonly onToken: () => void }) {
  const wasWrong = session.token !== null;
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    const field = (event.currentTarget as HTMLFormElement).elements.namedItem('token') as HTMLInputElement;
    session.token = field.value.trim();
    onToken();
  };
  return (
    <form class="sign-in" onSubmit={submit}>
      <h1>Flotilla</h1>
      <label for="token">Token of this director</label>
      <input id="token" name="token" type="password" autocomplete="current-password" required />
      {wasWrong && <p class="mark bad">The director does not accept this token.</p>}
      <button type="submit">Show the cluster</button>
      <p class="note">It is in the file that the director was started with: --http-token FILE.</p>
    </form>
  );
}

/** Says which nodes the sums cover; `undefined` if they cover all. */
function sampleOf({ nodes, nodesLeftOut }: ClusterSnapshot): string | undefined {
  return nodesLeftOut === 0 ? undefined : `${nodes.length} of ${plural(nodes.length + nodesLeftOut, 'node')}`;
}

function Page() {
  const [state, setState] = useState<LiveState>({ connection: 'connecting' });
  const [attempt, setAttempt] = useState(0);
  useEffect(() => follow((change) => setState((before) => ({ ...before, ...change }))), [attempt]);
  const { snapshot, history, connection } = state;
  if (connection === 'unauthorized') return <SignIn onToken={() => setAttempt(attempt + 1)} />;
  const failing = snapshot?.verdict.problems.flatMap(({ calls }) => calls ?? []) ?? [];
  return (
    <>
      <VerdictLine state={state} />
      {snapshot !== undefined && (
        <main class={connection === 'lost' ? 'stale' : ''}>
          <div class="column">
            <ClusterMap snapshot={snapshot} />
            <Groups groups={snapshot.groups} />
            <Events events={snapshot.events} />
            <Traffic history={history} sample={sampleOf(snapshot)} />
          </div>
          <div class="column">
            <FailingCalls failing={failing} />
            <Workers failing={failing} nodes={snapshot.nodes} nodesLeftOut={snapshot.nodesLeftOut} history={history} />
            <Queues queues={snapshot.queues} />
            <StoredWorkPanels hasActions={snapshot.hasActions} />
            <Methods methods={snapshot.methods} failing={failing} sample={sampleOf(snapshot)} />
            <Keys access={snapshot.metadata} />
          </div>
        </main>
      )}
    </>
  );
}

escapeAllText();
render(<Page />, document.body);
