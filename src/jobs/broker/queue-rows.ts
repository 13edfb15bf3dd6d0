import { requiredTags } from '../../client/index.js';
import type { QueueRow } from './dependencies.js';
import type { Dispatcher } from './dispatcher.js';
import { JobCounts } from './job-counts.js';
import type { JobQueue } from './job-queue.js';

/** The jobs' part of the queue gauges. Paused jobs do not count, because more workers would not start them. */
export function queueRows(queues: Iterable<JobQueue>, dispatcher: Dispatcher, wallMs: number): QueueRow[] {
  const rows: QueueRow[] = [];
  for (const { method, settings, waitingCounts, waitingSinceMs } of queues) {
    if (settings.paused) continue;
    const oldestWaitMs = Math.max(0, Math.round(wallMs - waitingSinceMs));
    for (const { tags, certificate, count } of groupsOf(waitingCounts)) {
      rows.push({ method, tags, certificate, waiting: count, oldestWaitMs, busySlots: 0 });
    }
  }
  for (const [method, counts] of runningByMethod(dispatcher)) {
    for (const { tags, certificate, count } of groupsOf(counts)) {
      rows.push({ method, tags, certificate, waiting: 0, oldestWaitMs: 0, busySlots: count });
    }
  }
  return rows;
}

function* groupsOf(counts: JobCounts): Generator<Pick<QueueRow, 'tags' | 'certificate'> & { readonly count: number }> {
  for (const [filter, bySubmitter] of counts.entries()) {
    const tags = requiredTags(filter);
    for (const [certificate, count] of bySubmitter.entries()) yield { tags, certificate, count };
  }
}

/** Counts claims instead of states, because a cancelled job keeps its slot until its handler has ended. */
function runningByMethod({ running }: Dispatcher): Map<string, JobCounts> {
  const byMethod = new Map<string, JobCounts>();
  for (const { entry, record } of running.values()) {
    const counts = byMethod.get(entry.method) ?? new JobCounts();
    counts.add(record, 1);
    byMethod.set(entry.method, counts);
  }
  return byMethod;
}
