import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import type { Figure } from '../../harness/row.js';
import { maxOf, meanOf } from '../fleet/totals.js';
import { type ActivityRates, measureActivity } from './activity.js';
import { type ClusterActivity, DefaultCluster } from './default-cluster.js';
import { untilHealthy } from './until-healthy.js';

/** The consecutive periods of the scenario. */
export interface IdlePeriods {
  readonly firstMinuteMs: number;
  readonly warmupMs: number;
  /** The length of the warm measurement, and of the one with the added workers. */
  readonly measureMs: number;
  /** The wait after workers were added, in which the connections of their start close. */
  readonly settleMs: number;
}

export interface IdleSetup extends IdlePeriods {
  /** The URL of the package. */
  readonly entry: string;
  readonly addedWorkers: number;
}

/**
 * Measures the nodes of a small idle cluster when they are new, when they are warm, and with more workers. CPU time and wake-ups,
 * which are voluntary context switches, include all threads of a process. `perAddedWorker` is the increase of a director's CPU
 * time, divided by the number of added workers.
 */
export async function measureIdleCluster(setup: IdleSetup, show: (step: string) => void): Promise<Figure[]> {
  const cluster = await DefaultCluster.prepare(setup.entry);
  const requireHealth = async (): Promise<void> => {
    if ((await untilHealthy(cluster, 0, show)) === undefined) throw new Error('the idle cluster is not healthy');
  };
  const idle = (step: string, durationMs: number): Promise<ClusterActivity> => {
    show(`${step} (${durationMs / 1_000} s)`);
    return cluster.measureIdle(durationMs);
  };
  try {
    cluster.start(FIRST_WORKERS);
    await requireHealth();
    const firstMinute = await idle('first minute', setup.firstMinuteMs);
    await idle('warming up', setup.warmupMs);
    const warm = await idle('warm', setup.measureMs);
    for (let added = 0; added < setup.addedWorkers; added += 1) {
      show(`adding worker ${added + 1} of ${setup.addedWorkers}`);
      cluster.addWorkers(1);
      await requireHealth();
    }
    await idle('settling', setup.settleMs);
    const grown = await idle('with the added workers', setup.measureMs);
    await requireHealth();
    const perAddedWorker = (combine: typeof meanOf): number =>
      (combine(grown.directors, cpuOf) - combine(warm.directors, cpuOf)) / setup.addedWorkers;
    return [
      ...clusterFigures('firstMinute', firstMinute),
      ...clusterFigures('warm', warm),
      { metric: 'addedWorkers', value: setup.addedWorkers, unit: '' },
      { metric: 'cpuPerDirector.perAddedWorker', value: perAddedWorker(meanOf), unit: '%' },
      { metric: 'cpuOfBusiestDirector.perAddedWorker', value: perAddedWorker(maxOf), unit: '%' },
      { metric: 'lostLeases', value: (await cluster.counts()).lostLeases, unit: '' },
    ];
  } finally {
    await cluster.stop();
  }
}

/** Measures a plain Node.js server in the same periods. Its figures have the names of a worker's. */
export async function measureIdlePeer(periods: IdlePeriods): Promise<Figure[]> {
  const child = new Child('http2', './plain-process.js', import.meta.url);
  try {
    await child.request('start', await new BenchCertificates().issue('worker', 'peer'));
    const firstMinute = await measureActivity(child, sleep(periods.firstMinuteMs));
    await sleep(periods.warmupMs);
    const warm = await measureActivity(child, sleep(periods.measureMs));
    return [...roleFigures('Worker', 'firstMinute', [firstMinute]), ...roleFigures('Worker', 'warm', [warm])];
  } finally {
    await child.stop();
  }
}

function clusterFigures(period: string, { directors, workers }: ClusterActivity): Figure[] {
  return [
    { metric: `cpuOfBusiestDirector.${period}`, value: maxOf(directors, cpuOf), unit: '%' },
    ...roleFigures('Director', period, directors),
    ...roleFigures('Worker', period, workers),
  ];
}

function roleFigures(role: 'Director' | 'Worker', period: string, nodes: readonly ActivityRates[]): Figure[] {
  return [
    { metric: `cpuPer${role}.${period}`, value: meanOf(nodes, cpuOf), unit: '%' },
    { metric: `wakeUpsPer${role}.${period}`, value: meanOf(nodes, (node) => node.wakeUpsPerSecond), unit: '1/s' },
  ];
}

function cpuOf({ cpuPercent }: ActivityRates): number {
  return cpuPercent;
}

const FIRST_WORKERS = 3;
