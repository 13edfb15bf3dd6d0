import { Backoff, isTransient, linkSignals, messageOf, pause, RpcError } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import type { Metadata, MetadataLease } from '../metadata/index.js';
import { type Attachment, grantCommand, type WorkerHost } from '../worker/index.js';
import type { Job } from './job.js';
import { planNext } from './plan.js';
import { type JobState, keysOf, type RunStatus, SCHEDULE_FORMAT, SCHEDULE_PERMISSIONS, stateOf } from './state.js';

/** The keys of a job at one revision. */
interface JobSnapshot {
  readonly state: JobState | undefined;
  readonly modRevision: number;
  readonly isClaimed: boolean;
  readonly revision: number;
}

/** How a run ended. */
interface RunResult {
  readonly run: RunStatus;
  readonly error: string | undefined;
}

/**
 * Runs a job on one worker. It sleeps until an occurrence is due, and competes for it with a compare-and-swap on the
 * job's state, so a job puts no load on the directors between runs.
 */
export class JobRunner implements Attachment {
  private readonly job: Job;
  private readonly host: WorkerHost;
  private readonly keys: ReturnType<typeof keysOf>;
  /** Ends the competition for occurrences. */
  private readonly stopping = new AbortController();
  /** Ends the current run. */
  private readonly aborting = new AbortController();
  private hasAnnounced = false;
  private loop: Promise<void> = Promise.resolve();

  constructor(job: Job, host: WorkerHost) {
    this.job = job;
    this.host = host;
    this.keys = keysOf(job.name);
  }

