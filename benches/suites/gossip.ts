import { suspicionMinMs } from '../../src/gossip/index.js';
import { rollingDeploy } from '../../test/sim/gossip/rolling-deploy.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import type { Figure, Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { memberListCosts } from '../systems/gossip/member-list.js';
import {
  type CrashTimes,
  clusterOf,
  costIn,
  crashes,
  crashesIn,
  type FalseVerdicts,
  joinsIn,
  LAN,
  lossyIn,
  type RunSetup,
  stalling,
  WITHOUT_LIFEGUARD,
} from '../systems/gossip/simulated-runs.js';

const LOSSES = [0, 10, 25] as const;
const FALSE_POSITIVES = 'falsePositivesPerNodeHour';
const FALSE_SUSPICIONS = 'falseSuspicionsPerNodeHour';
/** With `--seconds` of at least this, large clusters are measured with packet loss too. */
const LONG_SECONDS = 30;
/** A cluster of this size or more takes about 15 seconds to set up, and 2 GB of memory. */
const LARGE_NODES = 5_000;
const REPLACED_PER_S = 25;

/**
 * Measures the membership protocol with the profile `lan` on a simulated clock. Times are means over many crashes and
 * joins. False positives are healthy members that are declared dead, per node and hour; false suspicions are those that
 * are suspected.
 *
 * The system `swim-formula` has the values that the SWIM paper predicts: `e / (e - 1)` probe intervals until the first
 * detection (section 3.3), followed by the suspicion timeout and `2 log2(N)` gossip rounds. The probe of a healthy
 * member fails with probability `(1 - q^2) (1 - q^4)^k`, where q is the fraction of datagrams that arrive.
 *
 * The case `members=5000` measures a single node with that many members. The `deploy` cases replace workers in a whole
 * cluster.
 */
export const gossipSuite: Suite = {
  cases: ['n=10', 'n=100', 'n=1000', 'n=10000', 'members=5000', 'deploy=1000', 'deploy=5000'],
  systems: ['flotilla', 'flotilla-without-lifeguard', 'swim-formula'],
  plotted: [
    'detectFirstMs',
    'detectAllMs',
    'joinAllMs',
    'bytesPerNodeS',
    `${FALSE_SUSPICIONS}.loss10`,
    `${FALSE_SUSPICIONS}.stalls`,
  ],
  goals: [10, 100, 1_000, 10_000].flatMap(goalsOf),
  describe: ({ seconds }) =>
    'profile lan, simulated clock, 0.2 to 1 ms one way; bytes without IP and UDP headers; CPU time includes encryption and the simulator; ' +
    (seconds >= LONG_SECONDS
      ? 'all loss rates at all sizes'
      : `--seconds ${LONG_SECONDS} adds loss rates and a deploy for large clusters, which takes over half an hour`),
  datagrams: (options) => `simulated, at most ${datagramBytesOf(options)} bytes (gossip.datagramBytesMax)`,
  run: runGossip,
};

async function runGossip(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(gossipSuite.cases, options.cases)) {
    for (const system of selected(gossipSuite.systems, options.systems)) {
      if (!name.startsWith('n=')) {
        progress.show(name);
        const figures = system === 'flotilla' ? largeCluster(name, options) : [];
        for (const figure of figures) rows.push({ suite: 'gossip', case: name, system, ...figure });
        continue;
      }
      const nodes = Number(name.slice(2));
      const size = sizeOf(nodes, options);
      const show = (step: string): void => progress.show(`${name} ${system}: ${step}`);
      if (nodes >= LARGE_NODES && system === 'flotilla-without-lifeguard' && options.seconds < LONG_SECONDS) continue;
      const figures =
        system === 'swim-formula' ? expected(nodes) : simulated(system, size, datagramBytesOf(options), show);
      for (const figure of figures) rows.push({ suite: 'gossip', case: name, system, ...figure });
    }
  }
  return rows;
}

