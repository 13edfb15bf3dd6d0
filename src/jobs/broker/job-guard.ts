import type { CallPeer } from '../../rpc/index.js';
import type { Parent } from './child-index.js';
import { mayInvestigate, missingPermission } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { type JobRecord, nameOf, type Protection } from './record.js';

/**
 * Decides who may read and change a job, beyond the permission to call its method. A child has its own protection and that of
 * its root. Each method returns a permission that the peer lacks, or `undefined`.
 */
export class JobGuard {
  private readonly table: JobTable;

  constructor(table: JobTable) {
    this.table = table;
  }

  missingToRead(job: JobEntry, record: JobRecord, peer: CallPeer): string | undefined {
    return missingPermission(record, peer, rootOf(job)) ?? this.missingToReadFamily(job, record, peer);
  }

  /** The result of a shared child is part of each family that knows its input, so one of them is enough. */
  missingToReadFamily(job: JobEntry, record: JobRecord, peer: CallPeer): string | undefined {
    if (job.asChild?.protector === undefined || runsFamily(record, peer)) return undefined;
    if (this.table.families.isSharedWith(job, nameOf(peer))) return undefined;
    let missing: string | undefined;
    for (const parent of job.asChild.parents) {
      if (parent !== job.asChild.protector && this.table.families.isSharedBlindly(job, parent)) continue;
      missing = missingForRoot(parent, peer, (root) => missingPermission(root, peer));
      if (missing === undefined) break;
    }
    return missing;
  }

  /** Changing a shared child affects all parents that still need it. */
  missingToChange(job: JobEntry, record: JobRecord, peer: CallPeer): string | undefined {
    const own = job.queue.permissions.missingForChange(record, peer, rootOf(job));
    if (own !== undefined || job.asChild === undefined || runsFamily(record, peer)) return own;
    for (const parent of job.asChild.parents) {
      if (!parent.isOpen && parent !== job.asChild.protector) continue;
      const missing = missingForRoot(parent, peer, (root) => missingToChangeRoot(parent.root.job, root, peer));
      if (missing !== undefined) return missing;
    }
    return undefined;
  }
}

function rootOf(job: JobEntry): Protection | undefined {
  return job.asChild?.protector?.root.protection;
}

/** @param job `undefined` if the root was deleted, so that there are no further checks to predict */
function missingToChangeRoot(job: JobEntry | undefined, root: Protection, peer: CallPeer): string | undefined {
  if (job !== undefined) return job.queue.permissions.missingForChange({ ...root, state: job.state }, peer);
  return mayInvestigate(root, peer) ? undefined : missingPermission(root, peer);
}

/** Any worker may run the next attempt of a parent, or a sibling that reads this child, without the root's permissions. */
function runsFamily(child: JobRecord, peer: CallPeer): boolean {
  return peer.role === 'worker' || mayInvestigate(child, peer);
}

function missingForRoot(
  parent: Parent,
  peer: CallPeer,
  missingOf: (root: Protection) => string | undefined,
): string | undefined {
  const { protection } = parent.root;
  if (protection === undefined) return undefined;
  const call = `call:${protection.method}`;
  return peer.may(call) ? missingOf(protection) : call;
}
