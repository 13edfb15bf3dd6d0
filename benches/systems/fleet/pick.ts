import { STRATEGY_NAMES } from '../../../src/config/index.js';
import type { ClusterCallOptions } from '../../../src/index.js';
import { cpuUs } from '../../harness/child.js';
import { type Figure, median } from '../../harness/row.js';
import { podOf, ZONES } from './application.js';
import type { MeteredClient } from './metered-client.js';
import { SimulatedFleet } from './simulated-fleet.js';
import { meanOf } from './totals.js';

export interface PickSetup {
  readonly seed: string;
  readonly workers: number;
  /** The CPU time of one sample of picks. */
  readonly sampleMs: number;
}

/** Measures what the known workers cost a client: CPU time per pick and while idle, and memory. */
export async function measurePicks(setup: PickSetup, show: (step: string) => void): Promise<Figure[]> {
  const fleet = new SimulatedFleet(setup.seed);
  show(`starting ${setup.workers} workers`);
  await fleet.directors(3);
  await fleet.run(fleet.startMany(setup.workers, (index) => fleet.startWorker(podOf('thumbnails', index))));
  const figures = await idleFigures(fleet, setup.workers);
  for (const strategy of STRATEGY_NAMES) {
    show(strategy);
    for (const { suffix, balancing, options } of VARIANTS) {
      const metered = await fleet.run(fleet.startClient({ balancing: { strategy, ...balancing } }));
      await fleet.clock.advance(CONNECT_MS);
      // V8 optimises the strategy during this warm-up.
      pickNs(metered, options, SAMPLES * setup.sampleMs);
      const samples = Array.from({ length: SAMPLES }, () => pickNs(metered, options, setup.sampleMs));
      figures.push({ metric: `pickNs.${strategy}${suffix}`, value: median(samples), unit: 'ns' });
      await fleet.run(metered.client.close());
    }
  }
  return figures;
}

/** The memory includes the other ends of the clients' connections, which are in the same heap. */
async function idleFigures(fleet: SimulatedFleet, workers: number): Promise<Figure[]> {
  await fleet.clock.advance(IDLE_MS);
  const beforeBytes = liveBytes();
  const clients = await fleet.run(Promise.all(Array.from({ length: IDLE_CLIENTS }, () => fleet.startClient())));
  await fleet.clock.advance(CONNECT_MS);
  const clientBytes = (liveBytes() - beforeBytes) / clients.length;
  const busyUs = (): number => meanOf(clients, (client) => fleet.busyUs(client));
  const beforeUs = busyUs();
  await fleet.clock.advance(IDLE_MS);
  return [
    { metric: 'clientIdleCpu', value: (100 * (busyUs() - beforeUs)) / (1_000 * IDLE_MS), unit: '%' },
    { metric: 'clientBytesPerWorker', value: clientBytes / workers, unit: 'B' },
  ];
}

function pickNs({ router }: MeteredClient, options: readonly ClusterCallOptions[], sampleMs: number): number {
  const startUs = cpuUs();
  let picks = 0;
  while (cpuUs() - startUs < 1_000 * sampleMs) {
    for (const each of options) {
      const worker = router.pick(router.route('thumbnails.resize', undefined), each);
      if (worker === undefined) throw new Error('the client has picked no worker');
    }
    picks += options.length;
  }
  return (1_000 * (cpuUs() - startUs)) / picks;
}

function liveBytes(): number {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const WITH_KEYS = Array.from({ length: 256 }, (_, index) => ({ hashKey: `customer-${index}` }));
const WITHOUT_KEYS = WITH_KEYS.map(() => ({}));
let keysMade = 0;
/** A client caches the workers of recent keys, so these are all different. */
const WITH_NEW_KEYS = WITH_KEYS.map(() => ({
  get hashKey(): string {
    return `order-${keysMade++}`;
  },
}));
const VARIANTS = [
  { suffix: '', balancing: {}, options: WITHOUT_KEYS },
  { suffix: '.hashKey', balancing: {}, options: WITH_KEYS },
  { suffix: '.newHashKey', balancing: {}, options: WITH_NEW_KEYS },
  { suffix: '.zone', balancing: { zone: ZONES[0] }, options: WITHOUT_KEYS },
];
const SAMPLES = 5;
/** Long enough for a client to open its warm connections. */
const CONNECT_MS = 10;
const IDLE_CLIENTS = 10;
const IDLE_MS = 2_000;
