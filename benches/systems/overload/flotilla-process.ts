/** Entry point of the director, the worker and the client of the `overload` suite. An argument names the transport. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClusterClient,
  Director,
  defineService,
  formatAddress,
  implement,
  inThreads,
  unary,
  Worker,
} from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';
import { loadRequests, type WorkCall } from './load-requests.js';
import { computing, Work } from './work-service.js';
import { type Member, WORKLOADS } from './workloads.js';

const Limited = defineService('work', { run: unary<number, null>({ concurrency: WORKLOADS.limited.slots }) });
const SERVICES = {
  compute: computing,
  limited: implement(Limited, { run: (workMs, { signal }) => sleep(workMs, null, { signal }) }),
  pool: inThreads(Work, new URL('./work-service.js', import.meta.url), { threads: WORKLOADS.pool.slots }),
};

useTransportOf(process.argv[2] ?? '');
const transport = benchTransport();
const listen = '127.0.0.1:0';
let work: WorkCall;

serveRequests({
  startDirector: async ({ tls }: Member) => {
    const director = await Director.start({ id: 'd1', listen, tls, transport });
    return formatAddress(director.address);
  },
  startServer: async ({ workload, tls, address }: Member) => {
    await Worker.start({ id: 'w1', listen, join: [address], tls, transport, services: [SERVICES[workload]] });
    return address;
  },
  startClient: async ({ workload, workMs, tls, address }: Member) => {
    const client = await ClusterClient.connect({ directors: [address], tls, transport });
    const service = client.service(workload === 'limited' ? Limited : Work);
    work = (timeoutMs) => service.run(workMs, { timeoutMs });
  },
  ...loadRequests((timeoutMs) => work(timeoutMs)),
});
