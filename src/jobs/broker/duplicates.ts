import type { Clock } from '../../base/index.js';
import { type CallPeer, type Headers, USER_HEADER } from '../../rpc/index.js';
import { foreignId, idConflict } from '../protocol/messages.js';
import { hasEnded } from '../protocol/status.js';
import { isNeeded } from './child-index.js';
import type { Claims } from './claims.js';
import type { ParentAttempt } from './families.js';
import { type InputMatch, isSameInput, matchInput } from './input-digest.js';
import { actsFor, isSameIdentity, type JobAccess, requesterOf } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import {
  type Account,
  depthOf,
  isSafeToRepeat,
  type JobRecord,
  linkOf,
  ownAccountOf,
  restartedBy,
  type StoredParent,
} from './record.js';

/** A submitted job whose id exists. */
export interface Duplicate extends Pick<JobRecord, 'submitter' | 'headers' | 'sharing'> {
  /** The existing job. The other fields are those of the submit. */
  readonly job: JobEntry;
  readonly input: Uint8Array;
  readonly fairnessKey: string | undefined;
  /** Whether the id alone names the work. */
  readonly isById: boolean;
}

/**
 * Decides what a submit gets if its id exists: the existing job if that is its own and the handler would receive the same, or if
 * the id alone names the work. Anything else is a conflict.
 */
export class Duplicates {
  private readonly clock: Clock;
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly access: JobAccess;

  constructor(clock: Clock, table: JobTable, claims: Claims, access: JobAccess) {
    this.clock = clock;
    this.table = table;
    this.claims = claims;
    this.access = access;
  }

  /** Changes nothing. @throws RpcError `JOB_ID_CONFLICT` */
  decide(duplicate: Duplicate, attempt: ParentAttempt | undefined, peer: CallPeer): 'use' | 'replace' {
    const { job, input, isById, headers } = duplicate;
    const isShared = duplicate.sharing === 'declared' && this.access.isShared(job);
    const submitter = ownAccountOf(duplicate);
    // Workers submit the children of all tenants, so only the roots tell those apart.
    const hasSameRoot = attempt?.parent.children.has(job) || isSameAccount(job.account, attempt?.account ?? submitter);
    const isOwn = hasSameRoot && isSameAccount(job.submitter, submitter);
    // An administrator or a root's client may take the job by its id. A worker may not, because it serves every tenant.
    const mayTake = attempt === undefined && actsFor(requesterOf(peer, headers), job.account);
    if (!isOwn && !isShared && !mayTake) throw foreignId(job);
    if (isById) return 'use';
    if (!isOwn && !isShared) throw idConflict(job, 'another submitter');

    const record = this.claims.recordOf(job);
    const match = this.matchInput(job, record, input);
    const difference = differenceInContext(duplicate, record.headers, isShared);
    if (attempt !== undefined && this.isReplaceable(job, record, attempt))
      return match === 'identical' && difference === undefined ? 'use' : 'replace';
    if (match === 'different') throw idConflict(job, 'another input');
    // Job records 1 and 2 have no digest. Their submitter must still be able to repeat its submit.
    const isRepeated = attempt === undefined ? isOwn : attempt.parent.children.has(job);
    if (match === 'unknown' && !isRepeated) throw idConflict(job, 'an input that is no longer known');
    if (difference !== undefined) throw idConflict(job, difference);
    return 'use';
  }

  /** Makes the job a child of the parent, so that it is kept for that parent and can use its slot. */
  link(duplicate: Duplicate, attempt: ParentAttempt, peer: CallPeer): void {
    const { table } = this;
    const { job } = duplicate;
    const { parent, link, account } = attempt;
    // Jobs in a cycle would keep each other forever.
    if (attempt.descendsFrom(job)) return;
    const record = this.claims.recordOf(job);
    if (job.state === 'succeeded' && isLeftover(job, record, attempt)) {
      table.transfer(job, record, link);
      table.families.setParent(job, parent, link);
    }
    if (!parent.children.has(job)) this.refreshIfStale(duplicate, record, peer);
    if (this.needsDepth(job, record, link)) this.deepen(job, record, attempt);
    table.families.share(job, parent, account);
    if (job.asChild !== undefined) job.asChild.isResultRead = false;
  }

  /** A retried parent must not just meet its child's old failure. */
  restart({ job }: Duplicate, attempt: ParentAttempt, peer: CallPeer): void {
    const { parent, link } = attempt;
    if (!parent.children.has(job) || !hasEnded(job.state) || job.state === 'succeeded') return;
    const record = this.table.read(job);
    // An interrupted job may be half done, or crash workers, so somebody has to check it first.
    if (record.state === 'interrupted') return;
    const changes = restartedBy(peer, record, this.wallMs(), true);
    if (record.parent !== undefined && hasParentWithId(job, record, attempt)) {
      if (!startsAgain(record, record.parent, link)) return;
      const next = record.parent.isAdopted === true ? adoption(link) : link;
      this.table.update(job, record, { ...changes, parent: next });
      this.table.families.setParent(job, parent, next);
    } else if (isSafeToRepeat(record) && link.requestedAtMs > Math.max(record.atMs, parent.submission.submittedAtMs)) {
      // A client has retried a parent that shares the job.
      this.table.update(job, record, changes);
      if (this.needsDepth(job, record, link)) this.deepen(job, record, attempt);
    }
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
  private isReplaceable(job: JobEntry, record: JobRecord, attempt: ParentAttempt): boolean {
    if (!isLeftover(job, record, attempt) || !hasEnded(job.state) || isNeeded(job)) return false;
    // A removal has cancelled the job's descendants, so those that still run do so for others.
    if (this.table.children.has(job) && job.asChild?.parent?.wasRemoved !== true) return false;
    return isSafeToRepeat(record);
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
    return Math.floor(this.clock.wallMs());
  }
}

function isSameAccount([identity, user]: Account, [otherIdentity, otherUser]: Account): boolean {
  return isSameIdentity(identity, otherIdentity) && user === otherUser;
}

/**
 * What else a handler would receive from the submit than from the stored job, apart from the input. A shared job does not depend on
 * its submitter, so the user does not count, and neither does a fairness key that is the user, as it is by default behind a gateway.
 */
function differenceInContext(submit: Duplicate, stored: Headers | undefined, isShared: boolean): string | undefined {
  const keyOf = (key: string | undefined, headers: Headers | undefined): string | undefined =>
    isShared && key === headers?.[USER_HEADER] ? undefined : key;
  if (keyOf(submit.job.fairnessKey, stored) !== keyOf(submit.fairnessKey, submit.headers))
    return 'another fairness key';
  const header = Object.keys({ ...stored, ...submit.headers }).find(
    (name) => stored?.[name] !== submit.headers?.[name] && name !== USER_HEADER && !TRACING_HEADER.test(name),
  );
  return header === undefined ? undefined : `another value of the header ${header}`;
}

/** These differ between two submits of the same work. */
const TRACING_HEADER =
  /^(traceparent|tracestate|baggage|b3|x-b3-.*|x-datadog-.*|sentry-trace|x-cloud-trace-context|(.*-)?(trace|span|request|correlation)-?id)$/i;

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
