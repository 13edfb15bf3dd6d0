/** Entry point of a real director, worker or client of the fleet suite. Its role depends on the first request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Director, type TlsOptions, Worker, type WorkerOptions } from '../../../src/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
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

interface WorkerRequest extends ClusterAccess {
  readonly pod: Pod;
}

const listen = '127.0.0.1:0';
const allPeers = Promise.withResolvers<Record<string, string>>();
let startingDirector: Promise<Director>;
let directorCounts: () => DirectorCounts;
const workers = new Map<string, Worker>();
const prepared = new Map<string, NodeRuntime>();
let calls: SequentialCalls;

serveRequests({
  /** Resolves to the address of a director, which then waits for `bootstrap`. */
  listen: (options: { readonly id: string; readonly tls: TlsOptions }) => {
    const address = Promise.withResolvers<string>();
    const peers = (own: string): Promise<Record<string, string>> => {
      address.resolve(own);
      return allPeers.promise;
    };
    startingDirector = Director.start({ ...options, listen, peers });
    startingDirector.catch(address.reject);
    return address.promise;
  },
  bootstrap: async (peers: Record<string, string>) => {
    allPeers.resolve(peers);
    directorCounts = countDirector(await startingDirector, systemClock, cpuUs);
  },
  directorCounts: () => directorCounts(),

  /** Answers once the process has loaded its modules. */
  loaded: () => undefined,
  startWorker: async (request: WorkerRequest) => {
    workers.set(request.pod.id, await Worker.start(workerOptions(request)));
  },
  /** Opens the sockets of a worker in advance. Loading hundreds of workers on one machine would starve the running ones. */
  prepareWorker: async (request: WorkerRequest) => {
    prepared.set(request.pod.id, await openWorkerRuntime(workerOptions(request)));
  },
  /** Starts a worker that shares this process. It does not gossip. */
  startPreparedWorker: async (request: WorkerRequest) => {
    const runtime = prepared.get(request.pod.id) as NodeRuntime;
    prepared.delete(request.pod.id);
    workers.set(request.pod.id, await startWorkerOn(runtime, workerOptions(request)));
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

function workerOptions({ pod, directors, ...rest }: WorkerRequest): WorkerOptions {
  const services = servicesOf(pod, (durationMs) => sleep(durationMs));
  return { ...rest, id: pod.id, tags: pod.tags, listen, join: directors, services };
}
