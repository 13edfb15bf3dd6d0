import { RpcError } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import { type ChangeRequest, identityOf } from '../protocol/messages.js';
import { hasEnded, isUnsuccessful } from '../protocol/status.js';
import type { Claims } from './claims.js';
import type { BrokerDependencies } from './dependencies.js';
import type { Families } from './families.js';
import type { JobAccess } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { restartedBy } from './record.js';

/** Cancels, retries and removes jobs on a client's request. */
export class Changes {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  private readonly claims: Claims;
  private readonly families: Families;
  private readonly access: JobAccess;

  constructor(
    deps: BrokerDependencies,
    table: JobTable,
    quota: JobQuota,
    claims: Claims,
    families: Families,
    access: JobAccess,
  ) {
    this.deps = deps;
    this.table = table;
    this.quota = quota;
    this.claims = claims;
    this.families = families;
    this.access = access;
  }

  /** Does nothing if the job's state does not allow the action. @throws RpcError `FORBIDDEN`, `DISK_FULL`, `KV_FULL` */
  async apply(request: ChangeRequest, peer: CallPeer): Promise<void> {
    const { table } = this;
    const { action } = request;
    const entry = table.findStamped(request);
    if (entry === undefined) return;
    this.access.demand(entry, request, peer);
    if (action !== 'remove' || table.children.has(entry)) this.quota.checkWrite();

    if (action !== 'retry' && !hasEnded(entry.state)) this.claims.cancel(entry, 'the job was cancelled');
    // The parent stays `cancelled` until its children are, so that the next leader could finish the work.
    if (table.children.has(entry) && (action !== 'retry' || entry.state === 'cancelled')) {
      await this.families.cancelChildren(table.families.parentFor(entry));
      await table.journal.flushed();
      if (table.find(request) !== entry || !hasEnded(entry.state)) return await this.apply(request, peer);
    }
    if (action === 'remove') table.remove(entry, true);
    else if (action === 'retry') this.retry(entry, request, peer);
  }

  private retry(entry: JobEntry, { atMs }: ChangeRequest, peer: CallPeer): void {
    const { table } = this;
    const record = table.read(entry);
    // Suppose that the reply is lost, and the job fails again before the client repeats its request. It asked for one retry.
    if (!isUnsuccessful(entry.state) || record.atMs !== atMs) return;
    // Whoever has stolen the key may have submitted the job, so a new key does not adopt it.
    if (this.deps.access.isDenied?.(identityOf(record.submitter).fingerprint) === true) {
      const problem = 'the certificate with which the job was submitted is revoked';
      throw RpcError.of('FORBIDDEN', `${problem}: remove the job, and submit it again`);
    }
    // The child of a cancelled parent becomes an ordinary job, or the next leader would cancel it again.
    const leavesParent = record.parent !== undefined && this.families.hasCancelledAncestor(entry);
    const changes = restartedBy(peer, record, Math.floor(this.deps.clock.wallMs()));
    table.update(
      entry,
      record,
      leavesParent ? { ...changes, parent: undefined, formerParent: record.parent } : changes,
    );
  }
}
