import { loadJobBroker } from '../../../src/director/jobs.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { Violation } from '../whole/checks.js';
import { usePlainSignals } from '../whole/plain-signals.js';
import { demandRecovery } from '../whole/recovery.js';
import type { World } from '../whole/world.js';
import { type DisasterKind, Disasters, kindsAt } from './disasters.js';
import { checkKeysOfHistories, checkRecords, demandService } from './invariants.js';
import { AppClient } from './machines.js';
import { Site } from './site.js';
import { DisasterWorld } from './world.js';

export interface DisasterRun {
  /** The disasters to play, in place of those that the seed chooses. The site is then one where all of them can happen. */
  readonly kinds?: readonly DisasterKind[] | undefined;
  readonly logger?: World['logger'];
}

interface Played {
  readonly kind: DisasterKind;
  readonly beganMs: number;
}

/**
 * One run of a cluster whose clients and workers keep running through a few disasters. Returns what happened, by name.
 *
 * @throws Violation when a guarantee is violated
 */
export async function simulateDisasters(
  seed: number,
  { kinds, logger }: DisasterRun = {},
): Promise<Record<string, number>> {
  await Promise.all([loadJobBroker(), loadJobRunner()]);
  const world = new DisasterWorld(seed, logger);
  const played: Played[] = [];
  const restoreSignals = usePlainSignals();
  try {
    await play(world, kinds, played);
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    throw new Violation(
      [error.message, ...played.map(({ kind, beganMs }) => `${kind} began at ${beganMs} ms`)].join('\n  '),
    );
  } finally {
    restoreSignals();
  }
  return countsOf(world, played);
}

async function play(world: DisasterWorld, given: DisasterRun['kinds'], played: Played[]): Promise<void> {
  const random = world.random.fork('site');
  const isInMemory = given?.includes('restart') ?? random.chance(0.12);
  const isSingle = isInMemory ? random.chance(0.7) : given === undefined && random.chance(0.15);
  const site = new Site(world, isSingle ? 1 : 3, isInMemory);
  const disasters = new Disasters(world, site);
  const isGrown = !isSingle && random.chance(0.5);
  world.configured = site.ids.slice(0, random.chance(0.5) ? 2 : 3).map((id) => site.addressOf(id));
  await site.start(site.founders(world.current, isGrown ? ['d1'] : site.ids));
  await site.grow();
  await site.grant();
  for (const id of ['c1', 'c2']) {
    const client = new AppClient(world, id);
    world.clients.push(client);
    client.start();
    disasters.addWorker();
  }
  await demandService(world, 'the start');
  world.checks.watch();
  const possible = kindsAt(site);
  const kinds = given ?? Array.from({ length: DISASTERS }, () => possible[random.int(possible.length)] as DisasterKind);
  for (const kind of kinds) {
    played.push({ kind, beganMs: Math.round(world.nowMs) });
    disasters.isLast = played.length === kinds.length;
    await disasters[kind]();
    await demandService(world, `"${kind}"`);
  }
  await demandRecovery(world);
  checkRecords(world);
  checkKeysOfHistories(world);
  world.checks.checkExecutions();
  world.checks.assertNone();
}

function countsOf(world: DisasterWorld, played: readonly Played[]): Record<string, number> {
  const { nowMs, histories, progress, copies, actors, jobs } = world;
  const counts: Record<string, number> = {
    virtualMs: Math.round(nowMs),
    histories: histories.length,
    writes: progress.writes,
    locks: histories.reduce((sum, { locks }) => sum + locks.acquired, 0),
    copies: copies.length,
    saves: actors.acknowledged.length,
    jobs: jobs.all.filter(({ outcome }) => outcome === 'succeeded').length,
  };
  for (const { kind } of played) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
}

/** Per run. */
const DISASTERS = 3;
