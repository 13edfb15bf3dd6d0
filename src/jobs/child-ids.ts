/**
 * Names the children that a parent submits without an id. With random ids, a retried parent would run them again, so each attempt
 * numbers them in the order of its submits.
 */
import { hash } from 'node:crypto';
import type { JobParent } from './options.js';
import { JOB_HEADER, parseJobHeader } from './protocol/job-header.js';

/** The ids of one submit. */
export interface ChildIds {
  take(): string;
  /** Called if the submit fails. Its repetition must get the same ids as in an attempt in which the first try succeeds. */
  giveBack(): void;
}

/** `undefined` unless `parent` is the context of a job. */
export function childIdsOf(parent: JobParent | undefined, method: string): ChildIds | undefined {
  const job = parseJobHeader(parent?.headers[JOB_HEADER]);
  if (parent === undefined || !job?.stamp) return undefined;
  const byMethod = BY_ATTEMPT.getOrInsertComputed(parent.headers, () => new Map());
  const numbers = byMethod.getOrInsert(method, { next: 0, returned: [] });
  // A stamp is unique only within its method, whose name may be too long for an id.
  const prefix = `${job.stamp}-${hash('sha256', job.method).slice(0, 12)}`;
  const taken: number[] = [];
  return {
    take() {
      const number = numbers.returned.shift() ?? numbers.next++;
      taken.push(number);
      return `${prefix}-${number}`;
    },
    giveBack() {
      numbers.returned = [...numbers.returned, ...taken].sort((a, b) => a - b);
    },
  };
}

interface Numbers {
  next: number;
  /** In ascending order. */
  returned: number[];
}

/** By the headers of the attempt's context, which copies of that context share. */
const BY_ATTEMPT = new WeakMap<object, Map<string, Numbers>>();