function largeCluster(name: string, { smoke, seconds }: BenchOptions): Figure[] {
  const [kind, count] = name.split('=');
  const workers = smoke ? 20 : Number(count);
  if (kind === 'members') return memberListCosts(workers);
  if (workers >= LARGE_NODES && seconds < LONG_SECONDS) return [];
  const replaced = workers >= LARGE_NODES ? workers / 10 : workers;
  const outcome = rollingDeploy({ workers, replaced, replacedPerS: REPLACED_PER_S, seed: 'bench' });
  const { bytes, laneBytes } = outcome.traffic;
  return [
    { metric: 'replaced', value: replaced, unit: 'workers' },
    { metric: 'falselySuspected', value: outcome.falselySuspected, unit: 'workers' },
    { metric: 'leftButFailed', value: outcome.leftButFailed, unit: 'workers' },
    { metric: 'miscounting', value: outcome.miscounting, unit: 'nodes' },
    { metric: 'bytesPerNode', value: (bytes + laneBytes) / workers, unit: 'B' },
  ];
}

function datagramBytesOf({ datagramBytes }: BenchOptions): number {
  return datagramBytes ?? LAN.datagramBytesMax;
}

interface Size {
  readonly nodes: number;
  readonly crashes: number;
  readonly joins: number;
  readonly costSeconds: number;
  /** Simulated seconds for each loss rate; 0 skips the measurement. */
  readonly lossSeconds: Readonly<Record<(typeof LOSSES)[number], number>>;
  /** Simulated seconds with stalled nodes; 0 skips the measurement. */
  readonly stallSeconds: number;
}

function sizeOf(nodes: number, { smoke, seconds: requestedSeconds }: BenchOptions): Size {
  if (smoke) {
    const tiny = Math.min(nodes, 20);
    return { nodes: tiny, crashes: 2, joins: 2, costSeconds: 2, lossSeconds: { 0: 2, 10: 5, 25: 5 }, stallSeconds: 5 };
  }
  const isLong = requestedSeconds >= LONG_SECONDS;
  if (nodes <= 100) {
    const seconds = nodes === 10 ? 7_200 : 900;
    const lossSeconds = { 0: seconds, 10: seconds, 25: nodes === 10 ? seconds : 300 };
    return { nodes, crashes: 600, joins: 40, costSeconds: 60, lossSeconds, stallSeconds: 300 };
  }
  if (nodes === 1_000) {
    const lossSeconds = { 0: 60, 10: isLong ? 300 : 30, 25: isLong ? 60 : 0 };
    return { nodes, crashes: 80, joins: 10, costSeconds: 10, lossSeconds, stallSeconds: isLong ? 120 : 10 };
  }
  const lossSeconds = { 0: 5, 10: isLong ? 30 : 0, 25: 0 };
  return { nodes, crashes: isLong ? 40 : 10, joins: 2, costSeconds: 2, lossSeconds, stallSeconds: 0 };
}

/**
 * Runs the measurements of one system. Setting up a large cluster takes longer than measuring it, so all its
 * measurements share one cluster; crashes come last, because they change it.
 */
