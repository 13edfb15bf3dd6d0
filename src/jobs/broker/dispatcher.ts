import { deferred, LIMITS, type NodeId, RpcError, waitAtMost } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import {
  type AttemptReport,
  HOLD_MS,
  LEASE_MS_DEFAULT,
  type ReportReply,
  type ReportRequest,
  type TakeReply,
  type TakeRequest,
} from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { type AttemptEnd, changesAfter, errorOf, interrupted } from './outcomes.js';
import { linkNameOf, Placement } from './placement.js';
import { type JobRecord, type StoredClaim, submitterOf } from './record.js';
import { type Claim, WorkerLink } from './worker-link.js';

/** Owns the claims. A claim is committed before its worker receives it, and only a job's current claim can end the job. */
export class Dispatcher {
  readonly placement: Placement;
  /** The current claim of each running job. */
  readonly running = new Map<JobEntry, Claim>();
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  /** The cancelled jobs whose attempt has not ended. */
  private readonly stopping = new Set<JobEntry>();
  /** Random, because workers outlive a cluster that is restored or has no data directory, and revisions then repeat. */
  private readonly namePrefix: string;
  private lastNumber = 0;

  constructor(deps: BrokerDependencies, table: JobTable, quota: JobQuota) {
    this.quota = quota;
    this.deps = deps;
    this.table = table;
    this.placement = new Placement(deps);
    this.namePrefix = Buffer.from(deps.random.bytes(6)).toString('base64url');
  }

  /** Continues a claim of an earlier leader. */
  adopt(entry: JobEntry, record: JobRecord): void {
    const [token, name, worker] = record.claim as StoredClaim;
    this.add({ token, link: this.linkOf(name, worker as NodeId), entry, record, isSent: true });
  }

  /** Claims the due jobs of a queue for which workers have slots. */
  dispatch(queue: JobQueue): void {
    if (queue.settings.paused || queue.counts.waiting === 0) return;
    this.placement.wakeFor(queue);
    if (!this.quota.allowsAttempts()) return;
    const claims: Claim[] = [];
    const nowMs = this.deps.clock.nowMs();
    for (let skipped = 0; skipped < SKIPPED_MAX && queue.rate?.refill(nowMs) !== false; ) {
      const next = this.next(queue);
      if (next === undefined) break;
      const { entry, link } = next;
      const record = this.table.read(entry);
      const changes = this.insteadOfStart(entry, record, link);
      if (changes === undefined) {
        queue.rate?.take(nowMs);
        claims.push(this.claim(entry, record, link));
      } else {
        skipped += 1;
        this.table.update(entry, record, changes);
      }
    }
    if (claims.length > 0) this.sendWhenCommitted(claims);
  }

  /** Ends a job that has no outcome yet. A running attempt keeps its slots until its worker has stopped it. */
  cancel(entry: JobEntry): void {
    const claim = this.running.get(entry);
    const record = this.table.read(entry);
    const error = errorOf('JOB_CANCELLED', 'the job was cancelled', record.claim !== undefined);
    this.running.delete(entry);
    this.table.update(entry, record, { state: 'cancelled', atMs: this.wallMs(), error });
    if (claim !== undefined) this.stopping.add(entry);
    if (claim?.isSent === false) this.end(claim, { type: 'undelivered' });
    else claim?.link.answer?.();
  }

  /** @throws RpcError `STARTING` for a worker that is neither registered nor known */
  async take(request: TakeRequest, peer: CallPeer): Promise<TakeReply> {
    const { clock } = this.deps;
    const { journal } = this.table;
    const link = this.linkOfCaller(`${peer.id} ${request.instance}`);
    const { session } = link;
    if (request.session !== session || request.sequence <= link.sequence) {
      // A former leader must not win a worker back, or two leaders would each see only a part of its requests.
      await journal.confirmed();
      return { session, start: [], stop: [] };
    }
    this.reconcile(link, request);
    const revoked = (): string[] => request.running.filter((token) => !this.isCurrent(link.claims.get(token)));
    if (link.outbox.size === 0 && revoked().length === 0 && !(link.isDraining && link.claims.size === 0)) {
      const { promise, resolve } = deferred<void>();
      link.answer = resolve;
      await waitAtMost(clock, HOLD_MS, promise);
      if (link.answer === resolve) link.answer = undefined;
    }
    const stop = revoked();
    // An attempt that has been reported has ended anyway. Any other is stopped only for a committed reason.
    if (stop.some((token) => link.claims.has(token)) || link.outbox.size === 0) await journal.flushed();
    if (request.sequence !== link.sequence) return { session, start: [], stop };
    link.heardMs = clock.nowMs();
    const sleep = link.claims.size === 0 && link.heardMs - link.usedMs > IDLE_MS;
    if (sleep) this.forget(link);
    return { session, start: link.send(({ entry, record }) => this.table.messageOf(entry, record)), stop, sleep };
  }

