import { largeJoin } from '../../../test/sim/gossip/large-join.js';
import type { Figure } from '../../harness/row.js';

/** Measures what a join costs the seed and the new node, and the memory of the member list. */
export function memberListCosts(members: number): Figure[] {
  const { answer, join } = largeJoin(members);
  const joined: object[] = [];
  const seedMs = meanCpuMs(answer);
  const heapBefore = heapBytes();
  const joinerMs = meanCpuMs(() => joined.push(join()));
  return [
    { metric: 'joinBytes', value: answer().length, unit: 'B' },
    { metric: 'joinCpuMs.seed', value: seedMs, unit: 'ms' },
    { metric: 'joinCpuMs.joiner', value: joinerMs, unit: 'ms' },
    { metric: 'heapBytes', value: (heapBytes() - heapBefore) / joined.length, unit: 'B' },
  ];
}

function meanCpuMs(work: () => void): number {
  const before = process.cpuUsage();
  for (let round = 0; round < ROUNDS; round += 1) work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000 / ROUNDS;
}

function heapBytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}

const ROUNDS = 40;
