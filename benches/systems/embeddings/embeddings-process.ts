/** Entry point of the process that serves the model of `examples/embeddings` in one way, and puts load on it. */
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { batched, Cluster, defineService, inProcesses } from '../../../src/index.js';
import { serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions } from '../../harness/load.js';
import type { Figure } from '../../harness/row.js';
import { benchTransport } from '../flotilla/transport.js';

const SIZE_MAX = 32;
const QUERIES = [
  'how to reset a password',
  'cheap flights to Lisbon in May',
  'why is the sky blue',
  'best pasta recipe',
];
let sent = 0;
const nextText = (): string => `${QUERIES[++sent % QUERIES.length]} ${sent % 100}`;
let measure: (load: LoadOptions) => Promise<Figure[]>;

function rate(texts: number, elapsedMs: number): Figure {
  return { metric: 'callsPerSecond', value: (1_000 * texts) / elapsedMs, unit: 'calls/s' };
}

async function startCluster(module: string, sizeMax: number): Promise<void> {
  const Embeddings = defineService('embeddings', { embed: batched<string, Float32Array>({ sizeMax }) });
  const services = [inProcesses(Embeddings, module, { processes: 1 })];
  const cluster = await Cluster.local({ workers: 1, services, transport: benchTransport() });
  const { embed } = (await cluster.client()).service(Embeddings);
  measure = async (load) => {
    const { calls, elapsedMs, latency } = await closedLoop(() => embed(nextText()), load);
    return [rate(calls, elapsedMs), ...latency];
  };
}

/** The upper bound: the handler in a loop, with the largest batches that the callers could fill. */
async function startBare(module: string): Promise<void> {
  const { embed } = (await import(pathToFileURL(module).href)).embeddings.handlers;
  measure = async (load) => {
    const length = Math.min(load.concurrency, SIZE_MAX);
    const { calls, elapsedMs } = await closedLoop(() => embed(Array.from({ length }, nextText)), {
      ...load,
      concurrency: 1,
    });
    return [rate(calls * length, elapsedMs)];
  };
}

serveRequests({
  start: ({ system, folder }: { system: string; folder: string }) => {
    const module = join(folder, 'handlers.js');
    return system === 'bare-model' ? startBare(module) : startCluster(module, system === 'batched' ? SIZE_MAX : 1);
  },
  measure: (load: LoadOptions) => measure(load),
});