  async report({ instance, reports, ready }: ReportRequest, peer: CallPeer): Promise<ReportReply> {
    const postponed: string[] = [];
    const link = this.placement.links.get(`${peer.id} ${instance}`);
    let isKnown = true;
    for (const report of reports) {
      const claim = link?.claims.get(report.token);
      if (claim === undefined) isKnown = false;
      else if (report.type !== 'progress') {
        const end = this.withinQuota(claim, report);
        if (end === undefined) postponed.push(report.token);
        else this.end(claim, end);
      } else {
        claim.progress = { output: report.output, seen: this.uniqueName() };
        this.table.notify(claim.entry);
      }
    }
    for (const method of ready) if (link?.busyUntilMs.delete(method)) this.offer(link, method);
    // The worker forgets an acknowledged attempt, so a former leader must not acknowledge those of its successor.
    await (isKnown ? this.table.journal.flushed() : this.table.journal.confirmed());
    return { postponed };
  }

  /**
   * Ends the claims of silent workers. A worker that is still registered keeps them, because a handler may be blocking
   * its event loop. Any other has aborted its attempts by then, unless it is paused.
   */
  expire(): void {
    if (this.table.journal.outOfSpace !== undefined) return;
    const nowMs = this.deps.clock.nowMs();
    for (const link of this.placement.links.values()) {
      const silentMs = nowMs - link.heardMs;
      if (silentMs < HOLD_MS + MARGIN_MS) continue;
      const record = this.placement.recordOf(link);
      for (const claim of link.claims.values()) {
        const { leaseMs = LEASE_MS_DEFAULT } = claim.record.policy;
        if (!claim.isSent) this.end(claim, { type: 'undelivered' });
        else if (record === undefined && silentMs > leaseMs + MARGIN_MS)
          this.end(claim, { token: claim.token, type: 'lost', why: `worker ${link.worker} was lost` });
      }
      if (link.claims.size === 0) this.forget(link);
      else if (record !== undefined) this.placement.wake(record);
    }
  }

  /** A result without space stays on its worker for now. An error is shortened instead. */
  private withinQuota(claim: Claim, report: AttemptReport): AttemptReport | undefined {
    const { quota } = this;
    const { record } = claim;
    if (!this.isCurrent(claim)) return report;
    if (!quota.allowsAttempts()) return undefined;
    if (report.type === 'succeeded') {
      const inputBytes = typeof record.message === 'number' ? record.message : record.message.length;
      return quota.allowsResult(submitterOf(record), report.output.length - inputBytes) ? report : undefined;
    }
    if (report.type !== 'failed' || quota.allowsResult(submitterOf(record), LIMITS.jobDetailsBytesMax)) return report;
    const { code, reason, message, maybeExecuted } = report.error;
    return { ...report, error: { code, reason, message: [...message].slice(0, 60).join(''), maybeExecuted } };
  }

  private reconcile(link: WorkerLink, request: TakeRequest): void {
    const { sequence, isDraining, running, ending, offers, tooLarge } = request;
    link.answer?.();
    Object.assign(link, { sequence, isDraining, heardMs: this.deps.clock.nowMs() });
    if (offers !== undefined) link.offers = new Map(offers.map((offer) => [offer.method, offer]));
    const held = new Set([...running, ...ending]);
    const missing = [...link.claims.values()].filter(({ token, isSent }) => (isSent ? !held.has(token) : isDraining));
    const sent = tooLarge === undefined ? [] : missing.filter(({ isSent }) => isSent);
    if (sent.length > 1) link.batchBytes /= 2;
    for (const claim of this.table.journal.outOfSpace === undefined ? missing : []) {
      const error = sent.length === 1 && claim.isSent && errorOf('MESSAGE_TOO_LARGE', String(tooLarge), false);
      this.end(
        claim,
        error ? { token: claim.token, type: 'failed', error, retryable: false } : { type: 'undelivered' },
      );
    }
    for (const method of link.offers.keys()) this.offer(link, method);
  }

  private next(queue: JobQueue): Pick<Claim, 'entry' | 'link'> | undefined {
    for (const lane of queue.ready.lanes) {
      const link = this.placement.pick(queue, lane.filter);
      if (link === undefined) continue;
      queue.ready.setLimit(link.offers.get(queue.method)?.perKey);
      const entry = queue.ready.next(lane);
      if (entry !== undefined) return { entry, link };
    }
    return undefined;
  }

