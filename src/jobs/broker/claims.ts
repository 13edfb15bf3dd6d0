import type { NodeId } from '../../base/index.js';
import type { JobRef } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';
import type { Write } from './journal.js';
import { type AttemptEnd, cancelled, changesAfter, interruptedByRestore, isIdempotent } from './outcomes.js';
import type { Placement } from './placement.js';
import {
  depthOf,
  type JobRecord,
  refOf,
  STOPPING_PREFIX,
  type StoredClaim,
  stoppingKey,
  submitterOf,
} from './record.js';
import { decodeRecord, encodeRecord } from './record-codec.js';
import { isSuspect } from './suspects.js';
import type { Claim, WorkerLink } from './worker-link.js';
import type { WorkerLinks } from './worker-links.js';

/** Begins and ends the claims of jobs, and counts the slots and keys that they hold. */
export class Claims {
  /** The current claim of each running job. */
  readonly running = new Map<JobEntry, Claim>();
  /** Called when a claim has entered the link's outbox. */
  onSendable: (link: WorkerLink) => void = () => undefined;
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly links: WorkerLinks;
  private readonly placement: Placement;
  /** The claims of cancelled jobs whose attempt has not ended, by their key in the store. */
  private readonly stopping = new Map<string, Claim>();

  constructor(deps: BrokerDependencies, table: JobTable, links: WorkerLinks, placement: Placement) {
    this.deps = deps;
    this.table = table;
    this.links = links;
    this.placement = placement;
    table.onChildrenChange = (parent) => this.onChildrenChange(parent);
  }

  /** Loads the jobs, and continues the claims of earlier leaders. */
  async load(): Promise<void> {
    const { table } = this;
    await table.load((entry, record) => this.makeCurrent(this.adopt(entry, record)));
    await table.journal.scan(STOPPING_PREFIX, ({ key, value }) => {
      const record = decodeRecord(value);
      const { method, id } = refOf(key, STOPPING_PREFIX);
      // The job may have been removed, so the claim gets an entry that is in no index.
      const entry = new JobEntry(table.queueOf(method, submitterOf(record)), id, record);
      this.stopping.set(key, this.adopt(entry, record));
    });
  }

  /**
   * Only the current claim may decide a job's outcome. Suppose that a job is cancelled while its result is on the way to
   * the leader. Its clients have seen `cancelled`, so the late report must only free the slot.
   */
  isCurrent(claim: Claim | undefined): boolean {
    return claim !== undefined && this.running.get(claim.entry) === claim;
  }

  /** The job's latest record. While it runs, that is the claim's copy, which need not be decoded. */
  recordOf(entry: JobEntry): JobRecord {
    return this.running.get(entry)?.record ?? this.table.read(entry);
  }

  /** Whether a cancelled attempt with this id may still be running. */
  isStopping(job: JobRef): boolean {
    return this.stopping.size > 0 && this.stopping.has(stoppingKey(job));
  }

  /** Gives a job to a worker. The caller passes the claim to {@link sendWhenCommitted}. */
  begin(entry: JobEntry, record: JobRecord, link: WorkerLink): Claim {
    const token = this.links.uniqueName();
    const stored = { token, link: link.name, worker: link.worker, isIdempotent: link.isIdempotent(entry.method) };
    this.table.update(entry, record, { state: 'running', atMs: this.wallMs(), claim: stored });
    this.placement.offer(link, entry.queue);
    const claim = this.add(token, link, entry, record);
    this.makeCurrent(claim);
    return claim;
  }

  /**
   * A worker receives only committed claims. Suppose that the leader sent one first, and then crashed. The next leader
   * would find the job waiting, and start it a second time.
   */
  sendWhenCommitted(claims: readonly Claim[]): void {
    const send = (): void => {
      for (const claim of claims) {
        if (!this.isCurrent(claim)) continue;
        claim.link.outbox.add(claim);
        claim.link.answer?.();
        this.onSendable(claim.link);
      }
    };
    // The ping of a quiet worker carries no claim, so it need not wait for the commit.
    for (const { link } of claims) if (link.polls.isQuiet(this.deps.clock.nowMs())) link.answer?.();
    // After a failure, the next broker decides.
    this.table.journal.flushed().then(send, () => undefined);
  }

  /** Ends a job that has no outcome yet. A running attempt keeps its slot and its key until its worker has stopped it. */
  cancel(entry: JobEntry, why: string): void {
    const claim = this.running.get(entry);
    const record = this.recordOf(entry);
    const writes = claim?.isSent === true ? this.keepUntilStopped(claim) : [];
    if (claim !== undefined) this.setParent(claim, false);
    this.running.delete(entry);
    this.table.update(entry, record, cancelled(record, why, this.wallMs()), writes);
    if (claim?.isSent === false) this.end(claim, { type: 'undelivered' });
    else claim?.link.answer?.();
  }

