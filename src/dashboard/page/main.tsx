import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { ClusterHistory, ClusterSnapshot } from '../snapshot.js';
import { ClusterMap } from './cluster-map.js';
import { escapeAllText } from './escape.js';
import { Events } from './events.js';
import { FailingCalls } from './failing-calls.js';
import { plural } from './format.js';
import { Groups } from './groups.js';
import { Keys } from './keys.js';
import { Methods } from './methods.js';
import { Queues } from './queues.js';
import { SignIn } from './sign-in.js';
import { StoredWorkPanels } from './stored-work.js';
import { Traffic } from './traffic.js';
import { useAnswer } from './use-answer.js';
import { VerdictLine } from './verdict.js';
import { Workers } from './workers.js';

/** Says which nodes the sums cover; `undefined` if they cover all. */
function sampleOf({ nodes, nodesLeftOut }: ClusterSnapshot): string | undefined {
  return nodesLeftOut === 0 ? undefined : `${nodes.length} of ${plural(nodes.length + nodesLeftOut, 'node')}`;
}

/** Each token gets a new page, which knows nothing of the previous rejection. */
function App() {
  const [attempt, setAttempt] = useState(0);
  return <Page key={attempt} onToken={() => setAttempt(attempt + 1)} />;
}

function Page({ onToken }: { readonly onToken: () => void }) {
  // A hidden tab polls too, because its title shows the verdict.
  const live = useAnswer<ClusterSnapshot>('/dashboard/live', { pauseMs: PAUSE_MS, inBackground: true });
  const { body: snapshot, trouble, status } = live;
  useEffect(() => {
    pageVersion ??= snapshot?.version;
    // The director was replaced by another version, which has its own page.
    if (snapshot !== undefined && snapshot.version !== pageVersion) location.reload();
  }, [snapshot?.version]);
  if (status === 401) return <SignIn onToken={onToken} />;
  return (
    <>
      <VerdictLine snapshot={snapshot} trouble={trouble} />
      {snapshot !== undefined && <Panels snapshot={snapshot} isStale={trouble !== undefined} />}
    </>
  );
}

function Panels({ snapshot, isStale }: { readonly snapshot: ClusterSnapshot; readonly isStale: boolean }) {
  const pauseMs = Math.max(PAUSE_MS, snapshot.nodes.length * HISTORY_PAUSE_MS_PER_NODE);
  const { body: history, trouble } = useAnswer<ClusterHistory>('/dashboard/history', { pauseMs });
  const failing = snapshot.verdict.problems.flatMap(({ calls }) => calls ?? []);
  return (
    <main class={isStale ? 'stale' : ''}>
      <div class="column">
        <ClusterMap snapshot={snapshot} />
        <Groups groups={snapshot.groups} />
        <Events events={snapshot.events} />
        <Traffic history={history} trouble={trouble} sample={sampleOf(snapshot)} />
      </div>
      <div class="column">
        <FailingCalls failing={failing} />
        <Workers
          failing={failing}
          nodes={snapshot.nodes}
          nodesLeftOut={snapshot.nodesLeftOut}
          history={history}
          trouble={trouble}
        />
        <Queues queues={snapshot.queues} groups={snapshot.groups} />
        <StoredWorkPanels hasActions={snapshot.hasActions} />
        <Methods methods={snapshot.methods} failing={failing} sample={sampleOf(snapshot)} />
        {snapshot.metadata !== 'none' && <Keys access={snapshot.metadata} />}
      </div>
    </main>
  );
}

/** The version of the director that sent this page. */
let pageVersion: string | undefined;
const PAUSE_MS = 2_000;
/** The history grows with the cluster, so that of 200 nodes is loaded only every 15 seconds. */
const HISTORY_PAUSE_MS_PER_NODE = 75;

escapeAllText();
render(<App />, document.body);
