import { Backoff, isTransient, linkSignals, messageOf, pause, RpcError } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { MetadataLease } from '../metadata/index.js';
import type { Metric } from '../observability/index.js';
import { RootContext } from '../rpc/index.js';
import { type Attachment, grantCommand, type WorkerHost } from '../worker/index.js';
import type { ScheduleDefinition } from './definition.js';
import { execute } from './execute.js';
import { Ownership } from './ownership.js';
import {
  isSameRun,
  planNext,
  planTakeover,
  type Skipped,
  skippedByInterruption,
  type Transition,
  withReturned,
  withTimetable,
} from './plan.js';
import { type ScheduleSnapshot, ScheduleStore } from './schedule-store.js';
import { type Attempt, PROBE_MS, type RunStatus, SCHEDULE_PERMISSIONS, type ScheduleState } from './state.js';

/** What one step of the runner works with. */
interface Step {
  readonly client: ClusterClient;
  readonly store: ScheduleStore;
  readonly snapshot: ScheduleSnapshot;
  /** The cluster in which the snapshot was read. */
  readonly clusterId: string | undefined;
}

/**
 * Runs a schedule on one worker. It watches the schedule's state until an occurrence is due, and competes for it with a
 * compare-and-swap. Only that claim excludes a second run; {@link Ownership} limits how many workers compete.
 */
export class ScheduleRunner implements Attachment {
  private readonly schedule: ScheduleDefinition;
  private readonly host: WorkerHost;
  private readonly ownership: Ownership;
  /** Ends the competition for occurrences. */
  private readonly stopping = new AbortController();
  /** Ends the current run. */
  private readonly aborting = new AbortController();
  private readonly rootContext = new RootContext();
  private readonly runs = { succeeded: 0, failed: 0, interrupted: 0 };
  private readonly skipped = { missed: 0, interrupted: 0 };
  private isStarting = true;
  private loop: Promise<void> = Promise.resolve();

  constructor(schedule: ScheduleDefinition, host: WorkerHost) {
    this.schedule = schedule;
    this.host = host;
    this.ownership = new Ownership(schedule, host.id);
  }

  start(): void {
    const { name, warning } = this.schedule;
    if (warning !== undefined) this.host.logger.warn({ job: name }, warning);
    this.loop = this.runLoop().finally(() => this.ownership.release());
  }

  metrics(): readonly Metric[] {
    const counter = (name: string, help: string, label: string, counts: Record<string, number>): Metric => {
      const samples = Object.entries(counts).map(([key, value]) => ({
        labels: { schedule: this.schedule.name, [label]: key },
        value,
      }));
      return { name, type: 'counter', help, samples };
    };
    return [
      counter('schedule_runs_total', 'Runs of schedules that have ended.', 'outcome', this.runs),
      counter(
        'schedule_skipped_total',
        'Occurrences that a schedule skipped, by the option that applied.',
        'reason',
        this.skipped,
      ),
    ];
  }

  /** Lets a run finish, and aborts it in time to record that. */
  async drain(timeoutMs: number): Promise<void> {
    this.stopping.abort();
    const timer = this.host.clock.setTimer(timeoutMs - Math.min(timeoutMs / 4, 2_000), () => this.close());
    await this.loop;
    timer.cancel();
  }

  close(): void {
    this.stopping.abort();
    this.aborting.abort(RpcError.of('DRAINING', `worker ${this.host.id} shut down`));
  }

  private get isUnready(): boolean {
    return this.host.unready() !== undefined;
  }

  private async runLoop(): Promise<void> {
    const backoff = new Backoff(this.host, BACKOFF);
    const { signal } = this.stopping;
    while (!signal.aborted) {
      try {
        await this.step(await this.host.client());
        backoff.reset();
      } catch (thrown) {
        if (signal.aborted) return;
        const error = RpcError.from(thrown);
        // The next step reads the state again, which is all that a lost watch requires.
        const isWatchLost = error.reason === 'KV_COMPACTED';
        if (!isWatchLost && !isTransient(error, { DEADLINE: true })) this.ownership.release();
        if (!isWatchLost && backoff.failures % FAILURES_PER_WARNING === 0) this.warn(thrown);
        await backoff.wait(signal);
      }
    }
  }

