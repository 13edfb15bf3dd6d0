import { readFileSync } from 'node:fs';
import type { SchedulerTimes } from '../base/index.js';

/** Reads the totals of the calling thread. Only Linux reports them, and sandboxes may hide them. */
export function readSchedulerTimes(): SchedulerTimes | undefined {
  if (process.platform !== 'linux') return undefined;
  try {
    const fields = /^(\d+) (\d+) /.exec(readFileSync('/proc/thread-self/schedstat', 'utf8'));
    return fields === null ? undefined : { runMs: Number(fields[1]) / 1e6, waitMs: Number(fields[2]) / 1e6 };
  } catch {
    return undefined;
  }
}
