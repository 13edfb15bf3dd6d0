import { type Clock, RpcError, WorkSlices } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import type { JobRef, ParentRef } from '../protocol/messages.js';
import { isUnsuccessful } from '../protocol/status.js';
import type { Claims } from './claims.js';
import { restartedBy } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import type { JobRecord, StoredParent } from './record.js';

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
    const depth = (parent?.depth ?? 0) + 1;
    return { method: ref.method, id: ref.id, depth, sinceMs: restart?.atMs ?? submittedAtMs, failures };
  }

  /** Whether a job that was running has been cancelled or removed. */
  isCancelled(job: JobRef): boolean {
    const entry = this.table.find(job);
    return entry === undefined || entry.state === 'cancelled';
  }

  /** Handles the submit of a child whose id exists. A retried parent must not just meet its child's old failure. */
  onDuplicate(child: JobEntry, parent: StoredParent, peer: CallPeer): void {
    if (this.table.find(child) !== child || !isUnsuccessful(child.state)) return;
    const record = this.table.read(child);
    if (!startsAgain(record, parent)) return;
    this.table.update(child, record, { ...restartedBy(peer, record, Math.floor(this.clock.wallMs())), parent });
  }

  /** Cancels the children of a job that have not ended, and theirs. Yields to the event loop if there are many. */
  async cancelChildren(root: JobRef): Promise<void> {
    const { children, journal } = this.table;
    const slices = new WorkSlices(this.clock);
    // Grows during the loop.
    const parents = [root];
    for (const parent of parents) {
      for (const child of children.of(parent)) {
        this.claims.cancel(child, 'the job was cancelled with its parent');
        if (children.has(child)) parents.push(child);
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
}

/** @param child has ended without success @param parent as it is now */
function startsAgain(child: JobRecord, parent: StoredParent): boolean {
  const before = child.parent;
  if (before?.method !== parent.method || before.id !== parent.id) return false;
  // An interrupted job may be half done, or crash workers, so somebody has to check it first.
  if (child.state === 'interrupted') return false;
  const wasRetriedOnRequest = before.sinceMs !== parent.sinceMs;
  if (wasRetriedOnRequest) return true;
  const isSafe = child.attempts.every(({ isIdempotent, outcome }) => isIdempotent || outcome === 'rejected');
  return isSafe && parent.failures > before.failures;
}
