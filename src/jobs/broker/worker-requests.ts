import { waitAtMost } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import {
  type FinalReport,
  HOLD_MS,
  LEASE_MS_DEFAULT,
  type ReportReply,
  type ReportRequest,
  type TakeReply,
  type TakeRequest,
} from '../protocol/messages.js';
import type { Claims } from './claims.js';
import type { BrokerDependencies } from './dependencies.js';
import { withFailedChild } from './failed-child.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { errorOf } from './outcomes.js';
import { judgeCrash, type Verdict } from './suspects.js';
import type { Claim, WorkerLink } from './worker-link.js';
import type { WorkerLinks } from './worker-links.js';

/** The leader's side of the exchange with workers: their long polls, their reports, and their silence. */
export class WorkerRequests {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  private readonly links: WorkerLinks;
  private readonly claims: Claims;

  constructor(deps: BrokerDependencies, table: JobTable, quota: JobQuota, links: WorkerLinks, claims: Claims) {
    this.deps = deps;
    this.table = table;
    this.quota = quota;
    this.links = links;
    this.claims = claims;
  }

  /** @throws RpcError `STARTING` for a worker that is neither registered nor known */
  async take(request: TakeRequest, peer: CallPeer): Promise<TakeReply> {
    const { journal } = this.table;
    const link = this.links.ofCaller(peer.id, request.instance);
    const { session } = link;
    // Suppose that request 7 is delayed, and arrives after the reply to request 8 has started an attempt. It does not name
    // that attempt, which would count as undelivered and start again. The session orders requests across leaders.
    if (request.session !== session || request.sequence <= link.sequence) {
      // If a deposed leader could give the worker its own session back, each leader would see only some of the requests.
      await journal.confirmed();
      return { session, start: [], stop: [] };
    }
    this.reconcile(link, request);

    const hasDrained = link.isDraining && link.claims.size === 0;
    if (link.outbox.size === 0 && this.revoked(link, request).length === 0 && !hasDrained) await this.hold(link);

    const revoked = this.revoked(link, request);
    const lost = revoked.filter((token) => !link.claims.has(token));
    // Suppose that the worker stopped an attempt for a cancellation whose commit then fails. The next leader would
    // interrupt a job that nobody has cancelled. New attempts do not wait for the others, which have mostly been reported.
    const isPing = revoked.length === 0 && link.polls.isQuiet(this.deps.clock.nowMs());
    const needsCommit = lost.length < revoked.length || (link.outbox.size === 0 && !isPing);
    // The reply renews the worker's claims, so it leaves the cancellations to a later one if the log is slow.
    const stop = needsCommit && !(await waitAtMost(this.deps.clock, HOLD_MS, journal.flushed())) ? lost : revoked;
    // The worker has given up this request and sent the next, so it would never receive the attempts.
    if (request.sequence !== link.sequence) return { session, start: [], stop, lost };

    link.onContact(this.deps.clock.nowMs());
    const sleep = link.claims.size === 0 && link.heardMs - link.usedMs > IDLE_MS;
    if (sleep) this.links.forget(link);
    link.polls.onReply(link.heardMs);
    // Suppose that the worker was killed while its poll was held. Jobs in this reply would be interrupted, although they have
    // never started. So a quiet worker gets them in the reply to its next poll.
    const start = link.polls.isQuiet(link.heardMs)
      ? []
      : link.send(({ entry, record }) => this.table.messageOf(entry, record));
    return { session, start, stop, lost, parents: [...link.parents], sleep };
  }

  async report(request: ReportRequest, peer: CallPeer): Promise<ReportReply> {
    const { instance, sequence, reports, ready } = request;
    const { journal } = this.table;
    const link = this.links.byName.get(`${peer.id} ${instance}`);
    link?.polls.onReport(this.deps.clock.nowMs());
    const postponed: string[] = [];
    let knowsAll = true;
    for (const report of reports) {
      const claim = link?.claims.get(report.token);
      if (claim === undefined) {
        knowsAll = false;
        continue;
      }
      if (report.type === 'progress') this.onProgress(claim, report.output, sequence);
      else if (this.claims.isCurrent(claim) && !this.quota.allowsOutcomes()) postponed.push(report.token);
      else this.onEnd(claim, report);
    }
    for (const method of ready) {
      if (link?.onReady(method)) this.claims.offer(link, method);
    }
    // Suppose that a deposed leader receives the result of a claim that its successor has made. If it acknowledged that,
    // the worker would forget the attempt, and the successor would take it for undelivered.
    await (knowsAll ? journal.flushed() : journal.confirmed());
    return { postponed };
  }

  /** Stores the latest progress of the running jobs for their next attempts. A handler may report it far too often to write each. */
  storeProgress(): void {
    const nowMs = this.deps.clock.nowMs();
    for (const claim of this.claims.running.values()) {
      const progress = claim.progress?.output;
      if (progress === undefined || progress === claim.record.progress) continue;
      const isDue = progress.length <= (nowMs - (claim.progressStoredMs ?? claim.startedMs)) * PROGRESS_BYTES_PER_MS;
      if (!isDue || !this.quota.hasSpaceForProgress(claim.record, progress)) continue;
      claim.progressStoredMs = nowMs;
      this.table.update(claim.entry, claim.record, { progress });
    }
  }

