import { type Clock, formatAddress, Prng, pause } from '../../../src/base/index.js';
import type { StrategyName } from '../../../src/config/index.js';
import { type ClusterClient, defineService, implement, RpcError, serverStream, unary } from '../../../src/index.js';
import { startClientOn } from '../../../test/sim/cluster/assemble-nodes.js';
import { directorAddress, NO_TLS, SimulatedCluster } from '../../../test/sim/cluster/simulated-cluster.js';
import type { Figure } from '../../harness/row.js';
import type { Situation } from './situations.js';

export interface BalancingSetup extends Situation {
  readonly strategy: StrategyName;
  readonly seed: string;
  readonly measureMs: number;
}

const CORES = 4;
const SLOWDOWN = 10;
const PROGRESS_REPORTS = 5;
/** The default of `slowStartMs`. */
const SLOW_START_MS = 3_000;
const REGISTER_TIMEOUT_MS = 30_000;

interface Task {
  readonly workMs: number;
  readonly fails: boolean;
}

/** No method is idempotent, so the callers see every failure. */
const Media = defineService('media', {
  query: unary<Task, void>(),
  render: unary<Task, void>({ concurrency: CORES }),
  transcode: serverStream<Task, number>(),
  feed: serverStream<void, number>(),
});

/** Runs one situation with one strategy in virtual time. */
export async function simulateBalancing(setup: BalancingSetup): Promise<Figure[]> {
  const cluster = new BalancingCluster(setup.seed, {}, undefined, NETWORK);
  const { clock } = cluster;
  await cluster.director();
  for (const id of ['w1', 'w2', 'w3']) await cluster.startWorker(id, 'equal');
  const starts = Array.from({ length: setup.clients }, () => cluster.startClient(setup.strategy));
  const clients = await cluster.run(Promise.all(starts));
  for (const client of clients) for (let feed = 0; feed < setup.feedsPerClient; feed += 1) void subscribe(client);
  await clock.advance(1_000);
  await cluster.startWorker('w4', setup.fourth);
  if (setup.fourth !== 'new') await clock.advance(SLOW_START_MS);

  const load = new ClosedLoop(clock, setup);
  for (const client of clients)
    for (let caller = 0; caller < setup.callersPerClient; caller += 1) void load.run(client);
  await clock.advance(setup.measureMs);
  return [
    { metric: 'successesPerS', value: (1_000 * load.succeeded) / setup.measureMs, unit: '/s' },
    { metric: 'failedShare', value: (100 * load.failed) / (load.failed + load.succeeded), unit: '%' },
  ];
}

const NETWORK = { latencyMs: 0.25 };

class BalancingCluster extends SimulatedCluster {
  async startWorker(id: string, kind: Situation['fourth']): Promise<void> {
    const { clock } = this;
    const cores = new Cores(clock);
    const work = async ({ workMs, fails }: Task): Promise<void> => {
      if (fails || kind === 'broken') throw new RpcError('UNAVAILABLE', 'the database is unreachable');
      await cores.run(kind === 'slow' ? SLOWDOWN * workMs : workMs);
    };
    const service = implement(Media, {
      query: work,
      render: work,
      async *transcode({ workMs, fails }) {
        for (let step = 1; step <= PROGRESS_REPORTS; step += 1) {
          await work({ workMs: workMs / PROGRESS_REPORTS, fails });
          yield step;
        }
      },
      async *feed(_, { signal }) {
        yield 0;
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
      },
    });
    await this.run(this.worker(id, [service]).ready(REGISTER_TIMEOUT_MS));
  }

  async startClient(strategy: StrategyName): Promise<ClusterClient> {
    const directors = formatAddress(directorAddress(1));
    const { client, ready } = startClientOn(this.runtime('client', 'app'), { strategy, tls: NO_TLS, directors });
    await ready;
    return client;
  }
}

/** The cores of a worker, which take tasks in the order of their arrival. */
class Cores {
  private readonly clock: Clock;
  private readonly freeAtMs: number[] = new Array(CORES).fill(0);

  constructor(clock: Clock) {
    this.clock = clock;
  }

  run(workMs: number): Promise<void> {
    const nowMs = this.clock.nowMs();
    const firstFreeMs = Math.min(...this.freeAtMs);
    const endMs = Math.max(firstFreeMs, nowMs) + workMs;
    this.freeAtMs[this.freeAtMs.indexOf(firstFreeMs)] = endMs;
    return pause(this.clock, endMs - nowMs);
  }
}

async function subscribe(client: ClusterClient): Promise<void> {
  for await (const _ of client.service(Media).feed(undefined));
}

/** The callers. They have their own generator, so every strategy gets the same tasks. */
class ClosedLoop {
  succeeded = 0;
  failed = 0;
  private readonly clock: Clock;
  private readonly situation: Situation;
  private readonly tasks: Prng;
  private readonly pauses: Prng;

  constructor(clock: Clock, setup: BalancingSetup) {
    this.clock = clock;
    this.situation = setup;
    this.tasks = new Prng(setup.seed).fork('tasks');
    this.pauses = new Prng(setup.seed).fork('pauses');
  }

  /** Runs one caller for as long as the clock advances. */
  async run(client: ClusterClient): Promise<void> {
    const { method, thinkMs } = this.situation;
    const media = client.service(Media);
    for (;;) {
      if (thinkMs > 0) await pause(this.clock, exponential(this.pauses, thinkMs));
      try {
        if (method === 'transcode') for await (const _ of media.transcode(this.nextTask()));
        else await media[method](this.nextTask());
        this.succeeded += 1;
      } catch {
        this.failed += 1;
      }
    }
  }

  private nextTask(): Task {
    const { tasks, situation } = this;
    const meanMs = tasks.float() < situation.expensiveShare ? 100 * situation.workMs : situation.workMs;
    return { workMs: exponential(tasks, meanMs), fails: tasks.float() < situation.errorShare };
  }
}

function exponential(random: Prng, mean: number): number {
  return -mean * Math.log(1 - random.float());
}
