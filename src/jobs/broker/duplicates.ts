import type { CallPeer } from '../../rpc/index.js';
import { type AskedWith, idConflict } from '../protocol/messages.js';
import { hasEnded } from '../protocol/status.js';
import { isNeeded } from './child-index.js';
import type { Claims } from './claims.js';
import type { BrokerDependencies } from './dependencies.js';
import type { ParentAttempt } from './families.js';
import { type InputMatch, isSameInput, matchInput } from './input-digest.js';
import { isForAnother, restartedBy } from './job-access.js';
import type { JobGuard } from './job-guard.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import {
  type Account,
  depthOf,
  isSafeToRepeat,
  type JobRecord,
  linkOf,
  nameOf,
  ownerOf,
  type StoredParent,
  submitterOf,
} from './record.js';
import { mayShareById } from './sharing.js';

/** A submitted job whose id exists. */
export interface Duplicate {
  readonly job: JobEntry;
  /** That of the submit. */
  readonly input: Uint8Array;
  /** Whether the id alone names the work. */
  readonly isById: boolean;
  /** The headers in which the submit differs from the job. */
  readonly otherHeaders: AskedWith | undefined;
}

/**
 * Decides what a submit gets if its id exists: the existing job if that has the same input or if the id alone names the work, and
 * otherwise a conflict. The caller and the headers count only if the job's handler has read them.
 */
export class Duplicates {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly guard: JobGuard;

  constructor(deps: BrokerDependencies, table: JobTable, claims: Claims, guard: JobGuard) {
    this.deps = deps;
    this.table = table;
    this.claims = claims;
    this.guard = guard;
  }

  /** Changes nothing. @throws RpcError `JOB_ID_CONFLICT` */
  decide(
    { job, input, isById, otherHeaders }: Duplicate,
    attempt: ParentAttempt | undefined,
    peer: CallPeer,
  ): 'use' | 'replace' {
    const record = this.claims.recordOf(job);
    const match = this.matchInput(job, record, input);
    if (!isById && attempt !== undefined && this.isReplaceable(job, record, attempt, peer))
      return match === 'identical' && otherHeaders === undefined ? 'use' : 'replace';
    // First, so that the error does not confirm a guess of another caller's input.
    if (!isById && isForAnother(record, peer, otherHeaders))
      throw idConflict(job, 'another caller, on whom its result depends');
    if (isSameInput(match)) return 'use';
    const isOwn = attempt === undefined ? submitterOf(record) === nameOf(peer) : attempt.parent.children.has(job);
    // Job records 1 and 2 have no digest. Their submitter must still be able to repeat its submit.
    if (isOwn && match === 'unknown') return 'use';
    const difference = match === 'unknown' ? 'an input that is no longer known' : 'another input';
    const isSameTenant = attempt === undefined ? isOwn : ownerOf(record) === attempt.account[0];
    if (!isById) throw idConflict(job, difference, isSameTenant && otherHeaders === undefined);
    // A client's own requests for the result are checked when it makes them.
    if (attempt === undefined || isOwn || mayShareById(attempt.parent, job, record, this.deps.access)) return 'use';
    throw idConflict(job, "another input, and may be protected from the client of the parent's root");
  }

  /** Makes the job a child of the parent, so that it is kept for that parent and can use its slot. */
  link(duplicate: Duplicate, attempt: ParentAttempt, peer: CallPeer): void {
    const { table } = this;
    const { job, input, isById, otherHeaders } = duplicate;
    const { parent, link, account } = attempt;
    // Jobs in a cycle would keep each other forever.
    if (attempt.descendsFrom(job)) return;
    const record = this.claims.recordOf(job);
    // A parent that does not know the job's input, or would take over another user's job, must not open it to its own root.
    const isBlind =
      table.families.isSharedBlindly(job, parent) ||
      (otherHeaders !== undefined && isLeftover(job, record, attempt)) ||
      (isById && !isSameInput(this.matchInput(job, record, input)));
    if (!isBlind && job.state === 'succeeded' && isLeftover(job, record, attempt) && mayChange(job, record, peer)) {
      table.transfer(job, record, link);
      table.families.setParent(job, parent, link);
    }
    if (!parent.children.has(job) && mayChange(job, record, peer)) this.refreshIfStale(duplicate, record, peer);
    if (this.needsDepth(job, record, link) && mayChange(job, record, peer)) this.deepen(job, record, attempt);
    table.families.share(job, parent, account, isBlind);
    if (job.asChild !== undefined) job.asChild.isResultRead = false;
    // A handler may use a client with its own certificate.
    if (this.guard.missingToReadFamily(job, record, peer) !== undefined)
      table.families.share(job, nameOf(peer), account);
  }

