import { type Clock, WorkSlices } from '../../base/index.js';
import { keyOfText } from '../../metadata/index.js';
import { fromBytes, type JobRef, toBytes } from '../protocol/messages.js';
import type { ChildIndex, Parent } from './child-index.js';
import { ParentLinks } from './family-links.js';
import type { JobEntry } from './job-queue.js';
import type { Journal, Write } from './journal.js';
import {
  type Account,
  DELETED_PARENT_PREFIX,
  type JobRecord,
  type Protection,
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
  read(job: JobEntry): JobRecord;
  charge(job: JobEntry, account: Account, bytes: number): void;
}

/** A further parent of a job, or the name of a client that may read it. */
export type Sharer = Parent | string;

/**
 * Keeps the index of children consistent with the store. A child's record names one parent. Each sharer has a key, because
 * thousands may share one job. A deleted parent leaves a key with its protection, until its last child is deleted too.
 */
export class FamilyStore {
  private readonly jobs: FamilyJobs;
  private readonly clock: Clock;
  private readonly shares = new Map<JobEntry, Map<Sharer, Share>>();

  constructor(jobs: FamilyJobs, clock: Clock) {
    this.jobs = jobs;
    this.clock = clock;
  }

  /** Links the loaded jobs. The writers of job record 2 did not maintain these keys, so this deletes those that are out of date. */
  async load(links: ReadonlyMap<JobEntry, StoredParent>): Promise<void> {
    const { journal } = this.jobs;
    const deleted = new Map<string, Parent[]>();
    await journal.scan(DELETED_PARENT_PREFIX, ({ value }) => {
      const { submission, protection, wasRemoved, abandonedAtMs } = fromBytes(value) as StoredDeletedParent;
      const sameId = deleted.get(recordKey(submission)) ?? [];
      const parent = new ParentLinks<JobEntry>(submission, undefined, protection);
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
    for (const parent of [...deleted.values()].flat()) this.dropIfUnused(parent);
    await journal.scan(SHARE_PREFIX, ({ key, value }) => this.loadShare(key, value));
  }

  parentFor(job: JobEntry): Parent {
    job.asParent ??= new ParentLinks(job, job, protectionOf(job, this.jobs.read(job)));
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

  isSharedWith(job: JobEntry, sharer: Sharer): boolean {
    if (typeof sharer !== 'string') return sharer.children.has(job);
    return this.shares.get(job)?.has(sharer) === true;
  }

  /** Whether a parent shares the job by its id, without knowing its input. */
  isSharedBlindly(job: JobEntry, parent: Parent): boolean {
    return this.shares.get(job)?.get(parent)?.isBlind === true;
  }

  /** @param account pays for the key */
  share(job: JobEntry, sharer: Sharer, account: Account, isBlind = false): void {
    if (this.isSharedWith(job, sharer)) return;
    const { method, id, sequence, submittedAtMs } = job;
    const by = typeof sharer === 'string' ? sharer : sharer.submission;
    const key = `${SHARE_PREFIX}${pathOf(job)}/${typeof by === 'string' ? keyOfText(by) : pathOf(by)}`;
    const stored: StoredShare = {
      job: { method, id, sequence, submittedAtMs },
      by,
      account,
      ...(isBlind && { isBlind }),
    };
    const value = toBytes(stored, 'share');
    this.jobs.journal.set([key, value]);
    this.addShare(job, sharer, { key, account, isBlind, bytes: key.length + value.length });
  }

  onUpdate(job: JobEntry, record: JobRecord): void {
    if (job.asParent !== undefined) job.asParent.protection = protectionOf(job, record);
    this.jobs.children.onStateChange(job);
  }

  /** What has to be committed with the deletion of a job, so that its children stay protected. */
  writesForDeletion({ asParent: parent }: JobEntry): Write[] {
    // Removing jobs is how a full store gets space, so it must need none.
    if (parent === undefined || parent.children.size === 0 || this.jobs.journal.outOfSpace !== undefined) return [];
    const stored: StoredDeletedParent = {
      submission: parent.submission,
      protection: parent.root.protection,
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
    parent.protection = parent.root.protection;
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
    const { job, by, account, isBlind = false } = fromBytes(value) as StoredShare;
    const child = this.findSubmission(job);
    const sharer = typeof by === 'string' ? by : this.findSubmission(by);
    if (child === undefined || sharer === undefined) {
      this.jobs.journal.set([key, undefined]);
      return;
    }
    const share = { key, account, isBlind, bytes: key.length + value.length };
    this.addShare(child, typeof sharer === 'string' ? sharer : this.parentFor(sharer), share);
  }

  private findSubmission(submission: Submission): JobEntry | undefined {
    const job = this.jobs.find(submission);
    return job !== undefined && stampOf(job) === stampOf(submission) ? job : undefined;
  }

  private addShare(job: JobEntry, sharer: Sharer, share: Share): void {
    this.shares.getOrInsertComputed(job, () => new Map()).set(sharer, share);
    this.jobs.charge(job, share.account, share.bytes);
    if (typeof sharer !== 'string') this.jobs.children.link(sharer, job);
  }

  private deleteShare(job: JobEntry, sharer: Sharer): void {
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
  readonly isBlind: boolean;
  readonly bytes: number;
}

interface StoredShare {
  readonly job: Submission;
  readonly by: Submission | string;
  readonly isBlind?: true;
  readonly account: Account;
}

interface StoredDeletedParent {
  readonly submission: Submission;
  readonly protection: Protection | undefined;
  readonly wasRemoved: boolean;
  readonly abandonedAtMs?: number | undefined;
}

/** The writers of job record 2 stored no stamp, but the child of an earlier submission was started before this one existed. */
function refersTo({ stamp, sinceMs }: StoredParent, parent: Submission): boolean {
  return stamp === undefined ? sinceMs >= parent.submittedAtMs : stamp === stampOf(parent);
}

function protectionOf({ method }: JobRef, { submitter, permissions, reads }: JobRecord): Protection {
  // A decoded fingerprint is a view of the whole record.
  const [role, id, fingerprint, ...rest] = submitter;
  return { method, submitter: [role, id, Uint8Array.from(fingerprint), ...rest], permissions, reads };
}

function deletedParentKey({ submission }: Parent): string {
  return DELETED_PARENT_PREFIX + pathOf(submission);
}

function pathOf(job: Submission): string {
  return `${job.method}/${stampOf(job)}`;
}
