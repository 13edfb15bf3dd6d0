import { HASHES, mixBits } from '../../base/index.js';

interface Hashed {
  readonly hash: number;
  readonly capacity: number;
}

/**
 * The negated score is exponentially distributed with rate `capacity`. The smallest of several such variables is each
 * worker's with a probability proportional to its capacity.
 *
 * @param mixed the hash of the key and the worker
 */
export function scoreOf(mixed: number, capacity: number): number {
  return Math.log((mixed + 0.5) / HASHES) / capacity;
}

/**
 * Finds the worker with the highest score for a key in a long list that does not change. A recent key costs a look-up.
 * Any other costs one integer hash per worker: a ring would avoid that, but would assign keys differently from
 * `scoreOf`, on which all clients of a cluster must agree.
 */
export class RendezvousIndex<C extends Hashed> {
  /** Among workers of one capacity, the highest hash has the highest score. */
  private readonly groups: { readonly workers: readonly C[]; readonly hashes: Int32Array }[];
  private readonly winners = new Map<number, C | undefined>();

  constructor(workers: readonly C[]) {
    const byCapacity = new Map<number, C[]>();
    for (const worker of workers) {
      const group = byCapacity.get(worker.capacity);
      if (group === undefined) byCapacity.set(worker.capacity, [worker]);
      else group.push(worker);
    }
    this.groups = [...byCapacity.values()].map((group) => ({
      workers: group,
      hashes: new Int32Array(group.map(({ hash }) => hash)),
    }));
  }

  winnerOf(key: number): C | undefined {
    const known = this.winners.get(key);
    if (known !== undefined) return known;
    let best: C | undefined;
    let bestScore = Number.NEGATIVE_INFINITY;
    for (const { workers, hashes } of this.groups) {
      const worker = workers[indexOfHighest(hashes, key)] as C;
      const score = scoreOf(mixBits(key ^ worker.hash), worker.capacity);
      if (score <= bestScore) continue;
      best = worker;
      bestScore = score;
    }
    if (this.winners.size >= KEYS_MAX) this.winners.clear();
    this.winners.set(key, best);
    return best;
  }
}

function indexOfHighest(hashes: Int32Array, key: number): number {
  let best = 0;
  let highest = 0;
  for (let index = 0; index < hashes.length; index += 1) {
    const mixed = mixBits(key ^ (hashes[index] as number));
    if (mixed <= highest) continue;
    best = index;
    highest = mixed;
  }
  return best;
}

const KEYS_MAX = 16_384;
