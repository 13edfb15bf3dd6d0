/** Entry point of a director, worker or client with default options. Its argument is the URL of the package to load. */
import { once } from 'node:events';
import { serveRequests } from '../../harness/child.js';
import { ownActivity } from './activity.js';
import type { ClientRequest, DirectorRequest, WorkerRequest } from './messages.js';
import { type Flotilla, type RunningNode, startClient, startDirector, startWorker } from './roles.js';

const [entry = ''] = process.argv.slice(2);
let flotilla: Flotilla;
let node: RunningNode<unknown>;
let observation: AbortController | undefined;

serveRequests({
  load: async () => {
    flotilla = await import(entry);
  },
  startDirector: async (request: DirectorRequest) => {
    node = await startDirector(flotilla, request);
  },
  startWorker: async (request: WorkerRequest) => {
    node = await startWorker(flotilla, request);
  },
  startClient: async (request: ClientRequest) => {
    node = await startClient(flotilla, request);
  },
  observe: (_: undefined, emit) => {
    observation = new AbortController();
    return reportChanges(emit, observation.signal);
  },
  stopObserving: () => observation?.abort(),
  counts: () => node.counts(),
  activity: ownActivity,
});

/** Emits the node's state as JSON whenever it has changed, so a healthy worker sends nothing. */
async function reportChanges(emit: (state: string) => void, signal: AbortSignal): Promise<void> {
  let reported = '';
  const sample = (): void => {
    const state = JSON.stringify(node.state());
    if (state !== reported) emit(state);
    reported = state;
  };
  sample();
  const timer = setInterval(sample, node.sampleIntervalMs);
  await Promise.all([once(signal, 'abort'), ...node.probes.map((probe) => probe.run(signal))]);
  clearInterval(timer);
}