  /** What becomes of a job that must not start now. Only a worker knows whether a method is idempotent. */
  private insteadOfStart(entry: JobEntry, { atMs }: JobRecord, link: WorkerLink): Partial<JobRecord> | undefined {
    if (this.stopping.has(entry)) return { state: 'delayed', atMs: this.wallMs() + STOPPING_MS };
    if (atMs >= this.table.journal.restoredAtMs || link.isIdempotent(entry.method)) return undefined;
    return interrupted('the job may have run since the backup, and the method is not idempotent', this.wallMs());
  }

  private claim(entry: JobEntry, record: JobRecord, link: WorkerLink): Claim {
    const token = this.uniqueName();
    const stored = [token, link.name, link.worker, link.isIdempotent(entry.method)] as const;
    this.table.update(entry, record, { state: 'running', atMs: this.wallMs(), claim: stored });
    this.placement.offer(link, entry.queue);
    return this.add({ token, link, entry, record, isSent: false });
  }

  private add(claim: Claim): Claim {
    claim.link.claims.set(claim.token, claim);
    this.running.set(claim.entry, claim);
    this.count(claim, 1);
    return claim;
  }

  private sendWhenCommitted(claims: readonly Claim[]): void {
    const send = (): void => {
      for (const claim of claims) {
        if (!this.isCurrent(claim)) continue;
        claim.link.outbox.add(claim);
        claim.link.answer?.();
      }
    };
    // After a failure, the next broker decides.
    this.table.journal.flushed().then(send, () => undefined);
  }

  private end(claim: Claim, end: AttemptEnd): void {
    const { clock, random, logger } = this.deps;
    const { link, entry, record } = claim;
    link.claims.delete(claim.token);
    link.outbox.delete(claim);
    this.stopping.delete(entry);
    entry.declines = end.type === 'declined' ? entry.declines + 1 : 0;
    link.usedMs = clock.nowMs();
    this.count(claim, -1);
    if (end.type === 'busy') link.busyUntilMs.set(entry.method, link.usedMs + BUSY_MS);
    if (link.isDraining && link.claims.size === 0) link.answer?.();
    this.offer(link, entry.method);
    if (!this.isCurrent(claim)) return;
    this.running.delete(entry);
    const owner =
      end.type === 'declined' && end.owner !== undefined ? this.acceptingLink(end.owner, entry.method) : undefined;
    if (owner !== undefined) this.sendWhenCommitted([this.claim(entry, record, owner)]);
    else
      this.table.update(
        entry,
        record,
        changesAfter(record, end, { wallMs: this.wallMs(), random: random.float(), declines: entry.declines }),
      );
    if (end.type === 'lost')
      logger.warn(
        { method: entry.method, job: entry.id, why: end.why, state: entry.state },
        'a job has lost an attempt',
      );
  }

  private acceptingLink(worker: string, method: string): WorkerLink | undefined {
    const record = this.deps.registry.get(worker as NodeId);
    const link = record && this.placement.links.get(linkNameOf(record));
    return link !== undefined && this.placement.accepts(link, method) ? link : undefined;
  }

  private count({ link, entry, record }: Claim, by: 1 | -1): void {
    link.claimsByMethod.add(entry.method, by);
    entry.queue.ready.count(record.policy.fairnessKey, 'running', by);
  }

  private offer(link: WorkerLink, method: string): void {
    const queue = this.table.queues.get(method);
    if (queue === undefined) return;
    this.placement.offer(link, queue);
    this.table.touched.add(queue);
  }

  private isCurrent(claim: Claim | undefined): boolean {
    return claim !== undefined && this.running.get(claim.entry) === claim;
  }

  private linkOfCaller(name: string): WorkerLink {
    const worker =
      this.placement.links.get(name)?.worker ??
      this.deps.registry.snapshot().workers.find((record) => linkNameOf(record) === name)?.id;
    if (worker === undefined) throw RpcError.of('STARTING', 'the worker is not registered');
    return this.linkOf(name, worker);
  }

  private linkOf(name: string, worker: NodeId): WorkerLink {
    const link =
      this.placement.links.get(name) ?? new WorkerLink(name, this.uniqueName(), worker, this.deps.clock.nowMs());
    this.placement.links.set(name, link);
    return link;
  }

  private forget(link: WorkerLink): void {
    link.isDraining = true;
    if (this.placement.links.get(link.name) === link) this.placement.links.delete(link.name);
  }

  private uniqueName(): string {
    return `${this.namePrefix}${++this.lastNumber}`;
  }

  private wallMs(): number {
    return Math.floor(this.deps.clock.wallMs());
  }
}

/** Covers the delay of the last reply, and the interval at which a worker checks its claims. */
const MARGIN_MS = 3_000;
const STOPPING_MS = 500;
/** Per dispatch, so that a restored backlog does not block the event loop. */
const SKIPPED_MAX = 500;
const BUSY_MS = 30_000;
/** A worker that has had no job for this long stops asking, until it is woken. */
const IDLE_MS = 60_000;
