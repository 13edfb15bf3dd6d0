import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import { LatencyRecorder } from '../../harness/latency.js';
import type { Figure } from '../../harness/row.js';
import { startRedis } from '../pool/redis.js';
import { makeDataDirectory } from '../raft/data-directory.js';
import { freeLowPorts } from '../raft/free-port.js';

/** The processes of one durable queue: Redis or directors, 2 workers with 256 slots each, and a client. */
export class JobDeployment {
  readonly system: string;
  readonly directors: Child[] = [];
  readonly client: Child;
  private readonly stoppers: (() => Promise<unknown>)[] = [];

  constructor(system: string) {
    this.system = system;
    this.client = this.child('c1');
  }

  async start(): Promise<void> {
    const dir = await makeDataDirectory();
    this.stoppers.push(() => rm(dir, { recursive: true, force: true }));
    const member = await (this.system.startsWith('bullmq') ? this.startRedis(dir) : this.startDirectors(dir));
    for (const id of ['w1', 'w2']) await this.child(id).request('startWorker', await member('worker', id));
    await this.client.request('startClient', await member('client', 'c1'));
  }

  async stop(): Promise<void> {
    // It would log the loss of the others.
    await this.client.stop();
    for (const stop of this.stoppers.splice(0).reverse()) await stop();
  }

  private child(id: string): Child {
    const entry = this.system.startsWith('bullmq') ? '../pool/bullmq-process.js' : './flotilla-process.js';
    const child = new Child(`${this.system} ${id}`, entry, import.meta.url);
    this.stoppers.push(() => child.stop());
    return child;
  }

  private async startRedis(dir: string): Promise<MemberOf> {
    const { port, stop } = await startRedis(this.system === 'bullmq-fsync' ? dir : undefined);
    this.stoppers.push(stop);
    return async () => ({ port, concurrency: SLOTS });
  }

  private async startDirectors(dir: string): Promise<MemberOf> {
    const certificates = new BenchCertificates();
    const addresses = (await freeLowPorts(this.system === 'flotilla-3' ? 3 : 1)).map((port) => `127.0.0.1:${port}`);
    const peers = Object.fromEntries(addresses.map((address, at) => [`d${at + 1}`, address]));
    const starts = Object.entries(peers).map(async ([id, listen]) => {
      const child = this.child(id);
      this.directors.push(child);
      const tls = await certificates.issue('director', id);
      await child.request('startDirector', { id, listen, peers, tls, dataDir: join(dir, id), metadata: QUOTAS });
    });
    await Promise.all(starts);
    return async (role, id) => ({
      id,
      tls: await certificates.issue(role, id),
      director: addresses.join(','),
      concurrency: SLOTS,
    });
  }
}

/** Measures the time from a submit to the start of its job. Each of the jobs follows a pause. */
export async function measureStarts(client: Child, probes: number, pauseMs: number): Promise<Figure[]> {
  const latencies = new LatencyRecorder();
  while (latencies.count < probes) {
    await sleep(pauseMs);
    latencies.record(await client.request('startLatencyMs'));
  }
  return latencies.figures().filter(({ metric }) => ['p50Ms', 'p90Ms', 'maxMs'].includes(metric));
}

type MemberOf = (role: 'worker' | 'client', id: string) => Promise<object>;

const SLOTS = 256;
/** The defaults depend on the machine's memory. */
const QUOTAS = { jobBytesMax: '640MiB', memoryBytesMax: '2GiB' };
