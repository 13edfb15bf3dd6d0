/** Entry point of each process of a cluster with durable jobs. Its role depends on the first request. */
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { letHeapGrow } from '../../../src/entries/system.js';
import {
  ClusterClient,
  Director,
  type DirectorOptions,
  defineService,
  implement,
  type Logger,
  silentLogger,
  unary,
  Worker,
} from '../../../src/index.js';
import { type JobClient, type JobQueueStatus, jobs } from '../../../src/jobs/index.js';
import { machineMs, serveRequests } from '../../harness/child.js';
import { handleOrder, type Message } from '../application/order.js';
import { benchTransport } from '../flotilla/transport.js';
import type { FlotillaMember } from '../pool/flotilla-process.js';
import { type EchoJobs, runEchoJobs } from './echo-jobs.js';

const define = (concurrency: number) =>
  defineService('bench', {
    empty: unary<number, null>({ concurrency }),
    clock: unary<number, number>({ concurrency }),
    echo: unary<Message, Message>({ concurrency }),
  });
/** As for BullMQ. */
const BULK_JOBS = 250;
let director: Director;
let client: ClusterClient;
let bench: JobClient<ReturnType<typeof define>['methods']>;
let expiredLeases = 0;
const logger: Logger = {
  ...silentLogger,
  warn(fields, message) {
    if (message.startsWith('worker removed')) expiredLeases += 1;
    console.error(message, JSON.stringify(fields));
  },
};

serveRequests({
  startDirector: async (options: DirectorOptions) => {
    letHeapGrow();
    director = await Director.start({ ...options, operators: ['*'], logger, transport: benchTransport() });
  },
  isLeader: () => director.status().groups[0]?.leader === director.id,
  term: () => director.status().groups[0]?.term,
  expiredLeases: () => expiredLeases,
  hasLoaded: () => director.metrics().some(({ name }) => name === 'jobs_bytes'),
  liveBytes: async () => {
    setFlagsFromString('--expose-gc');
    // Buffers are freed after the collection that finds them.
    for (let pass = 0; pass < 2; pass += 1) await sleep(100, runInNewContext('gc')());
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  },

  startWorker: async ({ id, tls, director: join, concurrency }: FlotillaMember) => {
    const services = [implement(define(concurrency), { empty: () => null, clock: machineMs, echo: handleOrder })];
    await Worker.start({ id, listen: '127.0.0.1:0', join, tls, transport: benchTransport(), services });
  },

  startClient: async ({ tls, director: directors, concurrency }: FlotillaMember) => {
    client = await ClusterClient.connect({ directors, tls, transport: benchTransport() });
    bench = jobs(client).service(define(concurrency));
  },
  run: async (inputs: readonly number[]) => {
    const results: Promise<unknown>[] = [];
    for (let at = 0; at < inputs.length; at += BULK_JOBS) {
      const submitted = await bench.empty.all(inputs.slice(at, at + BULK_JOBS).map((input) => ({ input })));
      for (const job of submitted) results.push(job.result());
    }
    await Promise.all(results);
  },
  echo: (load: EchoJobs) => runEchoJobs(async (order) => (await bench.echo(order)).result(), load),
  startLatencyMs: async () => {
    const submittedMs = machineMs();
    return (await (await bench.clock(0)).result()) - submittedMs;
  },
  /** Pauses the method, and submits jobs until `count` are waiting. */
  fill: async (count: number) => {
    await bench.empty.configure({ paused: true, keepCount: Number.MAX_SAFE_INTEGER });
    let left = count - (await queue()).counts.waiting;
    const submit = async (): Promise<void> => {
      while (left > 0) {
        const items = new Array(Math.min(left, 1_000)).fill({ input: 0 });
        left -= items.length;
        await bench.empty.all(items);
      }
    };
    await Promise.all([submit(), submit()]);
  },
  /** Resumes the method until `count` more jobs have succeeded. Resolves to their rate per second. */
  drain: async (count: number) => {
    const before = (await queue()).counts.succeeded;
    const startMs = performance.now();
    await bench.empty.configure({ paused: false });
    let done = 0;
    while (done < count) done = (await sleep(20).then(queue)).counts.succeeded - before;
    const rate = (1_000 * done) / (performance.now() - startMs);
    await bench.empty.configure({ paused: true });
    while ((await queue()).counts.running > 0) await sleep(20);
    return rate;
  },
  waiting: async () => (await queue()).counts.waiting,
});

async function queue(): Promise<JobQueueStatus> {
  return (await jobs(client).queues()).find(({ method }) => method === 'bench.empty') as JobQueueStatus;
}
