import { systemClock } from '../../../src/system/index.js';
import { bundled } from '../../harness/bundle.js';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import { within } from '../../harness/deadline.js';
import type { Figure } from '../../harness/row.js';
import { CLIENT_CERTIFICATE, type Pod, WORKER_CERTIFICATE } from './application.js';
import { type DeploySetup, measureDeploy, podAt } from './deploy.js';
import type { Fleet } from './fleet.js';

export interface ProcessDeploySetup extends DeploySetup {
  /** Whether all workers run in one process. Each still has its own sockets. */
  readonly sharesProcess: boolean;
}

/** Runs the deploy scenario with real processes and sockets. */
export async function deployProcesses(setup: ProcessDeploySetup, show: (step: string) => void): Promise<Figure[]> {
  const entry = await bundled(new URL('./node-process.js', import.meta.url));
  const children: Child[] = [];
  let hasEnded = false;
  const spawn = (name: string, launcher: readonly string[] = []): Child => {
    // After a failure, the starts of further clients may still be scheduled.
    if (hasEnded) throw new Error('the scenario has ended');
    const child = new Child(name, entry, import.meta.url, [], launcher);
    children.push(child);
    return child;
  };
  try {
    show('loading the workers');
    return await measureDeploy(await startFleet(spawn, setup), setup, show);
  } finally {
    hasEnded = true;
    await Promise.all(children.map((child) => child.stop()));
  }
}

async function startFleet(
  spawn: (name: string, launcher?: readonly string[]) => Child,
  { workers, sharesProcess }: ProcessDeploySetup,
): Promise<Fleet> {
  const certificates = new BenchCertificates();
  const workerTls = await certificates.issue('worker', WORKER_CERTIFICATE);
  const clientTls = await certificates.issue('client', CLIENT_CERTIFICATE);
  const members = await Promise.all(
    ['d1', 'd2', 'd3'].map(async (id) => {
      const child = spawn(id);
      const tls = await certificates.issue('director', id);
      return { id, child, address: await child.request<string>('listen', { id, tls }) };
    }),
  );
  const peers = Object.fromEntries(members.map(({ id, address }) => [id, address]));
  await Promise.all(members.map(({ child }) => child.request('bootstrap', peers)));
  const directors = Object.values(peers);
  const shared = sharesProcess ? spawn('workers') : undefined;
  const hosts = new Map<string, Child>();
  const prepare = async (pod: Pod): Promise<void> => {
    const child = shared ?? spawn(pod.id, LOW_PRIORITY);
    hosts.set(pod.id, child);
    await child.request(sharesProcess ? 'prepareWorker' : 'loaded', { pod, directors, tls: workerTls });
  };
  for (let index = 0; index < workers; index += 1) await Promise.all([podAt(index, 1), podAt(index, 2)].map(prepare));
  return {
    clock: systemClock,
    directors: members.map(({ child }) => ({
      counts: () => child.request('directorCounts'),
      kill: () => child.kill(),
    })),
    startWorker: async (pod) => {
      const child = hosts.get(pod.id) as Child;
      const method = sharesProcess ? 'startPreparedWorker' : 'startWorker';
      await within(START_LIMIT_MS, `the start of ${pod.id}`, child.request(method, { pod, directors, tls: workerTls }));
      return {
        registrations: () => child.request('registrations', pod.id),
        drain: async () => {
          await child.request('drain', pod.id);
          if (!sharesProcess) await child.stop();
        },
      };
    },
    startClient: async () => {
      const child = spawn('client');
      await child.request('startClient', { directors, tls: clientTls });
      return { counts: () => child.request('clientCounts'), stopCalls: () => child.request('stopCalls') };
    },
  };
}

/** The surge of a deploy needs more than two slow cores, and directors would get no more than each worker. */
const LOW_PRIORITY = ['nice', '-n', '15'];
/** By default, a worker waits for its registration forever. */
const START_LIMIT_MS = 120_000;
