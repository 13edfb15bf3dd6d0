/**
 * Whether a parent may take a job's result without knowing its input. Its worker may read any child, but the result goes to the
 * client that has submitted the parent's root.
 */
import { type AccessPolicy, CallingPeer } from '../../rpc/index.js';
import { identityOf } from '../protocol/messages.js';
import type { Parent } from './child-index.js';
import { missingPermission } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobRecord } from './record.js';

/**
 * Until a job and its root have ended, they can check any permission of their submitter. Only a client that has all of those is
 * sure to pass.
 */
export function mayShareById(parent: Parent, job: JobEntry, record: JobRecord, access: AccessPolicy): boolean {
  // Unknown if the root was deleted without leaving its protection, as by the writers of job record 2.
  const { protection } = parent.root;
  if (protection === undefined) return false;
  const client = new CallingPeer(identityOf(protection.submitter), access);
  const root = job.asChild?.protector?.root.protection ?? { ...record, method: job.method };
  if (!client.may(`call:${root.method}`) || missingPermission(root, client) !== undefined) return false;
  if (access.includes?.(client, identityOf(root.submitter)) === true) return true;
  const hasEnded = job.state === 'succeeded' && job.asChild?.protector?.root.isOpen !== true;
  return hasEnded && missingPermission(record, client) === undefined;
}
