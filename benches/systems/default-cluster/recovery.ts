import { setTimeout as sleep } from 'node:timers/promises';
import { machineMs } from '../../harness/child.js';
import type { Figure } from '../../harness/row.js';
import { maxOf, meanOf } from '../fleet/totals.js';
import { DefaultCluster } from './default-cluster.js';
import type { NodeCounts } from './messages.js';
import { StatusLine } from './status-line.js';
import { untilHealthy } from './until-healthy.js';

export interface RecoverySetup {
  /** The URL of the package. */
  readonly entry: string;
  readonly workers: number;
  /** How long the cluster must stay healthy to end a phase. */
  readonly stableMs: number;
  readonly idleMs: number;
}

/**
 * Starts all processes of a cluster concurrently, leaves it idle, kills its leader and restarts all directors. The
 * scenario ends early, with `collapsed` as 1, if the cluster does not become healthy within 300 s in a phase.
 *
 * Healthy means that all nodes are ready and registered, and that the client's calls and writes succeed within 2 s. On
 * a small machine, the idle cluster alone takes much of the CPU time, so the result varies with the machine's speed.
 * The cluster can also be unhealthy between the phases, because workers that have started together run their full
 * garbage collections together.
 *
 * `healthyMs` is the time from a phase's trigger to the beginning of its period of uninterrupted health, with a resolution of
 * 1 s. For the start, it includes `loadedMs`, the time until all workers have loaded the package. A phase's counts include its
 * wait for extended leases to shrink, and a node only once its start has succeeded. A failed start is retried after 1 s. Failed
 * handshakes are counted at both ends, and a lost lease when the worker registers again.
 */
export async function measureRecovery(setup: RecoverySetup, show: (step: string) => void): Promise<Figure[]> {
  const cluster = await DefaultCluster.prepare(setup.entry);
  try {
    return await new Recovery(cluster, setup, show).run();
  } finally {
    await cluster.stop();
  }
}

/** The methods for phases resolve to whether the cluster has become healthy. */
class Recovery {
  private readonly cluster: DefaultCluster;
  private readonly setup: RecoverySetup;
  private readonly show: (step: string) => void;
  private readonly figures: Figure[] = [];
  private counts: NodeCounts = { handshakes: 0, failedHandshakes: 0, lostLeases: 0 };
  private readonly failures = { calls: 0, writes: 0 };

  constructor(cluster: DefaultCluster, setup: RecoverySetup, show: (step: string) => void) {
    this.cluster = cluster;
    this.setup = setup;
    this.show = show;
  }

  async run(): Promise<Figure[]> {
    const { cluster, setup } = this;
    const startMs = machineMs();
    const hasRecovered =
      (await this.triggeredPhase('start', () => cluster.start(setup.workers))) &&
      (await this.idlePhase()) &&
      (await this.settle('failover')) &&
      (await this.triggeredPhase('failover', () => cluster.killLeader())) &&
      (await this.settle('restart')) &&
      (await this.triggeredPhase('restart', () => cluster.restartDirectors()));
    const failedStarts = cluster.workers.filter(({ hasFailedToStart }) => hasFailedToStart).length;
    const loadedMs = maxOf(cluster.workers, ({ loadedAtMs }) => loadedAtMs ?? Number.POSITIVE_INFINITY) - startMs;
    return [
      { metric: 'workers', value: setup.workers, unit: '' },
      { metric: 'collapsed', value: Number(!hasRecovered), unit: '' },
      { metric: 'failedStarts', value: failedStarts, unit: '' },
      ...(Number.isFinite(loadedMs) ? [{ metric: 'loadedMs', value: loadedMs, unit: 'ms' }] : []),
      ...this.figures,
    ];
  }

  private async triggeredPhase(phase: string, trigger: () => unknown): Promise<boolean> {
    const show = (step: string): void => this.show(`${phase}: ${step}`);
    this.show(phase);
    const triggerAtMs = machineMs();
    await trigger();
    const healthyAtMs = await untilHealthy(this.cluster, this.setup.stableMs, show);
    if (healthyAtMs !== undefined) {
      const healthyMs = healthyAtMs - triggerAtMs;
      show(`healthy after ${(healthyMs / 1_000).toFixed(1)} s`);
      this.figures.push({ metric: `healthyMs.${phase}`, value: healthyMs, unit: 'ms' });
    }
    await this.addCounts(phase);
    return healthyAtMs !== undefined;
  }

  /** Workers that were starved have longer leases for a while, which would make the next phase easier. */
  private async settle(phase: string): Promise<boolean> {
    const extended = (): number => this.cluster.state().client?.extendedLeases ?? 0;
    const show = (step: string): void => this.show(`before ${phase}: ${step}`);
    const endMs = machineMs() + SETTLE_MS_MAX;
    const status = new StatusLine(this.cluster);
    await status.next();
    while (extended() > 0 && machineMs() < endMs) {
      await sleep(SETTLE_CHECK_MS);
      show(await status.next());
    }
    const isHealthy = (await untilHealthy(this.cluster, 0, show)) !== undefined;
    this.figures.push({ metric: `extendedLeasesBefore.${phase}`, value: extended(), unit: '' });
    return isHealthy;
  }

  private async idlePhase(): Promise<boolean> {
    if (!(await this.settle('idle'))) return false;
    this.show(`idle for ${this.setup.idleMs / 1_000} s`);
    const { directors, workers } = await this.cluster.measureIdle(this.setup.idleMs);
    this.figures.push(
      { metric: 'cpuPerDirector.idle', value: meanOf(directors, ({ cpuPercent }) => cpuPercent), unit: '%' },
      { metric: 'cpuOfBusiestDirector.idle', value: maxOf(directors, ({ cpuPercent }) => cpuPercent), unit: '%' },
      { metric: 'cpuPerWorker.idle', value: meanOf(workers, ({ cpuPercent }) => cpuPercent), unit: '%' },
    );
    await this.addCounts('idle');
    return true;
  }

  private async addCounts(phase: string): Promise<void> {
    const before = this.counts;
    this.counts = await this.cluster.counts();
    for (const name of ['handshakes', 'failedHandshakes', 'lostLeases'] as const) {
      this.figures.push({ metric: `${name}.${phase}`, value: this.counts[name] - before[name], unit: '' });
    }
    this.addFailures(`failedCalls.${phase}`, 'calls');
    this.addFailures(`failedWrites.${phase}`, 'writes');
  }

  private addFailures(metric: string, kind: 'calls' | 'writes'): void {
    const { client } = this.cluster.state();
    if (client === undefined) return;
    this.figures.push({ metric, value: client[kind].failures - this.failures[kind], unit: '' });
    this.failures[kind] = client[kind].failures;
  }
}

/** The longest lease returns to the usual one within about 90 s. */
const SETTLE_MS_MAX = 120_000;
const SETTLE_CHECK_MS = 5_000;
