import { pause, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Options } from '../../../src/config/index.js';
import type { Director } from '../../../src/director/index.js';
import {
  bidiStream,
  type ClusterCallOptions,
  clientStream,
  defineService,
  type Implementation,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import type { MemoryNetworkOptions } from '../../../src/transport/memory/options.js';
import type { Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

export const KINDS = ['unary', 'serverStream', 'clientStream', 'bidiStream'] as const;
export type Kind = (typeof KINDS)[number];

/** A call and its outcome. */
export interface Job {
  readonly id: number;
  readonly kind: Kind;
  readonly workMs: number;
  readonly client: ClusterClient;
  readonly options: ClusterCallOptions;
  readonly submittedMs: number;
  readonly runs: { readonly worker: string; readonly atMs: number }[];
  endedMs?: number;
  error?: RpcError;
}

/** The service of the pool. None of its limited methods is idempotent. */
export function jobsService(concurrency: number | undefined, concurrencyPerKey?: number) {
  const options = { ...(concurrency && { concurrency }), ...(concurrencyPerKey && { concurrencyPerKey }) };
  return defineService('jobs', {
    unary: unary<number, number>(options),
    serverStream: serverStream<number, number>(options),
    clientStream: clientStream<number, number>(options),
    bidiStream: bidiStream<number, number>(options),
    cheap: unary<null, Readonly<Record<string, string>>>(),
  });
}

/** A simulated cluster whose workers run jobs that take virtual time and ignore cancellation. */
export class Pool {
  readonly cluster: SimulatedCluster;
  readonly jobs: Job[] = [];
  /** By how much a worker has exceeded a method's `concurrency`, as text; empty while the limits hold. */
  readonly excesses: string[] = [];
  /** The names of the headers that handlers have seen. */
  readonly headers = new Set<string>();
  /** The id in each client's certificate. */
  readonly certificates = new Map<ClusterClient, string>();
  directors: Director[] = [];
  /** The definition that clients use. */
  service = jobsService(1);
  /** The `concurrencyPerKey` of the workers that are added. */
  perKey: number | undefined;
  private nodes = 0;

  private constructor(seed: string, options: Options, network: Partial<MemoryNetworkOptions>) {
    this.cluster = new SimulatedCluster(seed, options, undefined, network);
  }

  static async start(
    seed: string,
    options: Options = {},
    directors = 1,
    network: Partial<MemoryNetworkOptions> = {},
  ): Promise<Pool> {
    const pool = new Pool(seed, options, network);
    pool.directors = await pool.cluster.directors(directors);
    return pool;
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  /** Starts a worker, which is not registered yet. */
  addWorker(concurrency: number | undefined, others: readonly Implementation[] = []): Worker {
    const id = `w${++this.nodes}`;
    const running = new Map<Kind, number>();
    const run = async (jobId: number, { headers }: { readonly headers: object }): Promise<number> => {
      const job = this.jobs[jobId]!;
      for (const name of Object.keys(headers)) this.headers.add(name);
      job.runs.push({ worker: id, atMs: this.nowMs });
      const count = (running.get(job.kind) ?? 0) + 1;
      running.set(job.kind, count);
      if (count > (concurrency ?? count)) this.excesses.push(`${id} runs ${count} calls with ${concurrency} slots`);
      await pause(this.cluster.clock, job.workMs);
      running.set(job.kind, running.get(job.kind)! - 1);
      return jobId;
    };
    const implementation = implement(jobsService(concurrency, this.perKey), {
      unary: run,
      async *serverStream(jobId, context) {
        yield await run(jobId, context);
      },
      async clientStream(ids, context) {
        for await (const jobId of ids) return await run(jobId, context);
        return -1;
      },
      async *bidiStream(ids, context) {
        for await (const jobId of ids) yield await run(jobId, context);
      },
      cheap: (_input, { headers }) => headers,
    });
    return this.cluster.worker(id, [implementation, ...others]);
  }

  async workers(count: number, concurrency: number | undefined): Promise<Worker[]> {
    const workers = Array.from({ length: count }, () => this.addWorker(concurrency));
    await this.cluster.until(() => workers.every(({ registered }) => registered));
    await this.cluster.clock.advance(200);
    return workers;
  }

  /** Clients with the same `id` share a certificate. */
  async client(id = `c${++this.nodes}`): Promise<ClusterClient> {
    const client = this.cluster.client(id);
    this.certificates.set(client, id);
    await this.cluster.run(client.begin(10_000));
    await this.cluster.clock.advance(50);
    return client;
  }

  submit(client: ClusterClient, workMs: number, given: ClusterCallOptions = {}, kind: Kind = 'unary'): Job {
    const options = { timeoutMs: 600_000, ...given };
    const job: Job = { id: this.jobs.length, kind, workMs, client, options, submittedMs: this.nowMs, runs: [] };
    this.jobs.push(job);
    const api = client.service(this.service);
    const only = async (replies: AsyncIterable<number>): Promise<number | undefined> => {
      let last: number | undefined;
      for await (const reply of replies) last = reply;
      return last;
    };
    const calls = {
      unary: () => api.unary(job.id, options),
      serverStream: () => only(api.serverStream(job.id, options)),
      clientStream: () => api.clientStream([job.id], options),
      bidiStream: () => only(api.bidiStream([job.id], options)),
    };
    calls[kind]().then(
      (reply) => {
        job.endedMs = this.nowMs;
        if (reply !== job.id) job.error = new RpcError('INTERNAL', `job ${job.id} got the reply ${reply}`);
      },
      (error: unknown) => {
        job.endedMs = this.nowMs;
        job.error = RpcError.from(error);
      },
    );
    return job;
  }

  submitMany(count: number, ...call: Parameters<Pool['submit']>): Job[] {
    return Array.from({ length: count }, () => this.submit(...call));
  }

  /** Lets time pass until these jobs have ended. Returns the errors of those that have failed. */
  async finish(jobs: readonly Job[] = this.jobs): Promise<string[]> {
    let ended = 0;
    await this.cluster.until(() => {
      while (jobs[ended]?.endedMs !== undefined) ended += 1;
      return ended === jobs.length;
    }, 700_000);
    return jobs.flatMap(({ error }) => (error === undefined ? [] : [`${error.reason}: ${error.message}`]));
  }
}
