import { nodeId, type Prng, silentLogger } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import { changeMembers } from '../../../src/director/handlers.js';
import type { RaftGroup } from '../../../src/raft/index.js';
import { checkKvHistory } from '../../../src/testing/index.js';
import { Violation } from './checks.js';
import { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

export interface Replacements {
  /** The directors that had a long outage, in order. */
  readonly gone: readonly string[];
  /** The voters at the end. */
  readonly voters: readonly string[];
  readonly writes: number;
}

/**
 * A cluster of three voters and two waiting learners. Each voter in sequence has a long outage and then returns, while
 * others have brief ones.
 *
 * @throws Violation when a director is not replaced, there are not three voters, or clients read wrong data
 */
export async function simulateReplacements(seed: number, rounds: number): Promise<Replacements> {
  const restoreSignals = usePlainSignals();
  try {
    return await simulate(seed, rounds);
  } finally {
    restoreSignals();
  }
}

async function simulate(seed: number, rounds: number): Promise<Replacements> {
  const raft = { ...GOOD_WEATHER.settings.raft, members: { voters: VOTERS, replaceAfterMs: REPLACE_MS } };
  const world = new World(seed, { ...GOOD_WEATHER, isMemoryFirst: false, faults: new Set(), settings: { raft } });
  for (const machine of world.machines) machine.start();
  await demand(world, 'a leader', () => leaderOf(world) !== undefined);
  for (const id of ['d4', 'd5']) await addDirector(world, id);
  const random = world.random.fork('replacements');
  const gone: string[] = [];
  let absent: DirectorMachine | undefined;
  for (let round = 0; round < rounds; round += 1) {
    await demand(world, 'a learner that has caught up', () => hasSpare(world));
    await disturb(world, random);
    const voters = world.directors.filter(({ id }) => votersOf(world).includes(id));
    const next = voters[random.int(voters.length)] as DirectorMachine;
    if (random.chance(0.5)) next.kill();
    else next.pause();
    gone.push(next.id);
    await demand(world, `three voters without ${next.id}`, () => {
      const now = votersOf(world);
      return now.length === VOTERS && !now.includes(next.id);
    });
    bringBack(absent);
    absent = next;
  }
  bringBack(absent);
  await checkEnd(world);
  return { gone, voters: votersOf(world), writes: world.progress.writes };
}

/** Adds a director as an operator would, and starts it. */
async function addDirector(world: World, id: string): Promise<void> {
  const machine = new DirectorMachine(world, id, true);
  const leader = leaderOf(world) as DirectorMachine;
  const { cluster } = leader.director as unknown as { readonly cluster: ClusterRuntime };
  const request = { action: 'add', node: nodeId(id), address: machine.advertised } as const;
  let isAdded = false;
  const adding = changeMembers(cluster, request, CHANGE_MS, { clock: leader.process, logger: silentLogger });
  void adding.then(() => {
    isAdded = true;
  });
  await demand(world, `${id} among the members`, () => isAdded);
  world.directors.push(machine);
  machine.start();
}

/** A director is down for less time than the option allows, which changes no voters. */
async function disturb(world: World, random: Prng): Promise<void> {
  const before = votersOf(world).join();
  const one = world.directors.filter(({ isUp }) => isUp)[random.int(VOTERS)] as DirectorMachine;
  one.pause();
  await world.run(random.float() * 0.5 * REPLACE_MS);
  one.resume();
  await demand(world, 'a leader', () => leaderOf(world) !== undefined);
  const after = votersOf(world).join();
  if (after !== before)
    throw new Violation(`the voters ${before} became ${after} while ${one.id} was away for a moment`);
  await demand(world, 'a learner that has caught up', () => hasSpare(world));
}

function bringBack(machine: DirectorMachine | undefined): void {
  machine?.resume();
  machine?.start();
}

async function checkEnd(world: World): Promise<void> {
  world.isQuiet = true;
  await demand(world, 'the same log everywhere', () => {
    const indexes = new Set(world.directors.map(({ metadata }) => metadata?.group.appliedIndex));
    return indexes.size === 1 && world.history.waiting.length === 0;
  });
  const hashes = new Set(world.directors.map(({ director }) => director?.metadataHash().hash));
  if (hashes.size !== 1) throw new Violation('the directors have different metadata after the same log');
  const { verdict, explanation } = checkKvHistory(world.history.close(), { stepsMax: STEPS_MAX });
  if (verdict === 'violated') throw new Violation(`the clients' history of keys is not linearizable: ${explanation}`);
}

async function demand(world: World, what: string, isSo: () => boolean): Promise<void> {
  if (await world.run(DEMAND_MS, isSo)) return;
  throw new Violation(
    `at ${Math.round(world.nowMs)} ms: not within ${DEMAND_MS} ms: ${what}; voters ${votersOf(world)}`,
  );
}

/** The voters by name. Empty during a joint configuration, when both the old and the new voters are needed. */
function votersOf(world: World): string[] {
  const status = statusOf(world);
  if (status === undefined || status.config.outgoing.length > 0 || status.configIndex > status.commit) return [];
  const { members, voters } = status.config;
  return members.filter(({ id }) => voters.includes(id)).map(({ node }) => node);
}

function hasSpare(world: World): boolean {
  const status = statusOf(world);
  return status?.peers.some(({ id, isCaughtUp }) => isCaughtUp && status.config.learners.includes(id)) === true;
}

/** A director that was paused may not know yet that another one leads in a later term. */
function leaderOf(world: World): DirectorMachine | undefined {
  const termOf = ({ metadata }: DirectorMachine): number => metadata?.group.leadership.term ?? 0;
  const [leader] = world.directors
    .filter((director) => director.isUp && !director.process.isPaused)
    .sort((a, b) => termOf(b) - termOf(a) || Number(b.isLeading) - Number(a.isLeading));
  return leader?.isLeading === true ? leader : undefined;
}

/** The metadata group as its leader sees it. */
function statusOf(world: World): ReturnType<RaftGroup['status']> | undefined {
  return (leaderOf(world)?.metadata?.group as RaftGroup | undefined)?.status();
}

const VOTERS = 3;
const REPLACE_MS = 5_000;
const CHANGE_MS = 10_000;
const DEMAND_MS = 40_000;
const STEPS_MAX = 200_000;
