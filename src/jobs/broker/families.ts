import { type Clock, clusterError, LIMITS, RpcError, WorkSlices } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import type { JobRef, ParentRef } from '../protocol/messages.js';
import { hasEnded } from '../protocol/status.js';
import type { Claims } from './claims.js';
import { restartedBy } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { depthOf, type JobRecord, type StoredParent } from './record.js';

/** The rules for jobs that are submitted with `parent`: they are cancelled with it, and started again when it is retried. */
export class Families {
  private readonly clock: Clock;
  private readonly table: JobTable;
  private readonly claims: Claims;

  constructor(clock: Clock, table: JobTable, claims: Claims) {
    this.clock = clock;
    this.table = table;
    this.claims = claims;
  }

  /**
   * Only a parent's current attempt may submit children. Suppose that a submit is on its way while the parent is
   * cancelled. The child would arrive after its siblings were cancelled, and run.
   *
   * @throws RpcError `JOB_CANCELLED`, `JOB_CLAIM_LOST`, `FORBIDDEN`
   */
  parentOf(ref: ParentRef, peer: CallPeer): StoredParent {
    const entry = this.table.find(ref);
    const claim = entry && this.claims.running.get(entry);
    if (claim?.token !== ref.token) {
      const reason = this.isCancelled(ref) ? 'JOB_CANCELLED' : 'JOB_CLAIM_LOST';
      throw RpcError.of(reason, "the parent's attempt has ended, so it cannot submit children", {
        maybeExecuted: false,
      });
    }
    // A parent lends its slot, so a client must not attach children to the jobs of other tenants.
    if (peer.role !== 'worker') peer.demand(`call:${ref.method}`);
    const { parent, restart, submittedAtMs, failures } = claim.record;
    const depth = depthOf(claim.record) + 1;
    if (depth > LIMITS.jobDepthMax) {
      throw clusterError('OUT_OF_RANGE', `a job can have ${LIMITS.jobDepthMax} ancestors`, { maybeExecuted: false });
    }
    const retriedAtMs = restart === undefined || restart.isByParent === true ? 0 : restart.atMs;
    const requestedAtMs = Math.max(retriedAtMs, parent?.requestedAtMs ?? submittedAtMs);
    return { method: ref.method, id: ref.id, depth, requestedAtMs, sinceMs: restart?.atMs ?? submittedAtMs, failures };
  }

  /** Whether a job that was running has been cancelled or removed. */
  isCancelled(job: JobRef): boolean {
    const entry = this.table.find(job);
    return entry === undefined || entry.state === 'cancelled';
  }

  hasCancelledAncestor(record: JobRecord): boolean {
    let { parent } = record;
    for (let left = depthOf(record); left > 0 && parent !== undefined; left -= 1) {
      const entry = this.table.find(parent);
      if (entry?.state === 'cancelled') return true;
      parent = entry && this.table.read(entry).parent;
    }
    return false;
  }

  /** Handles the submit of a child whose id exists. A retried parent must not just meet its child's old failure. */
  onDuplicate(child: JobEntry, parent: StoredParent, peer: CallPeer): void {
    const { table } = this;
    if (table.find(child) !== child || child.state === 'succeeded') return;
    const record = this.claims.recordOf(child);
    if (child.queue.permissions.missingForChange(record, peer) !== undefined) return;
    if (!hasEnded(child.state)) {
      if (this.canAdopt(child, record, parent)) table.update(child, record, { parent });
    } else if (startsAgain(record, parent)) {
      table.update(child, record, { ...restartedBy(peer, record, Math.floor(this.clock.wallMs()), true), parent });
    }
  }

  /** Cancels the children of a job that have not ended, and theirs. Yields to the event loop if there are many. */
  async cancelChildren(root: JobRef): Promise<void> {
    const { children, journal } = this.table;
    const slices = new WorkSlices(this.clock);
    // Grows during the loop.
    const parents = new Set([root]);
    for (const parent of parents) {
      for (const child of children.of(parent)) {
        if (!hasEnded(child.state)) this.claims.cancel(child, 'the job was cancelled with its parent');
        if (children.has(child)) parents.add(child);
        if (slices.isOver) await Promise.all([slices.next(), journal.flushed()]);
      }
    }
  }

  /** Many children need several commits, so an earlier leader may have cancelled only some of them. */
  async completeCancellations(): Promise<void> {
    for (const parent of this.table.children.parents()) {
      if (this.table.find(parent)?.state === 'cancelled') await this.cancelChildren(parent);
    }
  }

  /** An unfinished job without a parent becomes a child, or it might never get the slot in which the parent waits for it. */
  private canAdopt(job: JobEntry, record: JobRecord, parent: StoredParent): boolean {
    // Rewriting the record would hide that it comes from a backup.
    if (record.parent !== undefined || job.mayHaveRunSinceBackup) return false;
    const mayBeAncestor = this.table.find(parent) === job || this.table.children.has(job);
    return !mayBeAncestor;
  }
}

/** @param child has ended without success @param parent as it is now */
function startsAgain(child: JobRecord, parent: StoredParent): boolean {
  const before = child.parent;
  if (before?.method !== parent.method || before.id !== parent.id) return false;
  // An interrupted job may be half done, or crash workers, so somebody has to check it first.
  if (child.state === 'interrupted') return false;
  // The client that has asked for the retry could know of this outcome.
  if (parent.requestedAtMs > before.requestedAtMs && parent.requestedAtMs >= child.atMs) return true;
  const isSafe = child.attempts.every(({ isIdempotent, outcome }) => isIdempotent || outcome === 'rejected');
  return isSafe && (parent.sinceMs !== before.sinceMs || parent.failures > before.failures);
}
