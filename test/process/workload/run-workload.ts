import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../src/base/index.js';
import type { ClusterCallOptions, ClusterClient, ClusterClientOptions, Options } from '../../../src/index.js';
import { expectExit } from '../cli/exit.js';
import { type CallDriver, START_IN_STATE } from './call-states.js';
import { WorkloadCluster } from './cluster.js';
import { type CallPlan, type CallState, pauses, type Round } from './plan.js';
import { PlannedCall } from './planned-call.js';
import { describeBuffers, describeCalls } from './report.js';
import { liveFeed } from './rounds.js';

/**
 * Plays the rounds of a scenario on a new cluster. With `VERBOSE=1`, it prints each step.
 *
 * @throws Error with a report, if a call fails, stalls or carries wrong data, a worker is ejected, or a connection is closed for load
 */
export async function runWorkload(scenario: Scenario): Promise<void> {
  const cluster = new WorkloadCluster(scenario.options ?? {});
  try {
    const workload = new Workload(cluster, await cluster.start(scenario.clientOptions), scenario);
    for (const round of scenario.rounds(new Prng(SEED))) await workload.play(round);
  } finally {
    await cluster.close();
  }
}

export interface Scenario {
  /** The rounds are played one after another. For a long run, use a generator. */
  rounds(random: Prng): Iterable<Round>;
  /** For all nodes. */
  readonly options?: Options;
  /** For the client alone, such as interceptors. */
  readonly clientOptions?: Partial<ClusterClientOptions>;
  readonly callOptions?: (plan: CallPlan) => ClusterCallOptions;
}

/** Fixes the calls, but not their timing. */
export const SEED = process.env.SEED ?? 'workload';

/** Plays rounds on a running cluster. */
export class Workload {
  private readonly cluster: WorkloadCluster;
  private readonly client: ClusterClient;
  private readonly scenario: Pick<Scenario, 'callOptions'>;
  private readonly startMs = performance.now();
  private rounds = 0;
  /** The calls that the current round has started. */
  private calls: PlannedCall[] = [];

  constructor(cluster: WorkloadCluster, client: ClusterClient, scenario: Pick<Scenario, 'callOptions'>) {
    this.cluster = cluster;
    this.client = client;
    this.scenario = scenario;
  }

  async play(round: Round): Promise<void> {
    if (round.state === undefined) await this.playWithPauses(round);
    else await this.playInState(round.state, round.calls);
  }

  /** Readers stay paused until all other calls have ended, so a call that depends on them stalls on any machine. */
  private async playWithPauses({ calls, drains = false }: Round): Promise<void> {
    this.beginRound();
    const feed = this.start(liveFeed('feed'));
    await this.expectMessages(feed);

    const hasPause = (plan: CallPlan) => pauses(plan.request) || pauses(plan.reply);
    const paused = calls.filter(hasPause).map((plan) => this.start(plan));
    await this.waitFor('readers to reach their pause', paused, (call) => call.isPaused);
    await this.fillBuffers(paused);
    await this.expectMessages(feed);

    const draining = drains ? this.cluster.workers.at(-1) : undefined;
    if (drains) await this.cluster.addWorker();
    const reading = calls.filter((plan) => !hasPause(plan)).map((plan) => this.start(plan));
    draining?.child.kill('SIGTERM');
    await this.waitFor('the calls whose readers read', reading);
    await this.expectMessages(feed);

    // The first cancellations must arrive while the buffers of all other streams are still full.
    const cancelled = paused.filter(({ plan }) => plan.cancel === 'while paused');
    for (const group of [[feed], cancelled.slice(0, 1), cancelled.slice(1)]) {
      for (const call of group) call.cancel();
      await this.waitFor('cancellations', group);
    }

    const remaining = paused.filter((call) => !call.isCancelled);
    await this.resume(
      'resumed handlers',
      remaining.filter(({ plan }) => !pauses(plan.reply)),
    );
    // The worker may exit now or wait for the callers. They must receive all replies in either case.
    if (draining !== undefined) await Promise.race([draining.ended, sleep(1_000)]);
    await this.resume(
      'resumed callers',
      remaining.filter(({ plan }) => pauses(plan.reply)),
    );
    if (draining !== undefined) await expectExit(draining.child, draining.ended, () => draining.stderr);
    await this.waitFor('the end of the round', this.calls);
    this.trace(`${this.calls.filter((call) => call.rejections.length > 0).length} calls were retried after OVERLOADED`);
  }