function simulated(system: string, size: Size, datagramBytesMax: number, show: (step: string) => void): Figure[] {
  const { nodes } = size;
  const options = { ...(system === 'flotilla' ? {} : WITHOUT_LIFEGUARD), datagramBytesMax };
  const setup: RunSetup = { nodes, seed: 'bench', options };
  const verdicts: Figure[] = [];
  const shared = nodes >= LARGE_NODES ? clusterOf(setup) : undefined;
  show('cost');
  const { bytesPerNodeS, cpuUsPerNodeS } = costIn(shared ?? clusterOf(setup), size.costSeconds);
  for (const loss of LOSSES) {
    const seconds = size.lossSeconds[loss];
    if (seconds === 0) continue;
    show(`${loss}% loss`);
    const found = lossyIn(loss === 0 && shared !== undefined ? shared : clusterOf(setup), loss / 100, seconds);
    verdicts.push(...rates(`loss${loss}`, found, (nodes * seconds) / 3_600));
  }
  if (size.stallSeconds > 0) {
    show('stalls');
    verdicts.push(...rates('stalls', stalling(setup, size.stallSeconds), (nodes * size.stallSeconds) / 3_600));
  }
  show('joins');
  const joinMs = joinsIn(shared ?? clusterOf(setup), size.joins);
  show('crashes');
  const found: CrashTimes = shared === undefined ? crashes(setup, size.crashes) : { firstMs: [], allMs: [] };
  if (shared !== undefined) crashesIn(shared, size.crashes, setup.seed, found);
  return [
    { metric: 'detectFirstMs', value: mean(found.firstMs), unit: 'ms' },
    { metric: 'detectAllMs', value: mean(found.allMs), unit: 'ms' },
    { metric: 'joinAllMs', value: mean(joinMs), unit: 'ms' },
    ...verdicts,
    { metric: 'bytesPerNodeS', value: bytesPerNodeS, unit: 'B/s' },
    { metric: 'cpuUsPerNodeS', value: cpuUsPerNodeS, unit: 'us/s' },
  ];
}

function rates(condition: string, { failed, suspected }: FalseVerdicts, nodeHours: number): Figure[] {
  return [
    { metric: `${FALSE_POSITIVES}.${condition}`, value: failed / nodeHours, unit: '1/h' },
    { metric: `${FALSE_SUSPICIONS}.${condition}`, value: suspected / nodeHours, unit: '1/h' },
  ];
}

function expected(nodes: number): Figure[] {
  const firstMs = (Math.E / (Math.E - 1)) * LAN.probeIntervalMs;
  const spreadMs = 2 * Math.log2(nodes) * LAN.gossipIntervalMs;
  const suspicions = LOSSES.map((loss) => {
    const q = 1 - loss / 100;
    const perProbe = (1 - q ** 2) * (1 - q ** 4) ** LAN.indirectChecks;
    const value = (perProbe * 3_600_000) / LAN.probeIntervalMs;
    return { metric: `${FALSE_SUSPICIONS}.loss${loss}`, value, unit: '1/h' };
  });
  return [
    { metric: 'detectFirstMs', value: firstMs, unit: 'ms' },
    { metric: 'detectAllMs', value: firstMs + suspicionMinMs(LAN, nodes) + spreadMs, unit: 'ms' },
    { metric: 'joinAllMs', value: spreadMs, unit: 'ms' },
    ...suspicions,
  ];
}

/**
 * The first node must detect a crash within two probe intervals. All others must know of it after the suspicion
 * timeout and `2 log2(N)` more gossip rounds.
 */
function goalsOf(nodes: number): Goal[] {
  const common = { case: `n=${nodes}`, system: 'flotilla' };
  const firstMs = 2 * LAN.probeIntervalMs;
  const allMs = firstMs + suspicionMinMs(LAN, nodes) + 2 * Math.log2(nodes) * LAN.gossipIntervalMs;
  return [
    // Large clusters have too few crashes for a reliable mean. The expected time does not depend on the number of
    // nodes.
    ...(nodes < LARGE_NODES ? [{ ...common, metric: 'detectFirstMs', atMost: firstMs }] : []),
    { ...common, metric: 'detectAllMs', atMost: allMs },
    { ...common, metric: `${FALSE_POSITIVES}.loss0`, atMost: 0 },
    ...[FALSE_POSITIVES, FALSE_SUSPICIONS].map((metric) => {
      return {
        ...common,
        metric: `${metric}.stalls`,
        against: { system: 'flotilla-without-lifeguard' },
        atMost: 1 / 20,
      };
    }),
    { ...common, metric: 'bytesPerNodeS', atMost: 3_000 },
    { ...common, metric: 'cpuUsPerNodeS', atMost: 10_000 },
  ];
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / Math.max(1, values.length);
}
