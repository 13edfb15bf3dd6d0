import { LIMITS } from '../../base/index.js';
import { requiredTags } from '../../client/index.js';
import type { Claims } from './claims.js';
import type { QueueRow } from './dependencies.js';
import { JobCounts } from './job-counts.js';
import type { JobQueue } from './job-queue.js';
import type { WorkerLinks } from './worker-links.js';

/** The jobs' part of the queue gauges. Paused jobs do not count, because more workers would not start them. */
export function queueRows(queues: Iterable<JobQueue>, claims: Claims, links: WorkerLinks, wallMs: number): QueueRow[] {
  const limits = jobLimitsByMethod(links);
  const rows: QueueRow[] = [];
  for (const { method, settings, waitingCounts, waitingSinceMs } of queues) {
    if (settings.paused) continue;
    const oldestWaitMs = Math.max(0, Math.round(wallMs - waitingSinceMs));
    const jobsPerWorker = limits.get(method);
    for (const { tags, certificate, count } of groupsOf(waitingCounts)) {
      rows.push({ method, tags, certificate, waiting: count, oldestWaitMs, busySlots: 0, jobsPerWorker });
    }
  }
  for (const [method, counts] of runningByMethod(claims)) {
    const jobsPerWorker = limits.get(method);
    for (const { tags, certificate, count } of groupsOf(counts)) {
      rows.push({ method, tags, certificate, waiting: 0, oldestWaitMs: 0, busySlots: count, jobsPerWorker });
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

function runningByMethod({ running }: Claims): Map<string, JobCounts> {
  const byMethod = new Map<string, JobCounts>();
  for (const { entry, record } of running.values()) {
    byMethod.getOrInsertComputed(entry.method, () => new JobCounts()).add(record, 1);
  }
  return byMethod;
}

/**
 * The slots per worker of the methods that run fewer jobs than calls, such as those without `concurrency`. The registry has
 * only the limit for calls. The largest offer counts, so that one worker cannot hide the slots of the others.
 */
function jobLimitsByMethod(links: WorkerLinks): Map<string, number> {
  const largest = new Map<string, number>();
  const limited = new Set<string>();
  for (const link of links.byName.values()) {
    for (const { name, concurrency = Number.POSITIVE_INFINITY } of links.recordOf(link)?.methods ?? []) {
      const offer = link.offers.get(name);
      if (offer === undefined) continue;
      const slots = Math.min(offer.slots, LIMITS.jobsPerWorkerMax);
      largest.set(name, Math.max(slots, largest.get(name) ?? 0));
      if (slots < concurrency) limited.add(name);
    }
  }
  return new Map([...largest].filter(([method]) => limited.has(method)));
}
