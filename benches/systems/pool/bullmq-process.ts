/** Entry point of each worker and client of a BullMQ pool. Clients add jobs in bulk and receive results from the event stream. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Job, Queue, QueueEvents, Worker } from 'bullmq';
import { machineMs, serveRequests } from '../../harness/child.js';
import type { Message } from '../application/order.js';
import { type EchoJobs, runEchoJobs } from '../jobs/echo-jobs.js';

export interface BullMember {
  readonly port: number;
  readonly concurrency: number;
}

const NAME = 'jobs';
const BULK_JOBS = 250;
/** With the default of 10,000, a client that lags would miss results. */
const EVENTS_MAX = 1_000_000;
const waiting = new Map<string, (outcome: unknown) => void>();
let queue: Queue<unknown>;
let nextId = 0;

serveRequests({
  startWorker: async ({ port, concurrency }: BullMember) => {
    const options = { connection: { host: '127.0.0.1', port }, concurrency, removeOnComplete: { count: 0 } };
    const run = async ({ name, data }: Job<number>): Promise<number | null> => {
      if (name === 'echo') return data;
      if (name === 'clock') return machineMs();
      return data === 0 ? null : sleep(data, null);
    };
    const worker = new Worker(NAME, run, options);
    await worker.waitUntilReady();
  },
  startClient: async ({ port }: BullMember) => {
    const connection = { host: '127.0.0.1', port };
    queue = new Queue(NAME, { connection, streams: { events: { maxLen: EVENTS_MAX } } });
    const events = new QueueEvents(NAME, { connection, lastEventId: '0' });
    events.on('completed', ({ jobId, returnvalue }) => waiting.get(jobId)?.(returnvalue));
    events.on('failed', ({ jobId, failedReason }) => waiting.get(jobId)?.(new Error(failedReason)));
    await Promise.all([queue.waitUntilReady(), events.waitUntilReady()]);
  },
  run: async (durationsMs: readonly number[]) => {
    const jobs = durationsMs.map((data) => ({ name: NAME, data, opts: { jobId: `${process.pid}-${nextId++}` } }));
    const results = Promise.all(jobs.map(({ opts }) => resultOf(opts.jobId)));
    for (let at = 0; at < jobs.length; at += BULK_JOBS) await queue.addBulk(jobs.slice(at, at + BULK_JOBS));
    await results;
    waiting.clear();
  },
  startLatencyMs: async () => {
    const submittedMs = machineMs();
    return Number(await runJob('clock', 0)) - submittedMs;
  },
  echo: (load: EchoJobs) => runEchoJobs((order) => runJob('echo', order) as Promise<Message>, load),
});

async function runJob(name: string, data: unknown): Promise<unknown> {
  const jobId = `${process.pid}-${nextId++}`;
  const [result] = await Promise.all([resultOf(jobId), queue.add(name, data, { jobId })]);
  waiting.delete(jobId);
  return result;
}

function resultOf(jobId: string): Promise<unknown> {
  return new Promise((resolve, reject) =>
    waiting.set(jobId, (outcome) => (outcome instanceof Error ? reject : resolve)(outcome)),
  );
}
