import { type Clock, WorkSlices } from '../../base/index.js';
import { fromBytes, type JobRef, toBytes } from '../protocol/messages.js';
import type { ChildIndex, Parent } from './child-index.js';
import { ParentLinks } from './family-links.js';
import type { JobEntry } from './job-queue.js';
import type { Journal, Write } from './journal.js';
import {
  type Account,
  DELETED_PARENT_PREFIX,
  recordKey,
  SHARE_PREFIX,
  type StoredParent,
  type Submission,
  stampOf,
} from './record.js';

/** What the store of families uses of the job table. */
export interface FamilyJobs {
  readonly journal: Journal;
  readonly children: ChildIndex;
  find(job: JobRef): JobEntry | undefined;
  charge(job: JobEntry, account: Account, bytes: number): void;
}

/**
 * Keeps the index of children consistent with the store. A child's record names one parent. Each further parent has a key, because
 * thousands may share one job. A deleted parent leaves a key, until its last child is deleted too.
 */
export class FamilyStore {
  private readonly jobs: FamilyJobs;
  private readonly clock: Clock;
  private readonly shares = new Map<JobEntry, Map<Parent, Share>>();

  constructor(jobs: FamilyJobs, clock: Clock) {
    this.jobs = jobs;
    this.clock = clock;
  }

  /** Links the loaded jobs. The writers of job record 2 did not maintain these keys, so this deletes those that are out of date. */
  async load(links: ReadonlyMap<JobEntry, StoredParent>): Promise<void> {
    const { journal } = this.jobs;
    const deleted = new Map<string, Parent[]>();
    await journal.scan(DELETED_PARENT_PREFIX, ({ value }) => {
      const { submission, wasRemoved, abandonedAtMs } = fromBytes(value) as StoredDeletedParent;
      const sameId = deleted.get(recordKey(submission)) ?? [];
      const parent = new ParentLinks<JobEntry>(submission);
      parent.wasRemoved = wasRemoved;
      parent.abandonedAtMs = abandonedAtMs;
      sameId.push(parent);
      deleted.set(recordKey(submission), sameId);
    });
    const slices = new WorkSlices(this.clock);
    for (const [child, link] of links) {
      const parent =
        this.storedParent(link) ?? deleted.get(recordKey(link))?.find(({ submission }) => refersTo(link, submission));
      if (parent !== undefined) this.setParent(child, parent, link);
      if (slices.isOver) await slices.next();
    }
    for (const [child, { account }] of links) {
      // A child in job record 2 does not name the submitter of its root.
      if (account === undefined) child.account = child.asChild?.origin?.root.job?.account ?? child.account;
    }
    for (const parent of [...deleted.values()].flat()) this.dropIfUnused(parent);
    await journal.scan(SHARE_PREFIX, ({ key, value }) => this.loadShare(key, value));
  }

  parentFor(job: JobEntry): Parent {
    job.asParent ??= new ParentLinks(job, job);
    return job.asParent;
  }

  /** Makes `parent` the one that the child's record names. */
  setParent(job: JobEntry, parent: Parent, { isAdopted = false }: StoredParent): void {
    const before = job.asChild?.parent;
    if (before === parent) return;
    this.deleteShare(job, parent);
    const child = this.jobs.children.link(parent, job);
    child.parent = parent;
    child.isAdopted = isAdopted;
    if (before !== undefined) this.unlink(before, job);
  }

  /** Gives a job a further parent. @param account pays for the key */
  share(job: JobEntry, sharer: Parent, account: Account): void {
    if (sharer.children.has(job)) return;
    const { method, id, sequence, submittedAtMs } = job;
    const key = `${SHARE_PREFIX}${pathOf(job)}/${pathOf(sharer.submission)}`;
    const stored: StoredShare = { job: { method, id, sequence, submittedAtMs }, by: sharer.submission, account };
    const value = toBytes(stored, 'share');
    this.jobs.journal.set([key, value]);
    this.addShare(job, sharer, { key, account, bytes: key.length + value.length });
  }

