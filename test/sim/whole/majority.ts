import type { DirectorMachine } from './director-machine.js';
import type { Machine } from './machine.js';
import type { World } from './world.js';

/** A quorum of directors, and the time since which they have been healthy. */
export interface Majority {
  readonly directors: readonly DirectorMachine[];
  readonly sinceMs: number;
}

/** The majority that has been healthy the longest. Faults of the other directors must not matter then. */
export function bestMajority(world: World): Majority {
  const { directors, operator } = world;
  const size = (directors.length >> 1) + 1;
  let best: Majority = { directors: [], sinceMs: Number.POSITIVE_INFINITY };
  // While the members change, the old and the new majority have to agree.
  if (operator.isBusy) return best;
  for (let chosen = 1; chosen < 1 << directors.length; chosen += 1) {
    const some = directors.filter((_, index) => (chosen & (1 << index)) !== 0);
    if (some.length !== size) continue;
    const sinceMs = Math.max(operator.changedMs, togetherSinceMs(world, some));
    if (sinceMs < best.sinceMs) best = { directors: some, sinceMs };
  }
  return best;
}

/** The time since which some machines have been healthy and connected to each other. */
export function togetherSinceMs(world: World, machines: readonly Machine[]): number {
  return Math.max(connectedSinceMs(world, machines), ...machines.map(({ healthySinceMs }) => healthySinceMs));
}

/** The same, and everything sent between them during a cut has also arrived. */
export function settledSinceMs(world: World, machines: readonly Machine[]): number {
  let sinceMs = togetherSinceMs(world, machines);
  machines.forEach((machine, index) => {
    for (const other of machines.slice(index + 1)) sinceMs = Math.max(sinceMs, world.arrivedMs(machine, other));
  });
  return sinceMs;
}

/** The time since which packets have passed between some machines, whether or not a process there read them. */
export function connectedSinceMs(world: World, machines: readonly Machine[]): number {
  let sinceMs = 0;
  machines.forEach((machine, index) => {
    for (const other of machines.slice(index + 1)) sinceMs = Math.max(sinceMs, world.connectedSinceMs(machine, other));
  });
  return sinceMs;
}
