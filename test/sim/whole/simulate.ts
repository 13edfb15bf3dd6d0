import { Prng } from '../../../src/base/index.js';
import { checkKvHistory, type KvOperation } from '../../../src/testing/index.js';
import { drawLink } from '../bottleneck/lossy-link.js';
import { Violation } from './checks.js';
import { drawFaults, drawLongFault, type Fault, Faults } from './faults.js';
import { LONGEST_LEASE_MS } from './limits.js';
import type { WorldOptions } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { demandRecovery } from './recovery.js';
import { demandLargeWrites } from './use/large-values.js';
import { WorkerMachine } from './worker-machine.js';
import { World } from './world.js';

export interface WholeRun {
  readonly seed: number;
  /** Overrides what the seed would choose. */
  readonly options?: Partial<WorldOptions>;
  readonly faults?: readonly Fault[];
  readonly logger?: World['logger'];
}

/** What happened in one or more runs. */
export type WholeCounts = Record<
  | 'virtualMs'
  | 'calls'
  | 'failedCalls'
  | 'writes'
  | 'largeWrites'
  | 'bytesSent'
  | 'bytesCommitted'
  | 'reads'
  | 'oldReads'
  | 'locks'
  | 'watched'
  | 'faults'
  | 'directorsReplaced',
  number
>;

/**
 * One run of a whole cluster: it bootstraps, faults are injected for a while, and then everything must recover.
 *
 * @throws Violation when a guarantee is violated
 */
export async function simulateWhole(run: WholeRun): Promise<WholeCounts> {
  const restoreSignals = usePlainSignals();
  try {
    return await simulate(run);
  } finally {
    restoreSignals();
  }
}

async function simulate({ seed, options, faults: given, logger }: WholeRun): Promise<WholeCounts> {
  const world = worldOf(seed, options, logger);
  for (const machine of world.machines) machine.start();
  const isReady = () =>
    world.leader?.director?.workers().length === world.workers.length &&
    world.clients.every((client) => client.hasJoined);
  if (!(await world.run(FOUNDED_MS, isReady))) throw new Violation(`the cluster is not ready after ${FOUNDED_MS} ms`);
  const faults = new Faults(world);
  const planned = given ?? faultsOf(world);
  const startMs = world.nowMs;
  world.checks.watch();
  planUpgrades(world);
  planWorkers(world);
  faults.plan(planned.map((fault) => ({ ...fault, atMs: startMs + fault.atMs })));
  await world.run(FAULTY_MS);
  faults.end();
  await demandRecovery(world);
  const { bytesSent, bytesCommitted } = await demandLargeWrites(world);
  checkKeys(world, world.history.close());
  world.checks.checkExecutions();
  world.checks.assertNone();
  return {
    virtualMs: world.nowMs,
    calls: world.calls.records.length,
    failedCalls: world.calls.records.filter(({ error }) => error !== undefined).length,
    writes: world.progress.writes,
    largeWrites: world.progress.largeWrites,
    bytesSent,
    bytesCommitted,
    reads: world.progress.reads,
    oldReads: world.oldReads.length,
    locks: world.locks.acquired,
    watched: world.watches.reduce((sum, { events }) => sum + events.length, 0),
    faults: planned.length,
    directorsReplaced: world.operator.replaced,
  };
}

/** The cluster of a seed. Other simulations that use a `World` have neither links nor a standby lock. */
export function worldOf(seed: number, options?: Partial<WorldOptions>, logger?: World['logger']): World {
  const links = linkOptionsOf(seed);
  const hasStandby = new Prng(`standby ${seed}`).chance(links.link === undefined ? 0.1 : 0.3);
  return new World(seed, { ...links, ...(hasStandby && { hasStandby, clients: 2 }), ...options }, logger);
}

/** In some clusters the links cause all delay and loss. One client then writes large values, and another holds a lock. */
function linkOptionsOf(seed: number): Partial<WorldOptions> {
  const random = new Prng(`links ${seed}`);
  if (!random.chance(LINK_SHARE)) return {};
  return { link: drawLink(random), latencyMsMax: 0.5, lossRate: 0, valueBytesMax: 0, clients: 2, pauseFactor: 3 };
}

/** The directors are upgraded one at a time, during faults. */
function planUpgrades(world: World): void {
  const random = world.random.fork('upgrades');
  for (const director of world.directors) world.after(random.float() * FAULTY_MS, () => director.upgrade());
}

/** In some clusters, workers with new ids join during faults, and others leave permanently, sometimes by crashing. */
function planWorkers(world: World): void {
  const random = world.random.fork('workers');
  const count = random.chance(0.3) ? 1 + random.int(2) : 0;
  for (let number = 1; number <= count; number += 1) {
    const atMs = random.float() * FAULTY_MS;
    const isPolite = random.chance(0.5);
    world.after(atMs, () => world.workers.push(startWorker(world, `new-${number}`)));
    world.after(atMs + random.float() * (FAULTY_MS - atMs), () => {
      const leaving = world.workers[random.int(world.workers.length - 1)];
      if (leaving === undefined || leaving.healthySinceMs > world.nowMs - WELL_MS) return;
      world.workers.splice(world.workers.indexOf(leaving), 1);
      // A worker that had been starved or paused has a long lease, which a new leader restarts.
      if (leaving.wasLate) world.listedUntilMs = world.nowMs + FAULTY_MS + 2 * LONGEST_LEASE_MS;
      leaving.retire({ isPolite });
    });
  }
}

function startWorker(world: World, id: string): WorkerMachine {
  const worker = new WorkerMachine(world, 'worker', id);
  worker.start();
  return worker;
}

/** The faults that the seed of a world generates. */
export function faultsOf(world: World): Fault[] {
  const { random, options } = world;
  const faults = drawFaults(random.fork('faults'), options.faults, 0, FAULTY_MS);
  const { slowdown, hasUnready, hasStandby, isMemoryFirst, hasNames } = options;
  if (slowdown !== undefined) faults.push(drawLongFault(random.fork('slowdown'), slowdown, `${faults.length}`));
  if (hasUnready) faults.push(drawLongFault(random.fork('unready'), 'unready', `${faults.length}`));
  // Without DNS names, a holder that is cut off while directors are replaced may be left without any valid address.
  if (hasStandby && !isMemoryFirst && (hasNames || !options.faults.has('replace'))) {
    faults.push(drawLongFault(random.fork('renewal'), 'lostRenewal', `${faults.length}`));
  }
  return faults;
}

/** The operations of all clients on the shared keys of one cluster are linearizable. */
export function checkKeys(world: World, operations: readonly KvOperation[]): void {
  const { verdict, keys, explanation } = checkKvHistory(operations, { stepsMax: STEPS_MAX });
  if (verdict === 'violated') world.checks.fail(`the clients' history of keys is not linearizable: ${explanation}`);
  if (verdict === 'undecided') world.checks.fail(`the history of ${keys.join(', ')} is too hard to check`);
}

const LINK_SHARE = 0.2;
const FOUNDED_MS = 30_000;
const FAULTY_MS = 12_000;
/** Time in which a worker renews its lease. */
const WELL_MS = 3_000;
const STEPS_MAX = 200_000;
