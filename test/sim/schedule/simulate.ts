import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { schedule } from '../../../src/schedule/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { scheduledCluster } from './scheduled-cluster.js';

interface Run {
  readonly second: number;
  readonly attempt: number;
  readonly token: number;
  readonly worker: Worker;
  /** Whether the run may assume that it is exclusive: it has neither ended nor been aborted. */
  isLive: boolean;
}

/**
 * Runs a schedule on three workers under kills, drains, pauses, partitions, clock drift and jumps of the wall clock, and checks that no
 * attempt is claimed twice, runs do not overlap, fenced writes are in order, and no occurrence is lost.
 */
export async function simulateSchedule(seed: number): Promise<void> {
  const world = await World.create(seed);
  for (let step = 0; step < 14; step += 1) await world.fault();
  await world.cluster.clock.advance(60_000);
  world.check();
}

class World {
  private readonly runs: Run[] = [];
  private readonly problems: string[] = [];
  /** The fencing tokens of the accepted writes, by revision. */
  private readonly writes = new Map<number, number>();
  private readonly workers: Worker[];
  private readonly gone = new Set<Worker>();
  private readonly sim: Awaited<ReturnType<typeof scheduledCluster>>;
  private readonly random: Prng;

  static async create(seed: number): Promise<World> {
    return new World(await scheduledCluster(`schedule-${seed}`, 3), new Prng(seed));
  }

  private constructor(sim: World['sim'], random: Prng) {
    this.sim = sim;
    this.random = random;
    this.workers = [this.start(), this.start(), this.start()];
  }

  get cluster() {
    return this.sim.cluster;
  }

  async fault(): Promise<void> {
    const { cluster, random, workers, sim } = this;
    await cluster.clock.advance(random.int(3_000));
    const running = workers.findIndex((worker) => this.runs.some((run) => run.isLive && run.worker === worker));
    const index = running >= 0 ? running : random.int(workers.length);
    const worker = workers[index] as Worker;
    const lasting = () => cluster.clock.advance(500 + random.int(5_000));
    const kind = random.int(6);
    if (kind <= 1) {
      if (kind === 0) sim.kill(worker);
      else await cluster.run(worker.drain({ timeoutMs: 1_000 }));
      this.gone.add(worker);
      workers[index] = this.start();
    } else if (kind <= 3) {
      const node = kind === 2 ? worker : (sim.directors[random.int(3)] as object);
      cluster.pause(node);
      await lasting();
      cluster.resume(node);
    } else if (kind === 4) {
      for (const { address } of sim.directors) cluster.network.cut(worker.address, address);
      await lasting();
      for (const { address } of sim.directors) cluster.network.heal(worker.address, address);
    } else {
      cluster.process(worker).setClockRate(0.98 + random.float() * 0.04);
      cluster.process(worker).jumpWallClock(random.int(8_000) - 4_000);
    }
  }

  check(): void {
    const { runs, sim, cluster } = this;
    expect(this.problems, 'runs do not overlap').to.deep.equal([]);
    const attempts = runs.map(({ second, attempt }) => `${second}/${attempt}`);
    expect(new Set(attempts).size, 'no attempt is claimed twice').to.equal(attempts.length);
    const tokens = [...this.writes].sort(([a], [b]) => a - b).map(([, token]) => token);
    expect(tokens, 'fenced writes are in order').to.deep.equal(tokens.toSorted((a, b) => a - b));
    expect(tokens.length, 'fenced writes succeed').to.be.above(10);
    const seconds = [...new Set(runs.map(({ second }) => second))].sort((a, b) => a - b);
    const [first = 0] = seconds;
    expect(seconds, 'no occurrence is lost').to.deep.equal(seconds.map((_, index) => first + 3 * index));
    expect(seconds.at(-1), 'the schedule catches up').to.be.above(sim.secondOf(cluster.clock.wallMs()) - 15);
  }

  private start(): Worker {
    const options = { every: '3s', missed: 'all', interrupted: 'retry', leaseMs: '2s' } as const;
    const worker: Worker = this.sim.start((sleep) =>
      schedule('job', options, async ({ scheduledAt, attempt, signal, fencingToken: token, key, client }) => {
        const run = { second: this.sim.secondOf(scheduledAt), attempt, token, worker, isLive: true };
        for (const other of this.runs.filter((each) => this.isActive(each))) {
          this.problems.push(`${run.second} on ${worker.id} during ${other.second} on ${other.worker.id}`);
        }
        this.runs.push(run);
        signal.addEventListener('abort', () => Object.assign(run, { isLive: false }));
        try {
          // The handler ignores its signal, so only the token protects its write.
          await sleep(this.random.int(this.random.int(5) === 0 ? 5_000 : 1_000));
          const write = { if: [{ key, createRevision: token }], do: [{ put: RESULT, value: '' }] };
          const { succeeded, revision } = await client.metadata.txn(write);
          if (succeeded) this.writes.set(revision, token);
          signal.throwIfAborted();
        } finally {
          run.isLive = false;
        }
      }),
    );
    return worker;
  }

  private isActive({ isLive, worker }: Run): boolean {
    return isLive && !this.gone.has(worker) && !this.cluster.process(worker).isPaused;
  }
}

const RESULT = 'flotilla/schedules/result';
