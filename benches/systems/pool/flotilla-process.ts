/** Entry point of each process of a Flotilla pool. Its role depends on the first request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient, Director, defineService, formatAddress, implement, unary, Worker } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { benchTransport } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';

export interface FlotillaMember {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly director: string;
  readonly concurrency: number;
}

const jobs = (concurrency: number) => defineService('jobs', { run: unary<number, null>({ concurrency }) });
let submit: (durationMs: number) => Promise<null>;

serveRequests({
  startDirector: async ({ id, tls }: FlotillaMember) => {
    const director = await Director.start({ id, listen: '127.0.0.1:0', tls, transport: benchTransport() });
    return formatAddress(director.address);
  },
  startWorker: async ({ id, tls, director, concurrency }: FlotillaMember) => {
    const service = implement(jobs(concurrency), { run: (ms) => (ms === 0 ? null : sleep(ms, null)) });
    const transport = benchTransport();
    await Worker.start({ id, listen: '127.0.0.1:0', join: [director], tls, transport, services: [service] });
  },
  startClient: async ({ tls, director, concurrency }: FlotillaMember) => {
    const rpc = { timeoutMs: '10m' } as const;
    const client = await ClusterClient.connect({ directors: [director], tls, rpc, transport: benchTransport() });
    const service = client.service(jobs(concurrency));
    submit = (durationMs) => service.run(durationMs);
  },
  run: async (durationsMs: readonly number[]) => {
    await Promise.all(durationsMs.map((durationMs) => submit(durationMs)));
  },
});
