import { RpcError } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import { hasEnded } from '../protocol/status.js';
import { isNeeded } from './child-index.js';
import type { Claims } from './claims.js';
import type { BrokerDependencies } from './dependencies.js';
import type { ParentAttempt } from './families.js';
import { hasInput } from './input-digest.js';
import { restartedBy } from './job-access.js';
import type { JobGuard } from './job-guard.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { type Account, type JobRecord, linkOf, nameOf, type StoredParent } from './record.js';

/** A submitted job whose id exists. */
export interface Duplicate {
  readonly job: JobEntry;
  /** That of the submit. */
  readonly input: Uint8Array;
}

/** Decides what a submit gets if its id exists. A parent gets its own child, or a job with the same input, and no other. */
export class Duplicates {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly guard: JobGuard;
  /** The parents for which a changed input has been logged, and the methods for which an unknown one has. */
  private readonly warned = new WeakSet<object>();

  constructor(deps: BrokerDependencies, table: JobTable, claims: Claims, guard: JobGuard) {
    this.deps = deps;
    this.table = table;
    this.claims = claims;
    this.guard = guard;
  }

  /**
   * Whether a parent can use the job, or has to replace it, because an earlier submission with the parent's id has left it.
   * Changes nothing.
   *
   * @throws RpcError `JOB_ID_CONFLICT` if it can do neither
   */
  decide({ job, input }: Duplicate, attempt: ParentAttempt, peer: CallPeer): 'use' | 'replace' {
    const record = this.claims.recordOf(job);
    const isSame = this.hasInput(job, record, input);
    if (isSame === true) return 'use';
    if (!hasSameId(linkOf(record), attempt.link)) {
      if (isSame === false) throw conflict(job, 'has another input');
      // Parents that share a child on purpose must finish across an upgrade.
      this.warnOnce(job.queue, job.id, attempt, UNKNOWN_INPUT_WARNING);
      return 'use';
    }
    if (attempt.parent.children.has(job)) {
      if (isSame === false) this.warnOfChangedInput(job.id, attempt);
      return 'use';
    }
    if (isSame === undefined && !isSafeToRepeat(record)) {
      throw conflict(job, 'has run for an earlier submission of the parent, with an input that is no longer known');
    }
    const isInUse = !hasEnded(job.state) || this.table.children.has(job) || isNeeded(job);
    if (isInUse || !mayChange(job, record, peer)) throw conflict(job, 'has another input, and is still in use');
    return 'replace';
  }

  warnOfChangedInput(id: string, attempt: ParentAttempt): void {
    this.warnOnce(attempt.parent, id, attempt, CHANGED_INPUT_WARNING);
  }

  /** Makes the job a child of the parent, so that it is kept for that parent and can use its slot. */
  link({ job, input }: Duplicate, attempt: ParentAttempt, peer: CallPeer): void {
    const { table } = this;
    const { parent, link, account } = attempt;
    // Jobs in a cycle would keep each other forever.
    if (attempt.descendsFrom(job)) return;
    const record = this.claims.recordOf(job);
    if (!parent.children.has(job) && mayChange(job, record, peer)) this.refreshIfStale({ job, input }, record, peer);
    if (this.canAdopt(job, record, attempt) && mayChange(job, record, peer)) {
      // Whoever has paid for the job so far continues to.
      table.update(job, record, { parent: { ...link, account: linkOf(record)?.account }, formerParent: undefined });
      table.families.setParent(job, parent);
    } else table.families.share(job, parent, account);
    // A handler may use a client with its own certificate.
    if (this.guard.missingToReadFamily(job, record, peer) !== undefined)
      table.families.share(job, nameOf(peer), account);
  }

  /** A retried parent must not just meet its child's old failure. */
  restart(job: JobEntry, { parent, link }: ParentAttempt, peer: CallPeer): void {
    if (!parent.children.has(job) || !hasEnded(job.state) || job.state === 'succeeded') return;
    const record = this.table.read(job);
    if (!startsAgain(record, link) || !mayChange(job, record, peer)) return;
    this.table.update(job, record, { ...restartedBy(peer, record, this.wallMs(), true), parent: link });
    this.table.families.setParent(job, parent);
  }

  /** A client that submits the same work as a family that is closed to it must still get the result of its submit. */
  isNewlyShared({ job, input }: Duplicate, attempt: ParentAttempt | undefined, peer: CallPeer): boolean {
    if (attempt !== undefined) return !attempt.parent.children.has(job);
    if (job.asChild === undefined) return false;
    const record = this.claims.recordOf(job);
    const isClosed = this.guard.missingToReadFamily(job, record, peer) !== undefined;
    return isClosed && this.hasInput(job, record, input) === true;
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
    if (this.hasInput(job, record, input) !== true) return;
    this.table.updateWithInput(job, record, restartedBy(peer, record, this.wallMs(), true), input);
  }

  /** An unfinished job without a parent gets the depth of a child, or it might never get the slot in which the parent waits. */
  private canAdopt(job: JobEntry, record: JobRecord, { parent }: ParentAttempt): boolean {
    // Rewriting the record would hide that it comes from a backup.
    if (hasEnded(job.state) || record.parent !== undefined || job.mayHaveRunSinceBackup) return false;
    const former = job.asChild?.parent;
    return !this.table.children.has(job) && (former?.job === undefined || former === parent);
  }

  private hasInput(job: JobEntry, record: JobRecord, input: Uint8Array): boolean | undefined {
    return hasInput(record, () => this.table.messageOf(job, record), input);
  }

  private warnOnce(subject: object, child: string, { link }: ParentAttempt, message: string): void {
    if (this.warned.has(subject)) return;
    this.warned.add(subject);
    this.deps.logger.warn({ method: link.method, job: link.id, child }, message);
  }

  private wallMs(): number {
    return Math.floor(this.deps.clock.wallMs());
  }
}

/** The peer acts for the family, so only the job's own protection counts. */
function mayChange(job: JobEntry, record: JobRecord, peer: CallPeer): boolean {
  return job.queue.permissions.missingForChange(record, peer) === undefined;
}

/** @param child has ended without success @param parent as it is now */
function startsAgain(child: JobRecord, parent: StoredParent): boolean {
  const before = child.parent;
  if (before === undefined || !hasSameId(before, parent)) return false;
  // An interrupted job may be half done, or crash workers, so somebody has to check it first.
  if (child.state === 'interrupted') return false;
  // The client that has asked for the retry could know of this outcome.
  if (parent.requestedAtMs > before.requestedAtMs && parent.requestedAtMs >= child.atMs) return true;
  return isSafeToRepeat(child) && (parent.sinceMs !== before.sinceMs || parent.failures > before.failures);
}

function isSafeToRepeat({ attempts }: JobRecord): boolean {
  return attempts.every(({ isIdempotent, outcome }) => isIdempotent || outcome === 'rejected');
}

function hasSameId(before: StoredParent | undefined, parent: StoredParent): boolean {
  return before?.method === parent.method && before.id === parent.id;
}

function conflict({ method, id }: JobEntry, problem: string): RpcError {
  const job = `the job ${JSON.stringify(id)} of ${method}`;
  return RpcError.of('JOB_ID_CONFLICT', `${job} ${problem}: give the child another id, or remove that job`);
}

const CHANGED_INPUT_WARNING =
  'a parent has submitted its child again with another input, and gets the result of the first input: compute the same input each time, or use another id';
const UNKNOWN_INPUT_WARNING =
  'a parent shares a job that has succeeded under Flotilla 0.5.0 or earlier, so their inputs cannot be compared';
