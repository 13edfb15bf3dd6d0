import { type Deadline, DeadlineHeap } from '../../base/index.js';
import type { Submitter } from '../protocol/messages.js';
import type { JobSettings } from '../protocol/status.js';
import { submitterOf } from './record.js';

export type RetentionLimits = Pick<JobSettings, 'keepMs' | 'keepCount'>;

/** It deletes only the jobs that the authors of its limits may remove. An administrator is not noted as an author. */
export interface RetentionRule extends RetentionLimits {
  readonly keepMsAuthor?: Submitter | undefined;
  readonly keepCountAuthor?: Submitter | undefined;
}

export interface EndedJob<Job> {
  readonly state: string;
  time: Deadline<Job> | undefined;
}

/** A job that exceeds the limits of the rule at `position`. */
export interface ExpiredJob<Job> {
  readonly job: Job;
  readonly position: number;
}

/**
 * Orders the ended jobs of a method for deletion. A job begins under the latest rule. If it exceeds that rule and one of its
 * authors may not remove it, it passes to the previous rule. The last rule has no author.
 */
export class Retention<Job extends EndedJob<Job>> {
  rules: readonly RetentionRule[];
  /** For each rule. */
  private heaps: Heaps<Job>[] = [newHeaps()];

  constructor(rule: RetentionRule) {
    this.rules = [rule];
  }

  /** The wall-clock time at which {@link expired} next returns a job. */
  get nextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const [position, { succeeded, unsuccessful }] of this.heaps.entries()) {
      nextMs = Math.min(nextMs, this.expiryMs(succeeded, position), this.expiryMs(unsuccessful, position));
    }
    return nextMs;
  }

  setRules(rules: readonly RetentionRule[]): void {
    const [latest, ...earlier] = this.heaps;
    this.rules = rules;
    this.heaps = [latest as Heaps<Job>, ...rules.slice(1).map(() => newHeaps<Job>())];
    for (const heap of earlier.flatMap(({ succeeded, unsuccessful }) => [succeeded, unsuccessful])) {
      for (let time = heap.pop(); time !== undefined; time = heap.pop()) this.add(time.value, time.deadlineMs);
    }
  }

  add(job: Job, endedAtMs: number, position = 0): void {
    job.time = heapOf(this.heaps[position] as Heaps<Job>, job).add(endedAtMs, job);
  }

  remove(job: Job): void {
    for (const heaps of this.heaps) heapOf(heaps, job).remove(job.time as Deadline<Job>);
  }

  /** Puts a job, also one that was removed, under the rule at `position`, whose limits count from `sinceMs`. */
  move(job: Job, position: number, sinceMs = (job.time as Deadline<Job>).deadlineMs): void {
    this.remove(job);
    this.add(job, sinceMs, position);
  }

  expired(wallMs: number): ExpiredJob<Job> | undefined {
    for (const [position, { succeeded, unsuccessful }] of this.heaps.entries()) {
      const job = [succeeded, unsuccessful].find((heap) => this.expiryMs(heap, position) <= wallMs)?.peek()?.value;
      if (job !== undefined) return { job, position };
    }
    return undefined;
  }

  private expiryMs(heap: DeadlineHeap<Job>, position: number): number {
    const { keepMs, keepCount } = this.rules[position] as RetentionRule;
    return heap.nextMs() + (heap.size > keepCount ? KEEP_MS_MIN : keepMs);
  }
}

/** The rules after a client has set one or both limits. @param author `undefined` for an administrator */
export function rulesAfter(
  rules: readonly RetentionRule[],
  { keepMs, keepCount }: Partial<RetentionLimits>,
  author: Submitter | undefined,
): RetentionRule[] {
  const duration = keepMs === undefined ? {} : { keepMs, keepMsAuthor: author };
  const count = keepCount === undefined ? {} : { keepCount, keepCountAuthor: author };
  const all = reachable([...rules.map((rule) => ({ ...rule, ...duration, ...count })), ...rules]);
  // Limits that delete nothing earlier than any other rule need no permission.
  if (haveSameLimits(all[0] as RetentionRule, longest(all))) return [longest(all)];
  return all.length <= RULES_MAX ? all : [...all.slice(0, RULES_MAX - 1), longest(all.slice(RULES_MAX - 1))];
}

export function authorsOf({ keepMsAuthor, keepCountAuthor }: RetentionRule): Submitter[] {
  return [keepMsAuthor, keepCountAuthor].filter((author) => author !== undefined);
}

/** Omits each rule that includes all authors of a later one, because that one already applies to its jobs. */
function reachable(rules: readonly RetentionRule[]): RetentionRule[] {
  const names = rules.map((rule) => authorsOf(rule).map((submitter) => submitterOf({ submitter })));
  return rules.filter((_, at) => !names.slice(0, at).some((later) => later.every((name) => names[at]?.includes(name))));
}

export function haveSameLimits(a: RetentionLimits, b: RetentionLimits): boolean {
  return a.keepMs === b.keepMs && a.keepCount === b.keepCount;
}

function longest(rules: readonly RetentionRule[]): RetentionLimits {
  return {
    keepMs: Math.max(...rules.map(({ keepMs }) => keepMs)),
    keepCount: Math.max(...rules.map(({ keepCount }) => keepCount)),
  };
}

/** Successes are kept apart, so that they do not displace the failures. */
type Heaps<Job> = Readonly<Record<'succeeded' | 'unsuccessful', DeadlineHeap<Job>>>;

function newHeaps<Job>(): Heaps<Job> {
  return { succeeded: new DeadlineHeap(), unsuccessful: new DeadlineHeap() };
}

function heapOf<Job>(heaps: Heaps<Job>, { state }: EndedJob<Job>): DeadlineHeap<Job> {
  return state === 'succeeded' ? heaps.succeeded : heaps.unsuccessful;
}

/** Longer than a client retries a submit, which would otherwise run the job again. */
export const KEEP_MS_MIN = 30_000;
const RULES_MAX = 16;