  /** Ends the claims of silent workers. */
  expire(): void {
    if (this.table.journal.outOfSpace !== undefined) return;
    const nowMs = this.deps.clock.nowMs();
    for (const link of this.links.byName.values()) {
      const silentMs = nowMs - link.heardMs;
      if (silentMs >= HOLD_MS + MARGIN_MS) this.onSilence(link, silentMs);
    }
  }

  /**
   * Suppose that a worker is cut off. It aborts an attempt `leaseMs` after the last reply, so the job can start elsewhere
   * a margin later. A silent worker that is still registered keeps its claims: a handler may be blocking its event loop.
   */
  private onSilence(link: WorkerLink, silentMs: number): void {
    const registration = this.links.recordOf(link);
    // All claims are judged together. Otherwise, the one with the longest lease would seem to have run alone.
    link.verdicts ??= judgeCrash(
      [...link.claims.values()].filter(({ isSent }) => isSent),
      link.heardMs,
    );
    for (const claim of link.claims.values()) {
      const { leaseMs = LEASE_MS_DEFAULT } = claim.record.policy;
      const verdict = link.verdicts.get(claim) as Verdict;
      if (!claim.isSent) this.claims.end(claim, { type: 'undelivered' });
      else if (registration === undefined && silentMs > leaseMs + MARGIN_MS) {
        this.claims.end(claim, { type: 'workerLost', why: `worker ${link.worker} was lost`, verdict });
      }
    }
    if (link.claims.size === 0) this.links.forget(link);
    else if (registration !== undefined) this.links.wake(registration);
  }

  /** Waits until there is something to tell the worker, but at most {@link HOLD_MS}. */
  private async hold(link: WorkerLink): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    link.answer = resolve;
    await waitAtMost(this.deps.clock, HOLD_MS, promise);
    if (link.answer === resolve) link.answer = undefined;
  }

  /** The running attempts that no longer have the current claim of their job. */
  private revoked(link: WorkerLink, { running }: TakeRequest): string[] {
    return running.filter((token) => !this.claims.isCurrent(link.claims.get(token)));
  }

  private onProgress(claim: Claim, output: Uint8Array, sequence: number): void {
    if (sequence < (claim.progress?.sequence ?? 0)) return;
    claim.progress = { output, sequence, seen: this.links.uniqueName() };
    this.table.notify(claim.entry);
  }

  private onEnd(claim: Claim, report: FinalReport): void {
    const { entry, record } = claim;
    const { progress = claim.progress?.output } = report;
    if (report.type === 'succeeded') record.isOverQuota = !this.quota.hasSpaceForResult(record, report.output);
    else if (progress !== undefined && this.quota.hasSpaceForProgress(record, progress)) record.progress = progress;
    if (report.type !== 'failed') this.claims.end(claim, report);
    else this.claims.end(claim, this.quota.fitFailure(record, withFailedChild(this.table, entry, report)));
  }

  /** Updates the link to what the worker says about itself. */
  private reconcile(link: WorkerLink, request: TakeRequest): void {
    link.answer?.();
    link.sequence = request.sequence;
    link.isDraining = request.isDraining;
    link.onContact(this.deps.clock.nowMs());
    link.polls.onPoll(link.heardMs);
    if (request.offers !== undefined) link.offers = new Map(request.offers.map((offer) => [offer.method, offer]));
    if (this.table.journal.outOfSpace === undefined) this.returnUndelivered(link, request);
    this.claims.offerAll(link);
  }

  /** Ends the claims that were sent and have not arrived, and those that a draining worker would not start. */
  private returnUndelivered(link: WorkerLink, { running, ending, isDraining, tooLarge }: TakeRequest): void {
    const held = new Set([...running, ...ending]);
    const missing = [...link.claims.values()].filter(({ token, isSent }) => (isSent ? !held.has(token) : isDraining));
    const oversized = tooLarge === undefined ? [] : missing.filter(({ isSent }) => isSent);
    if (oversized.length > 1) link.batchBytes /= 2;
    for (const claim of missing) {
      if (oversized.length === 1 && claim.isSent) {
        const error = errorOf('MESSAGE_TOO_LARGE', String(tooLarge), false);
        this.claims.end(claim, { token: claim.token, type: 'failed', error, retryable: false, isRejected: true });
      } else this.claims.end(claim, { type: 'undelivered' });
    }
  }
}

/** Covers the delay of the last reply, and the interval at which a worker checks its claims. */
const MARGIN_MS = 3_000;
/** Limits what the progress of one job adds to the log: large messages are stored less often. */
const PROGRESS_BYTES_PER_MS = 64;
/** A worker that has had no job for this long stops asking, until it is woken. */
const IDLE_MS = 60_000;