  /** A late packet or a keep-alive makes a ping needless, so a round that succeeds without reaching its state is played again. */
  private async playInState(state: CallState, plans: readonly CallPlan[]): Promise<void> {
    const driver: CallDriver = {
      connect: this.cluster.addClient.bind(this.cluster),
      prepare: this.prepare.bind(this),
      run: this.run.bind(this),
      waitFor: this.waitFor.bind(this),
    };
    for (let attempt = 1; ; attempt += 1) {
      this.beginRound();
      const reached = await START_IN_STATE[state](await this.prepare(plans), driver);
      const summary = `${reached} of ${plans.length} calls were ${state}`;
      this.trace(summary);
      await this.waitFor(`the ${state} calls`, this.calls);
      if (reached === plans.length) return;
      if (attempt === STATE_ATTEMPTS_MAX) this.fail(summary, []);
    }
  }

  private beginRound(): void {
    this.rounds += 1;
    this.calls = [];
    this.cluster.handlers.clear();
  }

  private start(plan: CallPlan): PlannedCall {
    const call = this.add(plan);
    this.run([call], this.client);
    return call;
  }

  private async prepare(plans: readonly CallPlan[]): Promise<PlannedCall[]> {
    const calls = plans.map((plan) => this.add(plan));
    await Promise.all(calls.map((call) => call.prepare()));
    return calls;
  }

  private run(calls: readonly PlannedCall[], client: ClusterClient): void {
    for (const call of calls) void call.run(client, this.scenario.callOptions?.(call.plan));
  }

  private add(plan: CallPlan): PlannedCall {
    const call = new PlannedCall({ ...plan, id: `${this.rounds}/${plan.id}` }, this.cluster);
    this.calls.push(call);
    return call;
  }

  private async resume(what: string, calls: readonly PlannedCall[]): Promise<void> {
    for (const call of calls) call.resume();
    await this.waitFor(what, calls);
  }

  private async expectMessages(feed: PlannedCall): Promise<void> {
    const count = Math.max(feed.handler?.sent ?? 0, feed.caller.received) + 3;
    await this.waitFor('new messages of the live feed', [feed], ({ caller }) => caller.received >= count);
  }

  /** Waits until backpressure has stopped the producers. Returning too early on a busy machine only makes the round easier. */
  private async fillBuffers(paused: readonly PlannedCall[]): Promise<void> {
    if (paused.length === 0) return;
    const sent = () => paused.reduce((sum, { caller, handler }) => sum + caller.sent + (handler?.sent ?? 0), 0);
    for (let before = -1; sent() > before; await sleep(250)) before = sent();
    this.trace(describeBuffers(paused));
  }

  /**
   * Waits for as long as any of these calls reads a new message or is done. They may wait for each other, but they are finite,
   * so eventually only stuck calls remain. Counting polls instead of time allows for a process that is paused.
   */
  private async waitFor(
    what: string,
    calls: readonly PlannedCall[],
    isDone = (call: PlannedCall) => call.hasEnded,
  ): Promise<void> {
    let best = 0;
    for (let idlePolls = 0; ; idlePolls += 1) {
      const failed = this.calls.filter((call) => call.fault !== undefined);
      if (failed.length + this.cluster.faults.length > 0) this.fail(`a failure while waiting for ${what}`, failed);
      const pending = calls.filter((call) => !isDone(call));
      if (pending.length === 0) break;
      const received = calls.reduce((sum, { caller, handler }) => sum + caller.received + (handler?.received ?? 0), 0);
      const progress = received + calls.length - pending.length;
      if (progress > best) idlePolls = 0;
      best = Math.max(best, progress);
      if (idlePolls * POLL_MS >= STALL_MS)
        this.fail(`no progress for ${STALL_MS} ms while waiting for ${what}`, pending);
      await sleep(POLL_MS);
    }
    if (calls.length > 0) this.trace(`waited for ${what} (${calls.length})`);
  }

  private fail(problem: string, culprits: readonly PlannedCall[]): never {
    const paused = this.calls.filter((call) => call.isPaused);
    const lines = [
      `round ${this.rounds} with SEED=${SEED}: ${problem}`,
      ...this.cluster.faults,
      ...describeCalls(culprits),
      `${this.calls.filter((call) => call.hasEnded).length} of ${this.calls.length} started calls have ended`,
      ...(paused.length > 0 ? [describeBuffers(paused)] : []),
      ...this.cluster.logs(),
    ];
    for (const call of this.calls) call.cancel();
    throw new Error(lines.join('\n  '));
  }

  private trace(text: string): void {
    if (process.env.VERBOSE !== '1') return;
    console.log(`${((performance.now() - this.startMs) / 1_000).toFixed(1)} s, round ${this.rounds}: ${text}`);
  }
}

const STATE_ATTEMPTS_MAX = 3;
const POLL_MS = 25;
const STALL_MS = Number(process.env.STALL_MS ?? 30_000);
