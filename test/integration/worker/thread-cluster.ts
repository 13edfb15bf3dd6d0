import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BroadcastChannel } from 'node:worker_threads';
import {
  Cluster,
  type ClusterCallOptions,
  type ClusterClient,
  implement,
  type Logger,
  silentLogger,
  type WorkerOptions,
} from '../../../src/index.js';
import { inProcesses, inThreads, type ProcessOptions, type ThreadOptions } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { until } from '../cluster/support.js';
import { EVENTS, Helper, Jobs } from './thread-handlers.js';

export const HANDLERS = new URL('./thread-handlers.js', import.meta.url);

/** A cluster with a worker for `Helper`, to which tests add workers for `Jobs`. */
export class ThreadCluster {
  readonly cluster: Cluster;
  readonly client: ClusterClient;
  private readonly eventFile = join(temporaryDirectory(), 'events');
  /** The warnings and errors of the workers for `Jobs` that concern handlers. */
  readonly logged: { readonly message: string; readonly err?: Error }[] = [];
  private readonly seen = new Set<number>();
  readonly channel = new BroadcastChannel(EVENTS);

  private constructor(cluster: Cluster, client: ClusterClient) {
    this.cluster = cluster;
    this.client = client;
    writeFileSync(this.eventFile, '');
    process.env.POOL_TEST_EVENTS = this.eventFile;
  }

  static async start(): Promise<ThreadCluster> {
    const cluster = await Cluster.local({
      workers: 0,
      services: [helper],
      operators: ['client1'],
      logger: silentLogger,
    });
    await (await cluster.client()).admin.setAccess('worker:*', ['*']);
    await cluster.addWorker();
    // Failing handlers are the subject of the tests, and must not get their worker ejected.
    return new ThreadCluster(cluster, await cluster.client({ outlier: { consecutiveFailures: 0 } }));
  }

  async addWorker(pool: ThreadOptions & ProcessOptions, options: Partial<WorkerOptions> = {}): Promise<void> {
    const log = (fields: object, message: string): void => {
      if (/handler|thread|a process|idle process/.test(message)) this.logged.push({ ...fields, message });
    };
    const logger: Logger = { ...silentLogger, warn: log, error: log };
    await this.cluster.addWorker({
      services: [('processes' in pool ? inProcesses : inThreads)(Jobs, HANDLERS, pool)],
      logger,
      ...options,
    });
  }

  /** What the handlers have reported. */
  get events(): string[] {
    return readFileSync(this.eventFile, 'utf8').split('\n');
  }

  get jobs() {
    return this.client.service(Jobs);
  }

  run(
    job: Parameters<typeof this.jobs.run>[0]['job'],
    input?: unknown,
    options?: ClusterCallOptions,
  ): Promise<unknown> {
    return this.jobs.run({ job, input }, { waitForReady: true, timeoutMs: 100_000, ...options });
  }

  /** Waits until a handler has reported the event, or one that starts like it. Each is returned once. */
  async sees(start: string): Promise<string> {
    const find = () => this.events.findIndex((event, index) => event.startsWith(start) && !this.seen.has(index));
    await until(() => find() >= 0);
    const index = find();
    this.seen.add(index);
    return this.events[index]!;
  }

  async close(): Promise<void> {
    this.channel.close();
    await this.cluster.close();
  }
}

const helper = implement(Helper, {
  length: (text) => text.length,
  *count(to) {
    for (let n = 1; n <= to; n++) yield n;
  },
  *pages({ page }) {
    yield page;
  },
  sum: async (numbers) => {
    let sum = 0;
    for await (const n of numbers) sum += n;
    return sum;
  },
  wait: async (_, { signal }) => {
    await once(signal, 'abort');
    throw signal.reason;
  },
});
