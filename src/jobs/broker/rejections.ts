/** During a rolling deploy, workers have different schemas. A job whose input one of them rejects is offered to the others. */
import { type ChannelPool, methodRef } from '../../rpc/index.js';
import { JobWorkerService } from '../protocol/messages.js';
import type { JobEntry } from './job-queue.js';
import type { AvailableWorker, WorkerPool } from './worker-pool.js';

/**
 * A worker that may still accept the input. An invalid job must not visit a whole large cluster, so after some rejections
 * only the two ends of a deploy remain: its newest and its oldest worker.
 */
export function untriedWorker(
  pool: WorkerPool,
  { rejectedBy = [] }: JobEntry,
  waitedMs: number,
): AvailableWorker | undefined {
  for (const order of ['newestFirst', 'oldestFirst'] as const) {
    for (const worker of pool.available(waitedMs, order)) {
      if (!rejectedBy.includes(worker.name)) return worker;
      if (rejectedBy.length >= REJECTIONS_MAX) break;
    }
  }
  return undefined;
}

/**
 * Asks the untried workers about the input until one accepts it, and notes the rejections. That needs no slot, so an invalid
 * job does not wait, and block its key, for as long as those workers are busy.
 */
export async function checkInput(
  channels: ChannelPool,
  pool: WorkerPool,
  entry: JobEntry,
  input: Uint8Array,
): Promise<void> {
  while (entry.state === 'waiting') {
    const worker = untriedWorker(pool, entry, 0);
    if (worker === undefined) return;
    const { address, id } = worker.record;
    const isAccepted = await channels
      .ask({ address, role: 'worker', id }, ACCEPTS, { method: entry.method, input }, { timeoutMs: TIMEOUT_MS })
      // Without an answer, the job waits for a slot.
      .catch(() => true);
    if (isAccepted !== false || entry.state !== 'waiting' || entry.rejectedBy === undefined) return;
    entry.rejectedBy = [...entry.rejectedBy, worker.name];
  }
}

/** After this many, only the newest and the oldest worker are asked. */
export const REJECTIONS_MAX = 8;
const ACCEPTS = methodRef(JobWorkerService, 'accepts');
const TIMEOUT_MS = 10_000;
