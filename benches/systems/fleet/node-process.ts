/** Entry point of a real director, worker or client of the fleet suite. Its role depends on the first request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { deferred } from '../../../src/base/index.js';
import { Director, type TlsOptions, Worker } from '../../../src/index.js';
import { systemClock } from '../../../src/system/index.js';
import { openClientRuntime, openWorkerRuntime, startWorkerOn } from '../../../test/sim/cluster/assemble-nodes.js';
import { cpuUs, serveRequests } from '../../harness/child.js';
import { type Pod, servicesOf } from './application.js';
import { countDirector, type DirectorCounts } from './director-counts.js';
import { MeteredClient } from './metered-client.js';
import { SequentialCalls } from './sequential-calls.js';

interface ClusterAccess {
  readonly directors: readonly string[];
  readonly tls: TlsOptions;
}

const listen = '127.0.0.1:0';
const allPeers = deferred<Record<string, string>>();
let startingDirector: Promise<Director>;
let directorCounts: () => DirectorCounts;
const workers = new Map<string, Worker>();
let calls: SequentialCalls;

serveRequests({
  /** Resolves to the address of a director, which then waits for `bootstrap`. */
  listen: ({ id, tls }: { readonly id: string; readonly tls: TlsOptions }) => {
    const address = deferred<string>();
    const peers = (own: string): Promise<Record<string, string>> => {
      address.resolve(own);
      return allPeers.promise;
    };
    startingDirector = Director.start({ id, tls, listen, peers });
    startingDirector.catch(address.reject);
    return address.promise;
  },
  bootstrap: async (peers: Record<string, string>) => {
    allPeers.resolve(peers);
    directorCounts = countDirector(await startingDirector, systemClock, cpuUs);
  },
  directorCounts: () => directorCounts(),

  startWorker: async ({
    pod,
    directors,
    tls,
    isAlone,
  }: ClusterAccess & { readonly pod: Pod; readonly isAlone: boolean }) => {
    const services = servicesOf(pod, (durationMs) => sleep(durationMs));
    const options = { id: pod.id, tags: pod.tags, tls, listen, join: directors, services };
    const starting = isAlone ? Worker.start(options) : startWorkerOn(await openWorkerRuntime(options), options, false);
    workers.set(pod.id, await starting);
  },
  registrations: (id: string) => workers.get(id)?.stats().registration.registrations,
  drain: async (id: string) => {
    await workers.get(id)?.drain();
    workers.delete(id);
  },

  startClient: async (options: ClusterAccess) => {
    const client = new MeteredClient(options, await openClientRuntime(options));
    await client.ready;
    calls = new SequentialCalls(client, systemClock);
  },
  clientCounts: () => calls.counts(),
  stopCalls: () => calls.stopCalls(),
});