  /** What has to be committed with the deletion of a job, so that the next leader knows how its children lost it. */
  writesForDeletion({ asParent: parent }: JobEntry): Write[] {
    // Removing jobs is how a full store gets space, so it must need none.
    if (parent === undefined || parent.children.size === 0 || this.jobs.journal.outOfSpace !== undefined) return [];
    const stored: StoredDeletedParent = {
      submission: parent.submission,
      wasRemoved: parent.wasRemoved,
      abandonedAtMs: parent.abandonedAtMs,
    };
    return [[deletedParentKey(parent), toBytes(stored, 'parent')]];
  }

  onDeletion(job: JobEntry): void {
    const { asParent, asChild } = job;
    if (asParent !== undefined) this.orphanChildren(asParent);
    for (const sharer of this.shares.get(job)?.keys() ?? []) this.deleteShare(job, sharer);
    for (const parent of asChild?.parents ?? []) this.unlink(parent, job);
  }

  private orphanChildren(parent: Parent): void {
    parent.job = undefined;
    this.jobs.children.setOpen(parent, false);
    for (const child of parent.children) {
      if (child.asChild?.parent === parent) continue;
      this.deleteShare(child, parent);
      this.unlink(parent, child);
    }
  }

  private unlink(parent: Parent, job: JobEntry): void {
    this.jobs.children.unlink(parent, job);
    this.dropIfUnused(parent);
  }

  private dropIfUnused(parent: Parent): void {
    if (parent.job !== undefined || parent.children.size > 0) return;
    this.jobs.journal.set([deletedParentKey(parent), undefined]);
  }

  private storedParent(link: StoredParent): Parent | undefined {
    const job = this.jobs.find(link);
    return job !== undefined && refersTo(link, job) ? this.parentFor(job) : undefined;
  }

  private loadShare(key: string, value: Uint8Array): void {
    const { job, by, account } = fromBytes(value) as StoredShare;
    const child = this.findSubmission(job);
    const sharer = typeof by === 'string' ? undefined : this.findSubmission(by);
    if (child === undefined || sharer === undefined) {
      this.jobs.journal.set([key, undefined]);
      return;
    }
    this.addShare(child, this.parentFor(sharer), { key, account, bytes: key.length + value.length });
  }

  private findSubmission(submission: Submission): JobEntry | undefined {
    const job = this.jobs.find(submission);
    return job !== undefined && stampOf(job) === stampOf(submission) ? job : undefined;
  }

  private addShare(job: JobEntry, sharer: Parent, share: Share): void {
    this.shares.getOrInsertComputed(job, () => new Map()).set(sharer, share);
    this.jobs.charge(job, share.account, share.bytes);
    this.jobs.children.link(sharer, job);
  }

  private deleteShare(job: JobEntry, sharer: Parent): void {
    const shares = this.shares.get(job);
    const share = shares?.get(sharer);
    if (shares === undefined || share === undefined) return;
    shares.delete(sharer);
    if (shares.size === 0) this.shares.delete(job);
    this.jobs.journal.set([share.key, undefined]);
    this.jobs.charge(job, share.account, -share.bytes);
  }
}

/** About what a share uses of the quota. */
export const SHARE_BYTES = 300;

interface Share {
  readonly key: string;
  readonly account: Account;
  readonly bytes: number;
}

interface StoredShare {
  readonly job: Submission;
  /** The writers of job records 3 to 5 also stored the names of clients, which grant nothing. */
  readonly by: Submission | string;
  readonly account: Account;
}

interface StoredDeletedParent {
  readonly submission: Submission;
  readonly wasRemoved: boolean;
  readonly abandonedAtMs?: number | undefined;
}

/** The writers of job record 2 stored no stamp, but the child of an earlier submission was started before this one existed. */
function refersTo({ stamp, sinceMs }: StoredParent, parent: Submission): boolean {
  return stamp === undefined ? sinceMs >= parent.submittedAtMs : stamp === stampOf(parent);
}

function deletedParentKey({ submission }: Parent): string {
  return DELETED_PARENT_PREFIX + pathOf(submission);
}

function pathOf(job: Submission): string {
  return `${job.method}/${stampOf(job)}`;
}