  /** A retried parent must not just meet its child's old failure. */
  restart({ job, otherHeaders }: Duplicate, attempt: ParentAttempt, peer: CallPeer): void {
    const { parent, link } = attempt;
    if (!parent.children.has(job) || !hasEnded(job.state) || job.state === 'succeeded') return;
    const record = this.table.read(job);
    // An interrupted job may be half done, or crash workers, so somebody has to check it first.
    if (record.state === 'interrupted' || !mayChange(job, record, peer)) return;
    if (isForAnother(record, peer, otherHeaders)) return;
    const changes = restartedBy(peer, record, this.wallMs(), true);
    if (record.parent !== undefined && hasParentWithId(job, record, attempt)) {
      if (!startsAgain(record, record.parent, link)) return;
      if (this.table.families.isSharedBlindly(job, parent)) {
        this.table.update(job, record, changes);
        return;
      }
      const next = record.parent.isAdopted === true ? adoption(link) : link;
      this.table.update(job, record, { ...changes, parent: next });
      this.table.families.setParent(job, parent, next);
    } else if (isSafeToRepeat(record) && link.requestedAtMs > Math.max(record.atMs, parent.submission.submittedAtMs)) {
      // A client has retried a parent that shares the job.
      this.table.update(job, record, changes);
      if (this.needsDepth(job, record, link)) this.deepen(job, record, attempt);
    }
  }

  /** A client that submits the same work as a family that is closed to it must still get the result of its submit. */
  isNewlyShared({ job, input }: Duplicate, attempt: ParentAttempt | undefined, peer: CallPeer): boolean {
    if (attempt !== undefined) return !attempt.parent.children.has(job);
    if (job.asChild === undefined) return false;
    const record = this.claims.recordOf(job);
    const isClosed = this.guard.missingToReadFamily(job, record, peer) !== undefined;
    return isClosed && isSameInput(this.matchInput(job, record, input));
  }

  shareWithClient(shared: readonly Duplicate[], peer: CallPeer, account: Account): void {
    for (const { job } of shared) this.table.families.share(job, nameOf(peer), account);
  }

  /**
   * A job that is only kept for other parents runs again for a new one. Suppose that all parents share a child that fetches
   * exchange rates and is kept for a minute. One failed parent must not freeze those rates for a week.
   */
  private refreshIfStale({ job, input }: Duplicate, record: JobRecord, peer: CallPeer): void {
    if (!job.isKeptForParents || record.state === 'interrupted' || !isSafeToRepeat(record)) return;
    if (!isSameInput(this.matchInput(job, record, input))) return;
    this.table.updateWithInput(job, record, restartedBy(peer, record, this.wallMs(), true), input);
  }

  /** A corrected parent may reuse the ids of the children that its deleted predecessor has left, unless they are not idempotent. */
  private isReplaceable(job: JobEntry, record: JobRecord, attempt: ParentAttempt, peer: CallPeer): boolean {
    if (!isLeftover(job, record, attempt) || !hasEnded(job.state) || isNeeded(job)) return false;
    // A removal has cancelled the job's descendants, so those that still run do so for others.
    if (this.table.children.has(job) && job.asChild?.parent?.wasRemoved !== true) return false;
    return isSafeToRepeat(record) && mayChange(job, record, peer);
  }

  /** A job that is not deeper than the parent might never get the slot in which the parent waits for it. */
  private needsDepth(job: JobEntry, record: JobRecord, link: StoredParent): boolean {
    // Rewriting the record would hide that it comes from a backup.
    if (hasEnded(job.state) || job.mayHaveRunSinceBackup) return false;
    return depthOf(record) < link.depth && !this.table.children.has(job);
  }

  /** A job without a family is adopted. Any other stays in its family. */
  private deepen(job: JobEntry, record: JobRecord, { parent, link }: ParentAttempt): void {
    const before = linkOf(record);
    const next = before === undefined ? adoption(link) : { ...before, depth: link.depth };
    this.table.update(job, record, { parent: next, formerParent: undefined });
    if (before === undefined) this.table.families.setParent(job, parent, next);
  }

  private matchInput(job: JobEntry, record: JobRecord, input: Uint8Array): InputMatch {
    return matchInput(record, () => this.table.messageOf(job, record), input);
  }

  private wallMs(): number {
    return Math.floor(this.deps.clock.wallMs());
  }
}

/** The peer acts for the family, so only the job's own protection counts. */
function mayChange(job: JobEntry, record: JobRecord, peer: CallPeer): boolean {
  return job.queue.permissions.missingForChange(record, peer) === undefined;
}

/** The submitter of an adopted job continues to pay for it. */
function adoption(link: StoredParent): StoredParent {
  return { ...link, account: undefined, isAdopted: true };
}

/** @param child has failed or was cancelled @param before its parent when that last started it @param parent as it is now */
function startsAgain(child: JobRecord, before: StoredParent, parent: StoredParent): boolean {
  // The client that has asked for the retry could know of this outcome.
  if (parent.requestedAtMs > before.requestedAtMs && parent.requestedAtMs >= child.atMs) return true;
  return isSafeToRepeat(child) && (parent.sinceMs !== before.sinceMs || parent.failures > before.failures);
}

/** Whether the job's record names this parent, or an earlier submission with its id. */
function hasParentWithId(job: JobEntry, record: JobRecord, attempt: ParentAttempt): boolean {
  const before = linkOf(record);
  if (before?.id !== attempt.link.id) return false;
  return before.method === attempt.link.method || (isOrphan(job) && attempt.wasNamed(before.method));
}

function isLeftover(job: JobEntry, record: JobRecord, attempt: ParentAttempt): boolean {
  return isOrphan(job) && linkOf(record)?.isAdopted !== true && hasParentWithId(job, record, attempt);
}

function isOrphan({ asChild }: JobEntry): boolean {
  return asChild?.parent?.job === undefined;
}
