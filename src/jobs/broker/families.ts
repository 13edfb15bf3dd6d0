import { type Clock, clusterError, LIMITS, RpcError, WorkSlices } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import type { ParentRef } from '../protocol/messages.js';
import { hasEnded } from '../protocol/status.js';
import { lineageOf, type Parent } from './child-index.js';
import type { Claims } from './claims.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { type Account, depthOf, type StoredParent, stampOf } from './record.js';
import type { WorkerLinks } from './worker-links.js';

/** The attempt of a parent that submits children. */
export interface ParentAttempt {
  readonly parent: Parent;
  /** What the records of its children store. */
  readonly link: StoredParent;
  readonly account: Account;
  /** Whether its worker serves `method` as an earlier name of the parent's method. */
  wasNamed(method: string): boolean;
  /** Whether a job is the parent or one of its ancestors. */
  descendsFrom(job: JobEntry): boolean;
}

/** Admits the attempts that submit jobs with `parent`, and cancels children with their parents. */
export class Families {
  private readonly clock: Clock;
  private readonly table: JobTable;
  private readonly claims: Claims;
  private readonly links: WorkerLinks;

  constructor(clock: Clock, table: JobTable, claims: Claims, links: WorkerLinks) {
    this.clock = clock;
    this.table = table;
    this.claims = claims;
    this.links = links;
  }

  /**
   * Only a parent's current attempt may submit children. Suppose that a submit is on its way while the parent is
   * cancelled. The child would arrive after its siblings were cancelled, and run.
   *
   * @throws RpcError `JOB_CANCELLED`, `JOB_CLAIM_LOST`, `FORBIDDEN`
   */
  attemptOf(ref: ParentRef, peer: CallPeer): ParentAttempt {
    const entry = this.table.find(ref);
    const claim = entry && this.claims.running.get(entry);
    if (claim?.token !== ref.token) {
      const reason = entry === undefined || entry.state === 'cancelled' ? 'JOB_CANCELLED' : 'JOB_CLAIM_LOST';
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
    // Only `retry()` asks for unsuccessful work again. A new submission with the id of a deleted parent does not.
    const retriedAtMs = restart === undefined || restart.isByParent === true ? 0 : restart.atMs;
    const requestedAtMs = Math.max(retriedAtMs, parent?.requestedAtMs ?? 0);
    const sinceMs = restart?.atMs ?? submittedAtMs;
    const { method, id, account } = claim.entry;
    let lineage: Set<JobEntry> | undefined;
    return {
      parent: this.table.families.parentFor(claim.entry),
      link: { method, id, depth, requestedAtMs, sinceMs, failures, stamp: stampOf(claim.entry), account },
      account,
      wasNamed: (earlier) =>
        this.links.recordOf(claim.link)?.methods.find(({ name }) => name === earlier)?.currentName === method,
      descendsFrom(job) {
        if (job.asParent === undefined) return false;
        lineage ??= lineageOf(claim.entry);
        return lineage.has(job);
      },
    };
  }

  hasCancelledAncestor(job: JobEntry): boolean {
    return [...lineageOf(job)].some((each) => each !== job && each.state === 'cancelled');
  }

  /** Cancels the children of a job that have not ended, and theirs. Yields to the event loop if there are many. */
  async cancelChildren(root: Parent): Promise<void> {
    const slices = new WorkSlices(this.clock);
    // Grows during the loop.
    const parents = new Set([root]);
    for (const parent of parents) {
      for (const child of parent.unfinished) {
        if (this.endsWith(parents, child)) {
          if (!hasEnded(child.state)) this.claims.cancel(child, 'the job was cancelled with its parent');
          if (child.asParent !== undefined) parents.add(child.asParent);
        }
        if (slices.isOver) await Promise.all([slices.next(), this.table.journal.flushed()]);
      }
    }
  }

  /** Many children need several commits, so an earlier leader may have cancelled only some of them. */
  async completeCancellations(): Promise<void> {
    for (const parent of [...this.table.children.waitingParents]) {
      if (parent.job?.state === 'cancelled') await this.cancelChildren(parent);
    }
  }

  /** A shared child is cancelled with the last of its parents. */
  private endsWith(cancelled: ReadonlySet<Parent>, child: JobEntry): boolean {
    for (const parent of child.asChild?.parents ?? []) {
      if (!cancelled.has(parent) && !isCancelled(parent)) return false;
    }
    const { parent } = this.claims.recordOf(child);
    // The submitter of an adopted job still wants it.
    return parent !== undefined && parent.isAdopted !== true;
  }
}

export function isCancelled({ job, wasRemoved }: Parent): boolean {
  return wasRemoved || job?.state === 'cancelled';
}
