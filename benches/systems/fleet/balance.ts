import { type Clock, Prng, pause } from '../../../src/base/index.js';
import { LatencyRecorder } from '../../harness/latency.js';
import type { Figure } from '../../harness/row.js';
import { podOf, Thumbnails } from './application.js';
import type { MeteredClient } from './metered-client.js';
import { type ClientTuning, SimulatedFleet } from './simulated-fleet.js';
import { maxOf, meanOf, sumOf } from './totals.js';

export interface BalanceSetup {
  readonly seed: string;
  readonly workers: number;
  readonly clients: number;
  /** `resize` is a plain method, and `render` has `concurrency: 1`. */
  readonly method: 'resize' | 'render';
  readonly tuning: ClientTuning;
  readonly warmupMs: number;
  readonly measureMs: number;
}

/**
 * Measures how evenly clients spread a load of 80 % over simulated workers. It then adds 10 % more workers and load,
 * and compares the calls of a new worker with the mean of all.
 */
export async function measureBalance(setup: BalanceSetup, show: (step: string) => void): Promise<Figure[]> {
  const fleet = new SimulatedFleet(setup.seed);
  const { clock } = fleet;
  const startWorker = async (index: number): Promise<SerialWorker> => {
    const worker = new SerialWorker(clock);
    await fleet.startWorker(podOf('thumbnails', index), (durationMs) => worker.serve(durationMs));
    return worker;
  };
  await fleet.directors(3);
  const workers = await fleet.run(fleet.startMany(setup.workers, startWorker));
  const clients = await fleet.run(fleet.startMany(setup.clients, () => fleet.startClient(setup.tuning)));
  const load = new PoissonLoad(clock, clients, setup);
  show('warm-up');
  await clock.advance(setup.warmupMs);

  show('measuring');
  const latencies = new LatencyRecorder();
  const handshakesBefore = sumOf(clients, (client) => client.handshakes);
  const packetsBefore = sumOf(clients, (client) => client.packets);
  for (const worker of workers) worker.calls = 0;
  load.latencies = latencies;
  await clock.advance(setup.measureMs);
  load.latencies = undefined;
  const handshakes = sumOf(clients, (client) => client.handshakes) - handshakesBefore;
  const packets = sumOf(clients, (client) => client.packets) - packetsBefore;
  const figures = [
    { metric: 'callsPerWorker', value: meanOf(workers, callsOf), unit: '' },
    { metric: 'busiestWorker', value: maxOf(workers, callsOf) / meanOf(workers, callsOf), unit: 'x mean' },
    { metric: 'clientConnectionsMean', value: meanOf(clients, (client) => client.connections), unit: '' },
    { metric: 'clientConnectionsPeak', value: maxOf(clients, (client) => client.connectionsPeak), unit: '' },
    { metric: 'handshakesPerCall', value: handshakes / sumOf(workers, callsOf), unit: '' },
    { metric: 'packetsPerCall', value: packets / sumOf(workers, callsOf), unit: '' },
  ];

  show('adding workers');
  const addedCount = Math.ceil(setup.workers / 10);
  const added = await fleet.run(fleet.startMany(addedCount, (index) => startWorker(setup.workers + index)));
  const all = [...workers, ...added];
  load.workerCount = all.length;
  await clock.advance(SLOW_START_MS);
  for (const worker of all) worker.calls = 0;
  await clock.advance(Math.max(1_000, setup.measureMs / 6));
  const addedShare = meanOf(added, callsOf) / meanOf(all, callsOf);
  load.isStopped = true;
  await fleet.until(() => load.inFlight === 0);
  return [
    { metric: 'failedCalls', value: load.failed, unit: '' },
    { metric: 'p50Ms', value: latencies.percentileMs(50), unit: 'ms' },
    { metric: 'p99Ms', value: latencies.percentileMs(99), unit: 'ms' },
    ...figures,
    { metric: 'addedWorkerShare', value: addedShare, unit: 'x mean' },
  ];
}

/** Serves one call at a time, in the order of arrival. */
class SerialWorker {
  calls = 0;
  private readonly clock: Clock;
  private freeAtMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  serve(durationMs: number): Promise<void> {
    const nowMs = this.clock.nowMs();
    this.calls += 1;
    this.freeAtMs = Math.max(this.freeAtMs, nowMs) + durationMs;
    return pause(this.clock, this.freeAtMs - nowMs);
  }
}

function callsOf(worker: SerialWorker): number {
  return worker.calls;
}

/** An open loop of calls from random clients. It has its own generator, so every system gets the same calls. */
class PoissonLoad {
  /** The number of workers for which the rate is calculated. */
  workerCount: number;
  /** Receives the latencies of the calls that start while it is set, however late they end. */
  latencies: LatencyRecorder | undefined;
  isStopped = false;
  inFlight = 0;
  failed = 0;
  private readonly clock: Clock;
  private readonly clients: readonly MeteredClient[];
  private readonly method: BalanceSetup['method'];
  private readonly random: Prng;

  constructor(clock: Clock, clients: readonly MeteredClient[], { seed, workers, method }: BalanceSetup) {
    this.clock = clock;
    this.clients = clients;
    this.method = method;
    this.workerCount = workers;
    this.random = new Prng(seed).fork('load');
    this.arrive();
  }

  private arrive(): void {
    if (this.isStopped) return;
    void this.call();
    this.clock.setTimer(this.exponential(SERVICE_MS / (UTILISATION * this.workerCount)), () => this.arrive());
  }

  private async call(): Promise<void> {
    const { clock, clients, latencies } = this;
    const { client } = clients[this.random.int(clients.length)] as MeteredClient;
    const startMs = clock.nowMs();
    this.inFlight += 1;
    try {
      await client.service(Thumbnails)[this.method](this.exponential(SERVICE_MS));
    } catch {
      this.failed += 1;
    }
    this.inFlight -= 1;
    latencies?.record(clock.nowMs() - startMs);
  }

  private exponential(mean: number): number {
    return -mean * Math.log(1 - this.random.float());
  }
}

const UTILISATION = 0.8;
/** The mean duration of a call's work. */
const SERVICE_MS = 50;
/** The default of `slowStartMs`, during which a new worker is meant to get less than its share. */
const SLOW_START_MS = 3_000;
