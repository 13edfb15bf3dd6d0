import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import type { BullMember } from './bullmq-process.js';
import type { FlotillaMember, PoolMethod } from './flotilla-process.js';
import { startRedis } from './redis.js';

export interface PoolShape {
  readonly workers: number;
  /** Slots per worker. */
  readonly concurrency: number;
  readonly clients: number;
}

/** The processes of one job queue: its coordinator, workers and clients. */
export class Pool {
  private readonly clients: Child[] = [];
  private readonly stoppers: (() => Promise<unknown>)[] = [];

  async start(system: string, shape: PoolShape): Promise<void> {
    const member = system === 'bullmq' ? await this.startRedis(shape) : await this.startDirector(shape);
    const start = async (role: 'worker' | 'client', id: string): Promise<Child> => {
      const child = this.child(system, id);
      await child.request(role === 'worker' ? 'startWorker' : 'startClient', await member(role, id));
      return child;
    };
    for (let n = 1; n <= shape.workers; n += 1) await start('worker', `w${n}`);
    for (let n = 1; n <= shape.clients; n += 1) this.clients.push(await start('client', `c${n}`));
  }

  /**
   * Each client submits an equal part of the jobs, shortly after the previous client, so that the order of arrival is that of
   * `durationsMs`. Resolves to the milliseconds until all have their results.
   */
  async run(durationsMs: readonly number[]): Promise<number> {
    const share = Math.ceil(durationsMs.length / this.clients.length);
    const startMs = performance.now();
    const running = this.clients.map(async (client, own) => {
      if (own > 0) await sleep(own * STAGGER_MS);
      await client.request('run', durationsMs.slice(own * share, (own + 1) * share));
    });
    await Promise.all(running);
    return performance.now() - startMs;
  }

  /** Flotilla only. Makes empty calls of each method, one at a time, and resolves to their median in milliseconds. */
  timeCalls(calls: number): Promise<Record<PoolMethod, number>> {
    return (this.clients[0] as Child).request('timeCalls', calls);
  }

  async stop(): Promise<void> {
    for (const stop of this.stoppers.splice(0).reverse()) await stop();
  }

  private child(system: string, id: string): Child {
    const child = new Child(`${system} ${id}`, `./${system}-process.js`, import.meta.url);
    this.stoppers.push(() => child.stop());
    return child;
  }

  private async startDirector({ concurrency }: PoolShape): Promise<MemberOf<FlotillaMember>> {
    const certificates = new BenchCertificates();
    const own = { id: 'd1', tls: await certificates.issue('director', 'd1') };
    const director = await this.child('flotilla', 'd1').request<string>('startDirector', own);
    return async (role, id) => ({ id, tls: await certificates.issue(role, id), director, concurrency });
  }

  /** Redis runs without TLS and without persistence, which is its fastest configuration. */
  private async startRedis({ concurrency }: PoolShape): Promise<MemberOf<BullMember>> {
    const { port, stop } = await startRedis();
    this.stoppers.push(stop);
    return async () => ({ port, concurrency });
  }
}

type MemberOf<Member> = (role: 'worker' | 'client', id: string) => Promise<Member>;

const STAGGER_MS = 100;
