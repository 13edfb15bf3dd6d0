import type { Prng } from '../../../src/base/index.js';
import { Violation } from './checks.js';
import type { DirectorMachine } from './director-machine.js';
import type { Machine } from './machine.js';
import { GOOD_WEATHER } from './options.js';
import { hasFailed, isIdempotent } from './use/calls.js';
import { World } from './world.js';

/** A fault that hits a healthy cluster once, and lasts until the end of the run unless its name says otherwise. */
interface Outage {
  readonly name: string;
  /** Nodes are given the DNS names of directors instead of their addresses. */
  readonly hasNames?: boolean;
  begin(world: World, leader: DirectorMachine, random: Prng): void;
}

/** What users notice of a fault, over all runs. */
export interface OutageResult {
  readonly name: string;
  /** For each run, the longest time without a successful metadata write, in milliseconds and in ascending order. */
  readonly gapsMs: readonly number[];
  readonly calls: { readonly idempotent: FailedCalls; readonly other: FailedCalls };
}

interface FailedCalls {
  total: number;
  failed: number;
}

const OUTAGES: readonly Outage[] = [
  { name: 'none', begin: () => undefined },
  { name: 'the leading director is killed', begin: (_, leader) => leader.kill() },
  { name: 'another director is killed', begin: (world, leader) => follower(world, leader).kill() },
  { name: 'the leading director stands still', begin: (_, leader) => leader.pause() },
  { name: 'the leading director is cut off', begin: (world, leader) => cutOff(world, leader) },
  {
    name: 'the leading director stands still for 6 s',
    begin: (world, leader) => {
      leader.pause();
      world.after(6_000, () => leader.resume());
    },
  },
  {
    name: 'the network falls into two halves, with the leader in the smaller one',
    begin: (world, leader) => splitNetwork(world, leader),
  },
  {
    name: 'two of three directors are gone for 5 s',
    begin: (world, leader) => {
      for (const director of world.directors.filter((each) => each !== leader))
        stop(director, 5_000, () => director.kill());
    },
  },
  {
    name: 'all directors lose power for 5 s',
    begin: (world) => {
      for (const director of world.directors) stop(director, 5_000, () => director.losePower());
    },
  },
  {
    name: 'all directors move to new addresses within 5 s',
    hasNames: true,
    begin: (world) => {
      for (const director of world.directors) {
        stop(director, 5_000, () => director.kill());
        director.host = world.newHost();
      }
    },
  },
  { name: 'the disk of the leader stalls', begin: (_, leader) => leader.setDisk({ isStalled: true }) },
  { name: 'the disk of the leader fails', begin: (_, leader) => leader.setDisk({ isFailing: true }) },
  { name: 'the disk of the leader is full', begin: (_, leader) => leader.setDisk({ freeBytes: 0 }) },
  { name: 'a worker is killed', begin: (world, _, random) => worker(world, random).kill() },
  { name: 'a worker stands still', begin: (world, _, random) => worker(world, random).pause() },
  { name: 'a worker is cut off', begin: (world, _, random) => cutOff(world, worker(world, random)) },
  {
    name: 'a worker gets 5 % of the processor',
    begin: (world, _, random) => worker(world, random).starve(0.05),
  },
];

/** The number of faults that can be measured. */
export const OUTAGES_COUNT = OUTAGES.length;

/** Injects one of the faults `runs` times, at different moments, into clusters with the default options. */
export async function measureOutage(number: number, runs: number): Promise<OutageResult> {
  const outage = OUTAGES[number] as Outage;
  const gapsMs: number[] = [];
  const calls = { idempotent: { total: 0, failed: 0 }, other: { total: 0, failed: 0 } };
  for (let seed = 1; seed <= runs; seed += 1) {
    const world = await runOutage(outage, seed);
    gapsMs.push(world.progress.longestGapMs(FAULT_MS, FAULT_MS + LASTS_MS));
    for (const call of world.calls.records.filter(({ startedMs }) => startedMs >= FAULT_MS - LEAD_MS)) {
      const count = isIdempotent(call) ? calls.idempotent : calls.other;
      count.total += 1;
      if (hasFailed(call)) count.failed += 1;
    }
  }
  return { name: outage.name, gapsMs: gapsMs.sort((a, b) => a - b), calls };
}

async function runOutage(outage: Outage, seed: number): Promise<World> {
  const world = new World(seed, { ...GOOD_WEATHER, hasNames: outage.hasNames ?? GOOD_WEATHER.hasNames });
  for (const machine of world.machines) machine.start();
  const random = world.random.fork('outage');
  await world.run(FAULT_MS - LEAD_MS + random.float() * LEAD_MS);
  if (world.leader === undefined) throw new Violation('a healthy cluster has no leader');
  outage.begin(world, world.leader, random);
  await world.run(FAULT_MS + LASTS_MS - world.nowMs);
  return world;
}

function follower(world: World, leader: Machine): DirectorMachine {
  return world.directors.find((director) => director !== leader) as DirectorMachine;
}

function worker(world: World, random: Prng): Machine {
  return world.workers[random.int(world.workers.length)] as Machine;
}

function stop(machine: Machine, forMs: number, end: () => void): void {
  end();
  machine.world.after(forMs, () => machine.start());
}

/** One worker and one client are on the side of `leader`. */
function splitNetwork(world: World, leader: Machine): void {
  const small = new Set([leader, world.workers[0], world.clients[0]]);
  for (const from of world.machines)
    for (const to of world.machines) if (small.has(from) !== small.has(to)) world.cut(from, to);
}

function cutOff(world: World, machine: Machine): void {
  for (const other of world.machines) {
    world.cut(machine, other);
    world.cut(other, machine);
  }
}

/** The fault happens in the last second before this time. */
const FAULT_MS = 8_000;
const LEAD_MS = 1_000;
const LASTS_MS = 15_000;
