import { hasEnded } from '../protocol/status.js';
import { ChildLinks, type ParentLinks } from './family-links.js';
import type { JobEntry } from './job-queue.js';

export type Parent = ParentLinks<JobEntry>;
type Child = ChildLinks<JobEntry>;

/** The links between parents and children, and what follows from their states. */
export class ChildIndex {
  /** The parents that have unfinished children. */
  readonly waitingParents = new Set<Parent>();
  private readonly onChange: (parent: JobEntry) => void;
  private readonly onRelease: (child: JobEntry) => void;

  /**
   * @param onChange called when a parent gets its first unfinished child, and when it loses its last
   * @param onRelease called when no parent needs a child any more
   */
  constructor(onChange: (parent: JobEntry) => void, onRelease: (child: JobEntry) => void) {
    this.onChange = onChange;
    this.onRelease = onRelease;
  }

  /** Whether a job has descendants that have not ended. */
  has(job: JobEntry): boolean {
    return job.asParent !== undefined && job.asParent.unfinished.size > 0;
  }

  link(parent: Parent, job: JobEntry): Child {
    job.asChild ??= new ChildLinks();
    const child = job.asChild;
    if (child.parents.has(parent)) return child;
    child.parents.add(parent);
    parent.children.add(job);
    if (parent.isOpen) child.openParents += 1;
    if (child.isUnfinished) this.propagate(this.setUnfinished(parent, job, true));
    else this.propagate([job]);
    return child;
  }

  unlink(parent: Parent, job: JobEntry): void {
    const child = job.asChild;
    if (child === undefined || !child.parents.delete(parent)) return;
    if (child.parent === parent) child.parent = undefined;
    parent.children.delete(job);
    if (parent.isOpen) this.countOpenParent(job, -1);
    this.propagate(this.setUnfinished(parent, job, false));
  }

  onStateChange(job: JobEntry): void {
    if (job.asParent !== undefined) this.setOpen(job.asParent, job.state !== 'succeeded');
    if (job.asChild !== undefined) this.propagate([job]);
  }

  setOpen(parent: Parent, isOpen: boolean): void {
    if (parent.isOpen === isOpen) return;
    parent.isOpen = isOpen;
    for (const job of parent.children) this.countOpenParent(job, isOpen ? 1 : -1);
  }

  private countOpenParent(job: JobEntry, by: 1 | -1): void {
    const child = job.asChild as Child;
    child.openParents += by;
    if (child.openParents === 0) this.onRelease(job);
  }

  /** A child that has failed stays unfinished while its own children run, so that a cancellation reaches those. */
  private propagate(changed: JobEntry[]): void {
    // Grows during the loop.
    for (const job of changed) {
      const child = job.asChild;
      const isUnfinished = !hasEnded(job.state) || this.has(job);
      if (child === undefined || child.isUnfinished === isUnfinished) continue;
      child.isUnfinished = isUnfinished;
      for (const parent of child.parents) changed.push(...this.setUnfinished(parent, job, isUnfinished));
    }
  }

  /** Returns the parent's job if it has begun or ceased to have unfinished children. */
  private setUnfinished(parent: Parent, job: JobEntry, isUnfinished: boolean): JobEntry[] {
    if (isUnfinished) parent.unfinished.add(job);
    else parent.unfinished.delete(job);
    const isWaiting = parent.unfinished.size > 0;
    if (isWaiting === this.waitingParents.has(parent)) return [];
    if (isWaiting) this.waitingParents.add(parent);
    else this.waitingParents.delete(parent);
    if (parent.job === undefined) return [];
    this.onChange(parent.job);
    return [parent.job];
  }
}

/** A job and all its stored ancestors. */
export function lineageOf(job: JobEntry): Set<JobEntry> {
  // Grows during the loop.
  const lineage = new Set([job]);
  for (const { asChild } of lineage) {
    for (const parent of asChild?.parents ?? []) {
      if (parent.job !== undefined) lineage.add(parent.job);
    }
  }
  return lineage;
}

/** Whether a parent that can still run or be retried needs the job. */
export function isNeeded({ asChild }: JobEntry): boolean {
  return asChild !== undefined && asChild.openParents > 0;
}

/** Whether an ancestor of the job can still run or be retried. */
export function isInOpenFamily(job: JobEntry): boolean {
  return job.asChild !== undefined && [...lineageOf(job)].some(isNeeded);
}

/** When the job's family lost an ancestor that had not succeeded. */
export function abandonedAtMsOf({ asChild }: JobEntry): number | undefined {
  return asChild?.parent?.root.abandonedAtMs;
}