  private async step(client: ClusterClient): Promise<void> {
    const { schedule, host } = this;
    const store = new ScheduleStore(client.metadata, schedule.name);
    const snapshot = await store.read(this.stopping.signal);
    const { clusterId } = client;
    const step = { client, store, snapshot, clusterId };
    const { state } = snapshot;
    const nowMs = Math.floor(host.clock.wallMs());
    const isCurrent = state?.timetable === schedule.timetable.text;
    // A restored timetable is older than the code of the workers that are running.
    if (clusterId !== undefined && (state?.clusterId ?? clusterId) !== clusterId) this.isStarting = true;
    // A worker that starts with the timetable that was last replaced may be an old one that restarts during a deploy.
    const isNewer = state?.replaced === schedule.timetable.text ? state.isFallback === true : this.isStarting;
    if (state === undefined || (!isCurrent && isNewer)) {
      return await this.announce(step, nowMs);
    }
    this.isStarting = false;
    if (isCurrent && clusterId !== undefined && state.clusterId !== clusterId) {
      await this.commit(step, planTakeover(state, schedule, clusterId, nowMs));
      return;
    }
    const isFrequent = (schedule.timetable.next(nowMs) ?? Number.POSITIVE_INFINITY) - nowMs <= FREQUENT_MS;
    if (!isFrequent || !isCurrent || this.isUnready) this.ownership.release();
    else if (!(await this.ownership.acquire(client.metadata, snapshot, this.stopping.signal)))
      return await this.stagger();
    if (snapshot.isClaimed) return await this.wait(step, 'claim', Number.POSITIVE_INFINITY);
    if (!isCurrent) return await this.standBy(step, state, nowMs);
    if (state.probedAtMs !== undefined) {
      await store.replace(snapshot, { ...state, probedAtMs: undefined });
      return;
    }
    const plan = planNext(state, schedule, nowMs);
    if (typeof plan === 'number') await this.wait(step, 'state', plan);
    else if (this.isUnready) await this.wait(step, 'state', nowMs + UNREADY_RECHECK_MS);
    else if (plan.run === undefined) await this.commit(step, plan);
    else await this.claim(step, state, plan, plan.run);
  }

  private async wait({ store, snapshot }: Step, key: 'state' | 'claim', untilMs: number): Promise<void> {
    await store.changed(key, snapshot.revision, untilMs, this.stopping.signal);
    await this.stagger();
  }

  private async stagger(): Promise<void> {
    await pause(this.host.clock, this.host.random.int(STAGGER_MS), this.stopping.signal);
  }

  private async announce({ store, snapshot }: Step, fromMs: number, isFallback?: true): Promise<void> {
    const { name, timetable } = this.schedule;
    const { state } = snapshot;
    if ((await store.replace(snapshot, { ...withTimetable(state, timetable, fromMs), isFallback })) === undefined)
      return;
    this.isStarting = false;
    if (state === undefined) return;
    this.host.logger.info({ job: name, from: state.timetable, to: timetable.text }, 'a schedule has a new timetable');
  }

  /**
   * Only workers with the stored timetable run a schedule. The others probe whether one of those is left, and otherwise
   * store their own: a deploy that is rolled back need not start any worker.
   */
  private async standBy(step: Step, state: ScheduleState, nowMs: number): Promise<void> {
    const { store, snapshot } = step;
    if (await store.changed('state', snapshot.revision, nowMs + PROBE_MS, this.stopping.signal)) return;
    if (state.probedAtMs === undefined) await store.replace(snapshot, { ...state, probedAtMs: nowMs });
    else await this.announce(step, Math.max(state.probedAtMs, nowMs - 2 * PROBE_MS), true);
  }

  /** Reports the skipped occurrences unless the transition certainly failed, so that none goes unreported. */
  private async commit(
    { store, snapshot }: Step,
    plan: Transition,
    lease?: MetadataLease,
  ): Promise<number | undefined> {
    try {
      const revision = await store.replace(snapshot, plan.state, lease && { value: this.host.id, lease });
      if (revision !== undefined) this.report(plan.skipped);
      return revision;
    } catch (thrown) {
      if (RpcError.from(thrown).maybeExecuted) this.report(plan.skipped);
      throw thrown;
    }
  }

