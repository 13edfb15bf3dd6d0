import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import { figuresOf, type LoadResult } from '../harness/load.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import type { Member } from '../systems/actors/node-process.js';

/**
 * Measures actors with their default lease. `plain` is an ordinary method on the same worker that gets the same message, a key and
 * a number; `bare` gets only the number. `saving` is an actor's method that saves in each call. `map` changes one of 20,000
 * entries of a `Map`. `read1k` and `read100k` read a state of 1 or 100 kB, `save1k` and `save100k` change and save it, and `readOnly`
 * reads the larger one in a `readOnly` method.
 */
export const actorsSuite: Suite = {
  cases: ['calls', 'idle', 'kill'],
  systems: ['flotilla', 'plain', 'bare', 'saving', 'map', 'read1k', 'save1k', 'read100k', 'save100k', 'readOnly'],
  goals: [
    { case: 'calls', system: 'flotilla', metric: 'rps', against: { system: 'plain' }, atLeast: 0.7 },
    { case: 'idle', system: 'flotilla', metric: 'bytesPerActor', atMost: 1_000 },
    { case: 'kill', system: 'flotilla', metric: 'answerMs', atMost: 6_000 },
  ],
  describe: ({ rounds, seconds }) =>
    `calls: 256 concurrent calls to 1,000 actors, or to 1 with a larger state (4 calls if they are slow), on 1 worker, ${rounds} rounds of ${seconds} s; idle: 100,000 actors; kill: a call made at the SIGKILL of the owner, lease 5 s; 1 director in memory`,
  run: async (options, progress) => {
    const cluster = new BenchCluster();
    const rows: Row[] = [];
    try {
      await cluster.start();
      for (const name of selected(actorsSuite.cases, options.cases)) {
        progress.show(name);
        if (name === 'calls') rows.push(...(await measureCalls(cluster, options)));
        else {
          const figure = await (name === 'idle' ? measureIdle : measureKill)(cluster, options);
          rows.push({ suite: 'actors', case: name, system: 'flotilla', ...figure });
        }
      }
    } finally {
      await cluster.stop();
    }
    return rows;
  },
};

/** One actor runs these calls one at a time, so a long backlog would outlast the measurement. */
const SLOW_SINGLE_ACTORS = ['map', 'save1k', 'read100k', 'save100k'];

class BenchCluster {
  readonly children: Child[] = [];
  client!: Child;
  worker!: Child;
  private readonly certificates = new BenchCertificates();
  private director = '';

  async start(): Promise<void> {
    this.director = await this.child('d1').request<string>('startDirector', await this.member('director', 'd1'));
    this.client = this.child('client');
    await this.client.request('startClient', await this.member('client', 'operator'));
    this.worker = await this.addWorker('w1');
  }

  async addWorker(id: string): Promise<Child> {
    const worker = this.child(id);
    await worker.request('startWorker', await this.member('worker', id));
    return worker;
  }

  async stop(): Promise<void> {
    for (const child of this.children.reverse()) await child.stop();
  }

  private child(name: string): Child {
    const child = new Child(name, '../systems/actors/node-process.js', import.meta.url);
    this.children.push(child);
    return child;
  }

  private async member(role: 'director' | 'worker' | 'client', id: string): Promise<Member> {
    return { id, tls: await this.certificates.issue(role, id), director: this.director };
  }
}

async function measureCalls({ client, worker }: BenchCluster, options: BenchOptions): Promise<Row[]> {
  const systems = selected(actorsSuite.systems, options.systems).map((system) => ({
    system,
    rounds: [] as Figure[][],
  }));
  const load = { warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
  await client.request('activate', { prefix: 'active', count: 1_000 });
  const measured = systems.map(({ rounds }) => rounds);
  for (let round = 1; needsRound(round, options, measured); round += 1) {
    for (const { system, rounds } of systems) {
      let before = Promise.resolve(0);
      const concurrency = SLOW_SINGLE_ACTORS.includes(system) ? 4 : 256;
      const result = await client.request<LoadResult>('load', { system, concurrency, ...load }, () => {
        before = worker.request<number>('cpuUs');
      });
      rounds.push(figuresOf(result, (await worker.request<number>('cpuUs')) - (await before), 'calls/s'));
    }
  }
  return systems.flatMap(({ system, rounds }) => medianRows({ suite: 'actors', case: 'calls', system }, rounds));
}

/** The state is a small integer, which takes no memory. The keys are included. */
async function measureIdle({ client, worker }: BenchCluster, { smoke }: BenchOptions): Promise<Figure> {
  const count = smoke ? 1_000 : 100_000;
  const before = await worker.request<number>('usedBytes');
  await client.request('activate', { prefix: 'idle', count });
  return { metric: 'bytesPerActor', value: ((await worker.request<number>('usedBytes')) - before) / count, unit: 'B' };
}

async function measureKill(cluster: BenchCluster): Promise<Figure> {
  await cluster.addWorker('w2');
  const pid = await cluster.client.request<number>('owner');
  const startMs = performance.now();
  const owner = cluster.children.find((child) => child.pid === pid) as Child;
  owner.kill();
  // This fails when the process has ended.
  await owner.request('cpuUs').catch(() => undefined);
  await cluster.client.request('owner');
  return { metric: 'answerMs', value: performance.now() - startMs, unit: 'ms' };
}
