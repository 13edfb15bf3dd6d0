/**
 * Whether a parent may take a job's result without knowing its input. Its worker may read any child, but the result goes to the
 * client that has submitted the parent's root.
 */
import { type AccessPolicy, CallingPeer } from '../../rpc/index.js';
import { identityOf } from '../protocol/messages.js';
import type { Parent } from './child-index.js';
import { missingPermission } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobRecord, Protection } from './record.js';

/** The protection of a job's root, or its own if it has none. */
export function protectionOfRoot(job: JobEntry, record: JobRecord): Protection {
  const { submitter, permissions } = record;
  return job.asChild?.protector?.root.protection ?? { method: job.method, submitter, permissions };
}

/** Whether the parent's client may read a root, as far as that has checked permissions. */
export function mayReadRoot(parent: Parent, root: Protection, access: AccessPolicy): boolean {
  const client = clientOf(parent, access);
  return client?.may(`call:${root.method}`) === true && missingPermission(root, client) === undefined;
}

/**
 * Until a job and its root have ended, they can check any permission of their submitter. Only a client that has all of those is
 * sure to pass.
 */
export function mayShareById(parent: Parent, job: JobEntry, record: JobRecord, access: AccessPolicy): boolean {
  const [client, root] = [clientOf(parent, access), protectionOfRoot(job, record)];
  if (client === undefined || !mayReadRoot(parent, root, access)) return false;
  if (access.includes?.(client, identityOf(root.submitter)) === true) return true;
  const hasEnded = job.state === 'succeeded' && job.asChild?.protector?.root.isOpen !== true;
  return hasEnded && missingPermission(record, client) === undefined;
}

/** `undefined` if the root was deleted without leaving its protection, as by the writers of job record 2. */
function clientOf({ root: { protection } }: Parent, access: AccessPolicy): CallingPeer | undefined {
  return protection && new CallingPeer(identityOf(protection.submitter), access);
}