  private async claim(step: Step, before: ScheduleState, plan: Transition, due: Attempt): Promise<void> {
    const { host, schedule } = this;
    const lease = await step.client.metadata.lease(schedule.leaseMs);
    const run: RunStatus = {
      ...due,
      worker: host.id,
      startedAtMs: Math.floor(host.clock.wallMs()),
      outcome: 'running',
    };
    // If the claim is not stored yet, it may still be on its way. Rewriting the state makes it fail.
    const giveBack = (): Promise<unknown> =>
      this.persist(step, (state) => withReturned(state, before, run, schedule) ?? state);
    try {
      // A restored state can match the snapshot, although another worker has claimed the occurrence since.
      if (this.stopping.signal.aborted || step.client.clusterId !== step.clusterId) return;
      const claimed = { ...plan, state: { ...plan.state, lastRun: run } };
      const token = await this.commit(step, claimed, lease).catch(async (thrown: unknown) => {
        if (RpcError.from(thrown).maybeExecuted) await giveBack();
        throw thrown;
      });
      if (token === undefined) return;
      lease.holdKey(step.store.keys.claim, token);
      if (lease.isHeld && !this.stopping.signal.aborted && !this.isUnready) await this.run(step, run, lease, token);
      else await giveBack();
    } finally {
      // A lease that cannot be revoked expires.
      await lease.revoke().catch(() => undefined);
    }
  }

  private async run(step: Step, run: RunStatus, lease: MetadataLease, fencingToken: number): Promise<void> {
    const { host, schedule } = this;
    const { client, store } = step;
    const { scheduledAtMs, attempt } = run;
    const { signal, unlink } = linkSignals(lease.lost, this.aborting.signal);
    // A handler may ignore its signal, and this worker does not compete until it returns.
    signal.addEventListener('abort', () => this.ownership.release());
    const context = {
      scheduledAt: new Date(scheduledAtMs),
      attempt,
      signal,
      fencingToken,
      key: store.keys.claim,
      client,
    };
    const { outcome, error } = await this.rootContext.run(() =>
      execute(schedule, host, context, () => signal.aborted || !lease.isHeld),
    );
    unlink();
    this.runs[outcome] += 1;
    const lastRun = { ...run, outcome, endedAtMs: Math.floor(host.clock.wallMs()) };
    // Another worker that has found the claim gone has reported the occurrence already.
    let isReported = false;
    await this.persist(step, (state) => {
      isReported = isSameRun(state.lastLost, run);
      if (!isSameRun(state.lastRun, run)) return undefined;
      return {
        ...state,
        lastRun,
        lastError: error === undefined ? state.lastError : { scheduledAtMs, message: error },
      };
    });
    if (outcome === 'interrupted' && !isReported) this.report(skippedByInterruption(run, schedule));
  }

  /** Retries until the worker shuts down, because a claim that ends without this change counts as interrupted. */
  private async persist({ store }: Step, change: (state: ScheduleState) => ScheduleState | undefined): Promise<void> {
    const backoff = new Backoff(this.host, BACKOFF);
    for (;;) {
      try {
        await store.update(({ state }) => state && change(state));
        return;
      } catch (thrown) {
        if (this.aborting.signal.aborted || !isTransient(RpcError.from(thrown), { DEADLINE: true })) throw thrown;
        await backoff.wait(this.aborting.signal);
      }
    }
  }

  private report(skipped: Skipped | undefined): void {
    if (skipped === undefined) return;
    const { reason, count, firstMs } = skipped;
    this.skipped[reason] += count;
    const fields = {
      job: this.schedule.name,
      reason,
      policy: this.schedule[reason],
      count,
      first: new Date(firstMs).toISOString(),
    };
    this.host.logger.warn(fields, 'a schedule skipped occurrences');
  }

  private warn(thrown: unknown): void {
    const isForbidden = thrown instanceof RpcError && thrown.reason === 'FORBIDDEN';
    const remedy = isForbidden ? `; run ${grantCommand(SCHEDULE_PERMISSIONS)}` : '';
    this.host.logger.warn({ job: this.schedule.name, error: messageOf(thrown) }, `a schedule cannot run${remedy}`);
  }
}

/** Workers wake at slightly different times, so that most of them find the claim and write nothing. */
const STAGGER_MS = 50;
/** For rarer occurrences, the leases of owners would cost more than the competition of all workers. */
const FREQUENT_MS = 60_000;
/** How often an unready worker reconsiders an occurrence that no other worker has claimed. */
const UNREADY_RECHECK_MS = 1_000;
const BACKOFF = { baseMs: 100, maxMs: 2_000 };
const FAILURES_PER_WARNING = 40;
