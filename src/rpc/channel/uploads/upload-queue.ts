import { type Clock, LIMITS, Tally, type Timer } from '../../../base/index.js';
import { CallGroups } from '../../overload/call-groups.js';
import { timeoutOf } from '../../overload/load-shedder.js';
import { Congestion } from './congestion.js';
import { UploadFlow, type UploadWaiter } from './flow.js';
import type { Transfer, UploadOutcome, UploadTicket } from './ticket.js';
import { Turns } from './turns.js';

/**
 * The large requests of a channel that wait to be sent. Normally none does, and they share the connection equally. But when
 * they come faster than it can carry them, each is then still incomplete at its deadline. So once that has happened to a method,
 * its requests are sent one after another. The fairness key that has sent the fewest bytes is next, with its methods round-robin.
 */
export class UploadQueue {
  private readonly clock: Clock;
  /** By method. */
  private readonly congestions = new Map<string, Congestion>();
  /** The keys that have a call in a flow. */
  private readonly tenants = new Map<string, Tenant>();
  private readonly groups = new CallGroups();
  private readonly turns = new Turns();
  /** The highest `servedBytes` with which a turn has begun. A key that was idle continues from here. */
  private servedBytes = 0;
  private readonly waitingByMethod = new Tally();
  /** The flow of the call that was added last. */
  private latestFlow: UploadFlow | undefined;
  /** If a call with this timeout cannot start, no flow's next call can, so a poll need not visit them. */
  private shortestTimeoutMs = Number.POSITIVE_INFINITY;
  private sweptAtMs = Number.NEGATIVE_INFINITY;
  /** Set while calls wait. */
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** The congestion that threatens a new call. If the call is larger than its share, it must be passed to {@link add}. */
  congestionFor(upload: UploadTicket): Congestion | undefined {
    const nowMs = upload.startedAtMs;
    const congestion = this.congestions.get(upload.method);
    if (congestion === undefined) return undefined;
    const { shedder } = congestion;
    if (this.timer === undefined && this.turns.isLinkIdle) shedder.onSpareCapacity(nowMs);
    if (!shedder.isOverloaded(nowMs)) this.congestions.delete(upload.method);
    return shedder.affects(upload, nowMs) ? congestion : undefined;
  }

  hasWaiting(method: string): boolean {
    return this.waitingByMethod.of(method) > 0;
  }

  add(upload: UploadTicket, congestion: Congestion, waiter: UploadWaiter): void {
    const tenant = this.tenants.get(upload.fairnessKey) ?? {
      // Otherwise keys that come and go would always be ahead of the others.
      servedBytes: this.servedBytes + upload.knownBytes,
      flows: new Map<string, UploadFlow>(),
    };
    const flow =
      tenant.flows.get(upload.method) ??
      new UploadFlow(congestion, this.groups.of(upload.method, upload.fairnessKey), this.waitingByMethod);
    tenant.servedBytes = Math.max(tenant.servedBytes, this.servedBytes);
    this.tenants.set(upload.fairnessKey, tenant);
    tenant.flows.set(upload.method, flow);
    flow.add(upload, waiter);
    this.latestFlow = flow;
    this.shortestTimeoutMs = Math.min(this.shortestTimeoutMs, timeoutOf(upload));
    this.timer ??= this.clock.setTimer(0, this.advance);
  }

  /** Records that a call has opened its stream, whether it has waited or not. */
  onOpened(upload: UploadTicket, transfer: Transfer): void {
    upload.transfer = transfer;
    this.turns.onOpened(upload, transfer);
  }

  /** Records the end of any call, whether it has waited or not. */
  onEnd(upload: UploadTicket, outcome: UploadOutcome): void {
    const { method, fairnessKey, transfer } = upload;
    const nowMs = this.clock.nowMs();
    const tenant = this.tenants.get(fairnessKey);
    const flows = tenant?.flows;
    const flow = flows?.get(method);
    this.turns.onEnd(upload, nowMs);
    const wasQueued = flow?.onEnd(upload, outcome, nowMs) === true;
    if (flow?.isEmpty === true) flows?.delete(method);
    if (flows?.size === 0) this.tenants.delete(fairnessKey);
    if (wasQueued || transfer === undefined) return;
    // A call that has bypassed the queue counts towards its key's share, but a long one must not leave a lasting debt.
    if (tenant !== undefined) tenant.servedBytes += Math.min(transfer.sentBytes, LIMITS.transferBytes);
    if (outcome !== 'crowdedOut' || upload.isExempt) return;
    const congestion = this.congestions.get(method) ?? flow?.congestion ?? new Congestion();
    this.congestions.set(method, congestion);
    congestion.onCrowdedOut(upload, transfer, nowMs);
  }

  private readonly advance = (): void => {
    const nowMs = this.clock.nowMs();
    this.turns.poll();
    if (nowMs - this.sweptAtMs >= SWEEP_MS) this.sweep(nowMs);
    if (this.turns.isFreeFor(this.shortestTimeoutMs)) this.startTurns(nowMs);
    this.timer = this.waitingByMethod.size > 0 ? this.clock.setTimer(POLL_MS, this.advance) : undefined;
  };

  /** Sheds from the flows that get no turn. With thousands of keys, that is too costly for each poll. */
  private sweep(nowMs: number): void {
    this.sweptAtMs = nowMs;
    this.shortestTimeoutMs = Number.POSITIVE_INFINITY;
    for (const { flows } of this.tenants.values()) {
      for (const flow of flows.values()) {
        const next = this.nextOf(flow, nowMs);
        if (next !== undefined) this.shortestTimeoutMs = Math.min(this.shortestTimeoutMs, timeoutOf(next));
      }
    }
  }

  private startTurns(nowMs: number): void {
    for (const tenant of [...this.tenants.values()].sort((a, b) => a.servedBytes - b.servedBytes)) {
      while (this.startNext(tenant, nowMs)) {
        if (!this.turns.isFreeFor(this.shortestTimeoutMs)) return;
      }
    }
  }

  /** Returns whether a call has started. */
  private startNext(tenant: Tenant, nowMs: number): boolean {
    for (const [method, flow] of tenant.flows) {
      const { latestFlow = flow } = this;
      // A key never gives up its turn for one with more calls.
      const hasTaker = latestFlow.waiting.length <= flow.waiting.length && latestFlow.canUseTurn(nowMs);
      if (flow.canUseTurn(nowMs) || hasTaker) flow.passOverNearlySpent(nowMs);
      const upload = this.nextOf(flow, nowMs);
      if (upload === undefined || !this.turns.isFreeFor(timeoutOf(upload))) continue;
      // This moves the method behind the others.
      tenant.flows.delete(method);
      tenant.flows.set(method, flow);
      this.servedBytes = Math.max(this.servedBytes, tenant.servedBytes);
      this.turns.begin(upload, flow.congestion, tenant, nowMs);
      flow.start(upload, nowMs);
      return true;
    }
    return false;
  }

  /** Returns a flow's oldest call that can meet its deadline, and sheds those before it. */
  private nextOf(flow: UploadFlow, nowMs: number): UploadTicket | undefined {
    const shed = flow.shed(nowMs);
    // The queue must not prolong an overload that it may be causing itself.
    if (shed !== undefined && !this.turns.isOutnumbered) flow.congestion.shedder.onMiss(shed, nowMs);
    return flow.waiting[0];
  }
}

interface Tenant {
  servedBytes: number;
  /** By method. */
  readonly flows: Map<string, UploadFlow>;
}

const POLL_MS = 1;
const SWEEP_MS = 20;
