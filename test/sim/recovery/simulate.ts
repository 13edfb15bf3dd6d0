import { usePlainSignals } from '../whole/plain-signals.js';
import { awaitHealth, type Recovery } from './health.js';
import { type IdleUse, MeteredCluster } from './metered-cluster.js';
import { describeDials, printTimeline } from './report.js';
import type { Scenario } from './scenario.js';
import { TRIGGERS } from './triggers.js';

export interface RecoveryResult extends Recovery {
  /** The handshakes since the trigger began. */
  readonly handshakes: string;
}

export interface RecoveryOptions {
  /** How long to wait for the recovery. Default: as long as the invariant allows. */
  readonly watchMs?: number;
  readonly timeline?: ((line: string) => void) | undefined;
  /** Receives what the nodes log. */
  readonly log?: ((line: string) => void) | undefined;
}

/**
 * Starts a cluster, limits its CPU time, applies the trigger, and measures the recovery.
 *
 * @throws Error if a node fails, or if the cluster is not healthy before the trigger
 */
export async function simulateRecovery(scenario: Scenario, options: RecoveryOptions = {}): Promise<RecoveryResult> {
  const { watchMs = RECOVERY_MS_MAX, timeline, log } = options;
  const restoreSignals = usePlainSignals();
  try {
    const cluster = new MeteredCluster(scenario, log);
    if (timeline !== undefined) printTimeline(cluster, timeline);
    await prepare(cluster);
    const earlierDials = cluster.dials.length;
    timeline?.(`${cluster.clock.nowMs()} ms: the trigger begins`);
    await TRIGGERS[scenario.trigger](cluster);
    timeline?.(`${cluster.clock.nowMs()} ms: the trigger has gone`);
    const recovery = await awaitHealth(cluster, STABLE_MS, watchMs);
    return { ...recovery, handshakes: describeDials(cluster.dials.slice(earlierDials)) };
  } finally {
    restoreSignals();
  }
}

/** The invariant. @throws Error if it is violated */
export function checkRecovery({ afterMs, symptom }: Recovery): void {
  if (afterMs <= RECOVERY_MS_MAX) return;
  throw new Error(`the cluster is not healthy again within ${RECOVERY_MS_MAX / 1_000} s: ${symptom}`);
}

async function prepare(cluster: MeteredCluster): Promise<void> {
  if (cluster.scenario.trigger === 'start') {
    await startWithoutWorkers(cluster);
    // Its workers have not run yet, so an identical cluster shows what they need.
    cluster.limit(await startAndMeasure(new MeteredCluster(cluster.scenario)));
    return;
  }
  cluster.limit(await startAndMeasure(cluster));
  const { symptom } = await awaitHealth(cluster, IDLE_MS, 0);
  if (symptom !== undefined) throw new Error(`the cluster is not healthy before the trigger: ${symptom}`);
}

async function startWithoutWorkers(cluster: MeteredCluster): Promise<void> {
  cluster.start(cluster.directors);
  await cluster.run(BOOTSTRAP_MS);
  cluster.start([cluster.client]);
  await cluster.run(BOOTSTRAP_MS);
}

/** Starts the nodes one after another without a quota, and measures what they use when they have settled. */
async function startAndMeasure(cluster: MeteredCluster): Promise<IdleUse> {
  await startWithoutWorkers(cluster);
  for (const worker of cluster.workers) {
    cluster.start([worker]);
    await cluster.run(cluster.random.int(START_GAP_MS_MAX));
  }
  await cluster.run(SETTLE_MS);
  const directors = cluster.directors.map((host) => host.startMeter());
  const workers = cluster.workers.map((host) => host.startMeter());
  await cluster.run(IDLE_MS);
  return { directors: directors.map((read) => read()), workers: workers.map((read) => read()) };
}

const RECOVERY_MS_MAX = 20_000;
/** A relapse within this time belongs to the same outage. */
const STABLE_MS = 10_000;
const BOOTSTRAP_MS = 3_000;
const START_GAP_MS_MAX = 200;
/** The connections of a worker's start close after 10 s. */
const SETTLE_MS = 12_000;
const IDLE_MS = 5_000;
