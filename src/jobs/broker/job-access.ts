/**
 * A job belongs to its submitter, which is a certificate's role and id together with a gateway's user. A child also belongs to the
 * submitter of its root. Only they and administrators may use the job, unless its method is `shared`.
 */
import { type CallPeer, type Headers, USER_HEADER } from '../../rpc/index.js';
import type { StampedRef } from '../protocol/messages.js';
import { ADMINISTER, foreignJob } from '../protocol/permissions.js';
import type { JobCounts } from './job-counts.js';
import type { JobEntry } from './job-queue.js';
import { type Account, nameOf } from './record.js';
import type { ServedMethods } from './served-methods.js';

/** Who makes a request. A certificate is trusted to name its own user, as it is in a direct call. */
export interface Requester {
  readonly peer: CallPeer;
  readonly user: string | undefined;
}

export function requesterOf(peer: CallPeer, headers: Headers | undefined): Requester {
  return { peer, user: headers?.[USER_HEADER] };
}

/** Decides who may read, list, change and reuse a job, beyond the permission to call its method. */
export class JobAccess {
  private readonly methods: ServedMethods;

  constructor(methods: ServedMethods) {
    this.methods = methods;
  }

  mayUse(job: JobEntry, requester: Requester): boolean {
    return actsFor(requester, job.submitter) || actsFor(requester, job.account) || this.isShared(job);
  }

  /** Like {@link mayUse}, for a request that names the job. The user of a submit's handle has been checked by that submit. */
  mayReach(job: JobEntry, { stamp, askedWith }: StampedRef, peer: CallPeer): boolean {
    return this.mayUse(job, stamp === undefined ? requesterOf(peer, askedWith) : { peer, user: job.submitter[1] });
  }

  /** @throws RpcError `FORBIDDEN` unless {@link mayReach} */
  demand(job: JobEntry, ref: StampedRef, peer: CallPeer): void {
    if (!this.mayReach(job, ref, peer)) throw foreignJob(job.method);
  }

  /** The workers' declaration applies, and while there is no worker, the one that applied at the submit. */
  isShared({ method, sharing }: JobEntry): boolean {
    return sharing !== 'never' && (this.methods.isShared(method) ?? sharing === 'declared');
  }
}

/** Whether the requester may see a job's input, filter and attempts. Sharing does not open them, and neither does being its root. */
export function mayInvestigate(job: JobEntry, requester: Requester): boolean {
  return actsFor(requester, job.submitter);
}

/** A filter may name a tenant or its machines. A backlog is not counted by user, so a request for a user gets none. */
export function maySeeFilter(waiting: JobCounts | undefined, filter: string, { peer, user }: Requester): boolean {
  return user === undefined && (waiting?.has(filter, nameOf(peer)) === true || peer.may(ADMINISTER));
}

/** All workers count as one, because any of them may run the next call or attempt of the handler that has submitted a job. */
export function isSameIdentity(a: string, b: string): boolean {
  return a === b || (a.startsWith('worker:') && b.startsWith('worker:'));
}

/**
 * A request for a user is limited to that user, even an administrator's. Without a user, a client acts for all its users. A worker
 * does not, because its handler may be serving an anonymous caller.
 */
export function actsFor({ peer, user }: Requester, [identity, ownUser]: Account): boolean {
  if (user !== undefined && user !== ownUser) return false;
  if (peer.may(ADMINISTER)) return true;
  return isSameIdentity(nameOf(peer), identity) && (user === ownUser || peer.role !== 'worker');
}