  start(): void {
    this.loop = this.runLoop();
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

  private async runLoop(): Promise<void> {
    const backoff = new Backoff(this.host, BACKOFF);
    const { signal } = this.stopping;
    while (!signal.aborted) {
      try {
        await this.step(await this.host.client());
        backoff.reset();
      } catch (thrown) {
        if (signal.aborted) return;
        if (backoff.failures % FAILURES_PER_WARNING === 0) this.warn(thrown);
        await backoff.wait(signal);
      }
    }
  }

  private async step(client: ClusterClient): Promise<void> {
    const { metadata } = client;
    const { clock, random } = this.host;
    const { timetable } = this.job;
    const snapshot = await this.read(metadata, this.stopping.signal);
    const { state } = snapshot;
    const nowMs = Math.floor(clock.wallMs());
    // A new timetable counts from now. Only a starting worker announces its own, so two versions do not overwrite each other endlessly.
    if (state === undefined || (!this.hasAnnounced && state.timetable !== timetable.text)) {
      if (await this.replace(metadata, snapshot, this.settled(state, nowMs))) this.hasAnnounced = true;
      return;
    }
    this.hasAnnounced = true;
    if (snapshot.isClaimed) {
      await this.claimEnded(metadata, snapshot.revision);
      await pause(clock, random.float() * STAGGER_MS, this.stopping.signal);
      return;
    }
    const plan = planNext(state, this.job, nowMs);
    if (plan.type === 'run') await this.claim(client, snapshot, plan);
    else if (plan.type === 'skip') await this.replace(metadata, snapshot, this.settled(state, plan.untilMs));
    else await this.sleepUntil(plan.untilMs + random.float() * STAGGER_MS);
  }

  private async claim(
    client: ClusterClient,
    snapshot: JobSnapshot,
    due: Pick<RunStatus, 'scheduledAtMs' | 'attempt'>,
  ): Promise<void> {
    const { metadata } = client;
    const { keys, host } = this;
    const { scheduledAtMs, attempt } = due;
    const lease = await metadata.lease(this.job.leaseMs);
    try {
      if (this.stopping.signal.aborted) return;
      const startedAtMs = Math.floor(host.clock.wallMs());
      const run: RunStatus = { scheduledAtMs, attempt, worker: host.id, startedAtMs, outcome: 'running' };
      const { succeeded, revision } = await metadata.txn({
        if: [{ key: keys.state, modRevision: snapshot.modRevision }],
        do: [
          { put: keys.state, value: { json: { ...this.settled(snapshot.state, scheduledAtMs), lastRun: run } } },
          { put: keys.claim, value: host.id, lease },
        ],
      });
      if (succeeded && lease.isHeld) await this.record(metadata, await this.execute(client, run, lease, revision));
    } finally {
      // A lease that cannot be revoked expires.
      await lease.revoke().catch(() => undefined);
    }
  }

  private async execute(
    client: ClusterClient,
    run: RunStatus,
    lease: MetadataLease,
    token: number,
  ): Promise<RunResult> {
    const { clock, logger } = this.host;
    const { name, handler, timeoutMs } = this.job;
    const timeout = new AbortController();
    const expire = (): void => timeout.abort(RpcError.of('DEADLINE', `the run took more than ${timeoutMs} ms`));
    const timer = Number.isFinite(timeoutMs) ? clock.setTimer(timeoutMs, expire, { unref: true }) : undefined;
    const { signal, unlink } = linkSignals(lease.lost, this.aborting.signal, timeout.signal);
    const ended = (outcome: RunStatus['outcome']): RunStatus => ({
      ...run,
      outcome,
      endedAtMs: Math.floor(clock.wallMs()),
    });
    try {
      signal.throwIfAborted();
      const scheduledAt = new Date(run.scheduledAtMs);
      await handler({ scheduledAt, attempt: run.attempt, signal, fencingToken: token, key: this.keys.claim, client });
      return { run: ended('succeeded'), error: undefined };
    } catch (err) {
      const outcome = lease.isHeld && !this.aborting.signal.aborted ? 'failed' : 'interrupted';
      logger.error({ err, job: name, outcome }, 'a scheduled job did not succeed');
      const error = messageOf(signal.aborted ? signal.reason : err).slice(0, ERROR_CHARS_MAX);
      return { run: ended(outcome), error };
    } finally {
      timer?.cancel();
      unlink();
    }
  }

  /** Retries until the worker shuts down, because a run without a recorded end counts as interrupted. */
  private async record(metadata: Metadata, { run, error }: RunResult): Promise<void> {
    const backoff = new Backoff(this.host, BACKOFF);
    for (;;) {
      try {
        const snapshot = await this.read(metadata);
        const { state } = snapshot;
        if (state?.lastRun?.scheduledAtMs !== run.scheduledAtMs || state.lastRun.attempt !== run.attempt) return;
        const lastError = error === undefined ? state.lastError : { scheduledAtMs: run.scheduledAtMs, message: error };
        if (await this.replace(metadata, snapshot, { ...state, lastRun: run, lastError })) return;
      } catch (thrown) {
        if (this.aborting.signal.aborted || !isTransient(RpcError.from(thrown), { DEADLINE: true })) throw thrown;
        await backoff.wait(this.aborting.signal);
      }
    }
  }

  private async read(metadata: Metadata, signal?: AbortSignal): Promise<JobSnapshot> {
    const { keys } = this;
    const { items, revision } = await metadata.range({ prefix: keys.prefix }, { consistency: 'linearizable', signal });
    const entry = items.find(({ key }) => key === keys.state);
    const isClaimed = items.some(({ key }) => key === keys.claim);
    return { state: entry && stateOf(entry, isClaimed), modRevision: entry?.modRevision ?? 0, isClaimed, revision };
  }

  private async replace(metadata: Metadata, { modRevision }: JobSnapshot, state: JobState): Promise<boolean> {
    const key = this.keys.state;
    return (await metadata.txn({ if: [{ key, modRevision }], do: [{ put: key, value: { json: state } }] })).succeeded;
  }

  private settled(state: JobState | undefined, untilMs: number): JobState {
    const { timetable } = this.job;
    const settledUntilMs = Math.max(untilMs, state?.settledUntilMs ?? 0);
    const nextAtMs = timetable.next(settledUntilMs);
    return { ...state, format: SCHEDULE_FORMAT, timetable: timetable.text, settledUntilMs, nextAtMs };
  }

  private async claimEnded(metadata: Metadata, revision: number): Promise<void> {
    const options = { fromRevision: revision + 1, signal: this.stopping.signal };
    for await (const _ of metadata.watch(this.keys.claim, options)) return;
  }

  /**
   * Checks the wall clock once a minute, because timers do not follow it when it is set or the machine is suspended.
   */
  private async sleepUntil(wallMs: number): Promise<void> {
    const { clock } = this.host;
    const { signal } = this.stopping;
    while (!signal.aborted && clock.wallMs() < wallMs) {
      await pause(clock, Math.min(Math.ceil(wallMs - clock.wallMs()), 60_000), signal);
    }
  }

  private warn(thrown: unknown): void {
    const isForbidden = thrown instanceof RpcError && thrown.reason === 'FORBIDDEN';
    const remedy = isForbidden ? `; run ${grantCommand(SCHEDULE_PERMISSIONS)}` : '';
    this.host.logger.warn({ job: this.job.name, error: messageOf(thrown) }, `a job cannot be scheduled${remedy}`);
  }
}

/** Workers wake at slightly different times, so that most of them find the claim and write nothing. */
const STAGGER_MS = 50;
const BACKOFF = { baseMs: 100, maxMs: 2_000 };
const FAILURES_PER_WARNING = 40;
const ERROR_CHARS_MAX = 1_000;
