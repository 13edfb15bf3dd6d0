import { HASHES, hashId, type NodeId } from '../../base/index.js';

/**
 * Returns the time until a worker's next round of renewals, which is at most `intervalMs`.
 *
 * A log entry costs every director a disk write and several messages, however few renewals it holds. So workers renew in
 * rounds, and the renewals of a round share their entries. Rounds follow the wall clock, so that all directors name the
 * same times without coordination. A wrong clock only costs entries.
 *
 * The number of rounds per interval is a power of two. It therefore rarely changes, and half of the workers then keep their
 * round.
 */
export function untilRoundMs(worker: NodeId, workerCount: number, intervalMs: number, wallMs: number): number {
  let rounds = 1;
  while (rounds < SMALL_ROUNDS_MAX && rounds * SMALL_ROUND_WORKERS_MAX < workerCount) rounds *= 2;
  while (rounds * ROUND_WORKERS_MAX < workerCount) rounds *= 2;
  const round = Math.floor((hashId(worker) / HASHES) * rounds);
  return intervalMs - ((wallMs + (round / rounds) * intervalMs) % intervalMs);
}

/** On average. A larger round would delay other calls while the directors handle it. */
const ROUND_WORKERS_MAX = 64;
/**
 * Under a CPU quota that fits the average load, a single round takes most of the interval, and its workers start to search
 * for other directors. So the first rounds are smaller.
 */
const SMALL_ROUND_WORKERS_MAX = 16;
const SMALL_ROUNDS_MAX = 4;
