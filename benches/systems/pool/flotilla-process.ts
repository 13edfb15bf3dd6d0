/** Entry point of each process of a Flotilla pool. Its role depends on the first request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient, Director, defineService, formatAddress, implement, unary, Worker } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { median } from '../../harness/row.js';
import { benchTransport } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';

export interface FlotillaMember {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly director: string;
  readonly concurrency: number;
}

/** `plain` is `run` without `concurrency`. */
export type PoolMethod = 'run' | 'plain';

const jobs = (concurrency: number) =>
  defineService('jobs', { run: unary<number, null>({ concurrency }), plain: unary<number, null>() });
let api: Record<PoolMethod, (durationMs: number) => Promise<null>>;

/** The methods alternate in blocks, so that neither pays for the messages that follow a call of the other. */
const CALLS_PER_BLOCK = 100;

serveRequests({
  startDirector: async ({ id, tls }: FlotillaMember) => {
    const director = await Director.start({ id, listen: '127.0.0.1:0', tls, transport: benchTransport() });
    return formatAddress(director.address);
  },
  startWorker: async ({ id, tls, director, concurrency }: FlotillaMember) => {
    const run = (ms: number) => (ms === 0 ? null : sleep(ms, null));
    const service = implement(jobs(concurrency), { run, plain: run });
    const transport = benchTransport();
    await Worker.start({ id, listen: '127.0.0.1:0', join: [director], tls, transport, services: [service] });
  },
  startClient: async ({ tls, director, concurrency }: FlotillaMember) => {
    const rpc = { timeoutMs: '10m' } as const;
    const client = await ClusterClient.connect({ directors: [director], tls, rpc, transport: benchTransport() });
    api = client.service(jobs(concurrency));
  },
  run: async (durationsMs: readonly number[]) => {
    await Promise.all(durationsMs.map((durationMs) => api.run(durationMs)));
  },
  timeCalls: async (calls: number) => {
    const timesMs: Record<PoolMethod, number[]> = { run: [], plain: [] };
    while (timesMs.run.length < calls) {
      for (const method of ['run', 'plain'] as const) {
        for (let call = 0; call < CALLS_PER_BLOCK; call += 1) {
          const startMs = performance.now();
          await api[method](0);
          timesMs[method].push(performance.now() - startMs);
        }
      }
    }
    return { run: median(timesMs.run), plain: median(timesMs.plain) };
  },
});
