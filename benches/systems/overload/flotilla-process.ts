/** Entry point of the director, the workers and the client of the `overload` suite. An argument names the transport. */
import { setTimeout as sleep } from 'node:timers/promises';
import {
  ClusterClient,
  clientStream,
  Director,
  defineService,
  formatAddress,
  type Implementation,
  implement,
  inThreads,
  unary,
  Worker,
} from '../../../src/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';
import { loadRequests, type WorkCall } from './load-requests.js';
import { computing, Work } from './work-service.js';
import { type Member, UPLOAD_CHUNKS, WORKLOADS } from './workloads.js';

const Limited = defineService('work', { run: unary<number, null>({ concurrency: WORKLOADS.limited.slots }) });
const Front = defineService('front', { run: unary<number, null>() });
const Sink = defineService('sink', { upload: clientStream<Uint8Array, null>() });

const limited = implement(Limited, { run: (workMs, { signal }) => sleep(workMs, null, { signal }) });
const front = implement(Front, { run: (workMs, { client }) => client.service(Limited).run(workMs) });
const SERVICES = {
  compute: computing,
  limited,
  pool: inThreads(Work, new URL('./work-service.js', import.meta.url), { threads: WORKLOADS.pool.slots }),
  uploads: implement(Sink, {
    async upload(chunks) {
      for await (const _chunk of chunks);
      return null;
    },
  }),
  tiers: limited,
  tenants: limited,
};
/** The service that the client calls in each case with unary calls. */
const CALLED = { compute: Work, limited: Limited, pool: Work, tiers: Front, tenants: Limited };

useTransportOf(process.argv[2] ?? '');
const transport = benchTransport();
let work: WorkCall;

serveRequests({
  startDirector: async ({ tls, host }: Member) => {
    const director = await Director.start({ id: 'd1', listen: `${host}:0`, tls, transport });
    return formatAddress(director.address);
  },
  allowNestedCalls: async ({ tls, address }: Member) => {
    const operator = await ClusterClient.connect({ directors: [address], tls, transport });
    await grantToWorkers(operator.admin, ['call:work.run']).finally(() => operator.close());
  },
  startServer: (member: Member) => startWorker(member, SERVICES[member.workload]),
  startFront: (member: Member) => startWorker(member, front),
  startClient: async (member: Member) => {
    work = callOf(await ClusterClient.connect({ directors: [member.address], tls: member.tls, transport }), member);
  },
  ...loadRequests((timeoutMs, tenant) => work(timeoutMs, tenant)),
});

/** Resolves to the address that callers connect to, which remains the director's. */
async function startWorker({ tls, host, address }: Member, service: Implementation): Promise<string> {
  await Worker.start({ listen: `${host}:0`, join: [address], tls, transport, services: [service] });
  return address;
}

function callOf(client: ClusterClient, { workload, workMs }: Member): WorkCall {
  if (workload === 'uploads') {
    const sink = client.service(Sink);
    return (timeoutMs) => sink.upload(UPLOAD_CHUNKS, { timeoutMs });
  }
  const service = client.service(CALLED[workload]);
  return (timeoutMs, tenant) => service.run(workMs, { timeoutMs, fairnessKey: tenant });
}
