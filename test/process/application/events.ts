import { setTimeout as sleep } from 'node:timers/promises';
import { CLIENT_HOST, type Deployment } from './deployment.js';

/** What happens to the application. Each event has been repaired when it resolves. */
export const EVENTS = {
  /** Replaces the workers, one at a time, by version 2 of the code. */
  async deploy(deployment) {
    for (const host of [...deployment.workers.keys()]) {
      await deployment.addWorker(2);
      await sleep(2_000);
      await deployment.stopWorker(host, 'SIGTERM');
    }
  },
  async kill(deployment) {
    await deployment.stopWorker(oldestWorker(deployment), 'SIGKILL');
    await deployment.addWorker();
  },
  'cut-worker': (deployment, outageMs) => cut(deployment, oldestWorker(deployment), outageMs),
  async 'no-directors'(deployment, outageMs) {
    await Promise.all(deployment.directors.map((director) => director.signal('SIGKILL')));
    await sleep(outageMs);
    await deployment.startDirectors();
  },
  'cut-clients': (deployment, outageMs) => cut(deployment, CLIENT_HOST, outageMs),
  async 'no-workers'(deployment, outageMs) {
    await Promise.all([...deployment.workers.keys()].map((host) => deployment.stopWorker(host, 'SIGTERM')));
    await sleep(outageMs);
    await Promise.all([deployment.addWorker(), deployment.addWorker()]);
  },
  async 'deploy-gateways'(deployment) {
    for (const port of [...deployment.gateways.keys()]) {
      await deployment.stopGateway(port);
      await deployment.startGateway(port);
    }
  },
} satisfies Record<string, (deployment: Deployment, outageMs: number) => Promise<void>>;

export type EventName = keyof typeof EVENTS;

/** The events that break a connection to a worker without notice. */
export const CONNECTION_LOSSES: readonly EventName[] = ['kill', 'cut-worker', 'cut-clients'];

async function cut({ network }: Deployment, host: number, outageMs: number): Promise<void> {
  network.setConnected(host, false);
  await sleep(outageMs);
  network.setConnected(host, true);
}

function oldestWorker({ workers }: Deployment): number {
  return [...workers.keys()][0]!;
}