  /** Frees what the claim holds. If it is the current one, the job moves to its next state. */
  end(claim: Claim, end: AttemptEnd): void {
    const { entry, record } = claim;
    this.release(claim, end);
    if (!this.isCurrent(claim)) {
      this.forgetStopped(claim);
      return;
    }
    this.running.delete(entry);
    this.placement.healthOf(entry.queue).onEnd(claim, end);
    entry.declines = end.type === 'declined' ? entry.declines + 1 : 0;

    const owner = end.type === 'declined' ? this.placement.ownerOf(end.owner, entry.queue, record) : undefined;
    if (owner !== undefined) this.sendWhenCommitted([this.begin(entry, record, owner)]);
    else this.table.update(entry, record, this.changesAfter(claim, end));
    if (end.type === 'lost' || end.type === 'workerLost') {
      const fields = { method: entry.method, job: entry.id, why: end.why, state: entry.state };
      this.deps.logger.warn(fields, 'a job has lost an attempt');
    }
  }

  /** Lets the next dispatch consider the worker for a method. */
  offer(link: WorkerLink, method: string): void {
    const queue = this.table.queues.get(method);
    if (queue === undefined) return;
    this.placement.offer(link, queue);
    this.table.touched.add(queue);
  }

  offerAll(link: WorkerLink): void {
    for (const method of link.offers.keys()) this.offer(link, method);
  }

  private changesAfter(claim: Claim, end: AttemptEnd): Partial<JobRecord> {
    const { entry, record } = claim;
    const wallMs = this.wallMs();
    // A job runs during a backup, and its worker reports it to the old cluster. After the restore the worker no longer
    // names the attempt, just as if it had never received it.
    if (end.type === 'undelivered' && entry.mayHaveRunSinceBackup && !isIdempotent(record)) {
      return interruptedByRestore(wallMs);
    }
    return changesAfter(record, end, {
      wallMs,
      random: this.deps.random.float(),
      declines: entry.declines,
      isParent: this.table.children.has(entry),
      isOfferedElsewhere: end.type === 'failed' && end.isRejected && this.placement.offerElsewhere(claim),
    });
  }

  /**
   * Returns the write that stores the claim apart from its job. Suppose that a job is cancelled or removed, and the leader
   * crashes while the handler cleans up. Without the claim, the next leader would start the key's next job alongside it.
   */
  private keepUntilStopped(claim: Claim): Write[] {
    const key = stoppingKey(claim.entry);
    this.stopping.set(key, claim);
    // Removing jobs is how a full store gets space, so it must need none.
    if (this.table.journal.outOfSpace !== undefined) return [];
    const omitted = { message: 0, headers: undefined, error: undefined, progress: undefined, attempts: [] };
    return [[key, encodeRecord({ ...claim.record, ...omitted })]];
  }

  private forgetStopped(claim: Claim): void {
    const key = stoppingKey(claim.entry);
    if (this.stopping.get(key) !== claim) return;
    this.stopping.delete(key);
    this.table.journal.set([key, undefined]);
  }

  private adopt(entry: JobEntry, record: JobRecord): Claim {
    const { token, link, worker } = record.claim as StoredClaim;
    const claim = this.add(token, this.links.open(link, worker as NodeId), entry, record);
    claim.isSent = true;
    return claim;
  }

  private add(token: string, link: WorkerLink, entry: JobEntry, record: JobRecord): Claim {
    // Jobs that need more batches than the worker can run must wait here. There, their time limit would already be running.
    const sizeMax = record.isUnbatched ? 1 : record.batchSizeMax;
    const slots = sizeMax === undefined ? 1 : Math.ceil((link.offers.get(entry.method)?.batchSize ?? 1) / sizeMax);
    // An earlier leader may have made the claim.
    const startedMs = this.deps.clock.nowMs() - Math.max(0, this.wallMs() - record.atMs);
    const claim: Claim = {
      token,
      link,
      entry,
      record,
      slots,
      startedMs,
      isSent: false,
      isParent: false,
      progress: undefined,
    };
    link.add(claim);
    entry.queue.ready.count(entry.fairnessKey, 'running', 1);
    return claim;
  }

  private makeCurrent(claim: Claim): void {
    this.running.set(claim.entry, claim);
    this.setParent(claim, this.table.children.has(claim.entry));
  }

  private release(claim: Claim, end: AttemptEnd): void {
    const { link, entry, record } = claim;
    const nowMs = this.deps.clock.nowMs();
    this.setParent(claim, false);
    link.remove(claim, nowMs);
    entry.queue.ready.count(entry.fairnessKey, 'running', -1);
    if (end.type === 'busy') link.onBusy(claim, nowMs);
    else link.onSlotForChildren();
    if (link.isDraining && link.claims.size === 0) link.answer?.();
    this.offer(link, entry.method);
    // In both cases, the claim may have kept the jobs of other methods waiting.
    if (isSuspect(record) || link.parents.size > 0) this.offerAll(link);
  }

  private onChildrenChange(parent: JobEntry): void {
    const claim = this.running.get(parent);
    if (claim !== undefined) this.setParent(claim, this.table.children.has(parent));
  }

  private setParent(claim: Claim, isParent: boolean): void {
    if (claim.isParent === isParent) return;
    const { link, entry, record } = claim;
    link.setParent(claim, isParent);
    entry.queue.ready.countParent(entry.fairnessKey, depthOf(record), isParent ? 1 : -1);
    if (isParent) this.offerAll(link);
  }

  private wallMs(): number {
    return Math.floor(this.deps.clock.wallMs());
  }
}
