import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { formatAddress, Prng, pause, RpcError } from '../../../src/base/index.js';
import { type CallContext, defineService, type Implementation, implement, unary } from '../../../src/rpc/index.js';
import { grantToWorkers, type Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';
import { SimulatedCpu } from './simulated-cpu.js';

/** What the front tier's handler does around its call of the back tier, which inherits the rest of the deadline. */
export interface FrontTier {
  readonly concurrency?: number;
  readonly computeMs?: number;
  /** CPU time after the back tier has replied. */
  readonly renderMs?: number;
  /** It waits for a random time up to this, so the back tier receives calls with very different timeouts. */
  readonly queryMsMax?: number;
}

/** Each of these has a higher capacity than the back tier. */
export const FRONT_TIERS = {
  forwarding: {},
  querying: { queryMsMax: 700 },
  computing: { computeMs: 5 },
  computingLong: { computeMs: 15 },
  rendering: { renderMs: 15 },
  fewSlots: { concurrency: 8 },
  someSlots: { concurrency: 25 },
  manySlots: { concurrency: 100 },
  computingInSlots: { concurrency: 25, computeMs: 5 },
} as const satisfies Record<string, FrontTier>;

/** Each of these completes {@link CAPACITY} calls per second. */
export const BACK_TIERS = ['limited', 'computing', 'actor'] as const;
export type BackTier = (typeof BACK_TIERS)[number];

export interface TwoTierOutcome {
  /** The successful calls after the warm-up, relative to the back tier's capacity. */
  readonly percentOfCapacity: number;
  /** The number of failed calls by reason. */
  readonly failures: Readonly<Record<string, number>>;
}

/** Fails if the tiers lose capacity to the overload, or if a call fails for any other reason. */
export async function expectCapacityKept(
  front: keyof typeof FRONT_TIERS,
  back: BackTier,
  timesCapacity: number,
): Promise<void> {
  const run = (timeoutMs: number) => overloadTwoTiers(SEED, FRONT_TIERS[front], back, timesCapacity, timeoutMs);
  const { percentOfCapacity, failures } = await run(TIMEOUT_MS);
  // A granted slot stays idle while its caller computes, so this pair cannot keep the back tier busy even if nothing is shed.
  const leavesSlotsIdle = front === 'rendering' && back === 'limited';
  const reachablePercent = leavesSlotsIdle ? (await run(NO_TIMEOUT)).percentOfCapacity : 100;
  expect(percentOfCapacity).to.be.at.least(0.85 * reachablePercent);
  expect(['OVERLOADED', 'DEADLINE']).to.include.members(Object.keys(failures));
}

/** Offers a multiple of the back tier's capacity to the front tier. Each tier is one worker. */
export async function overloadTwoTiers(
  seed: string,
  front: FrontTier,
  back: BackTier,
  timesCapacity: number,
  timeoutMs: number = TIMEOUT_MS,
): Promise<TwoTierOutcome> {
  const tiers = new TwoTiers(seed);
  await tiers.start(front, back);
  return await tiers.offer(timesCapacity * CAPACITY, timeoutMs);
}

const SEED = 'tiers';
const CAPACITY = 50;
const COST_MS = 1_000 / CAPACITY;
const BACK_SLOTS = 5;
const TIMEOUT_MS = 1_000;
const NO_TIMEOUT = 0;
const WARMUP_MS = 3_000;
const MEASURE_MS = 5_000;

const Front = defineService('front', { run: unary<null, void>() });
const Back = defineService('back', {
  limited: unary<null, void>({ concurrency: BACK_SLOTS }),
  computing: unary<null, void>(),
});
const Hot = defineActor('hot', { run: unary<null, void>() });

/** The ways in which a worker's handlers spend time. */
interface Host {
  wait(ms: number): Promise<void>;
  compute(ms: number): void;
}

class TwoTiers {
  private readonly cluster: SimulatedCluster;
  private readonly random: Prng;
  /** By the address of their worker. */
  private readonly cpus = new Map<string, SimulatedCpu>();

  constructor(seed: string) {
    this.random = new Prng(seed);
    this.cluster = new SimulatedCluster(seed, {}, undefined, {
      extraDelayMs: (from) => this.cpus.get(formatAddress(from))?.aheadMs ?? 0,
    });
  }

  async start(front: FrontTier, back: BackTier): Promise<void> {
    const { cluster } = this;
    await cluster.director();
    const permissions = ['read', 'write', 'watch'].map((verb) => `${verb}:flotilla/*`);
    await cluster.run(grantToWorkers(cluster.client('operator').admin, [...permissions, 'call:*']));
    const workers = [
      this.addWorker('back', backServices),
      this.addWorker('front', (host) => [this.frontService(host, front, back)]),
    ];
    await cluster.until(() => workers.every(({ registered }) => registered));
  }

  async offer(perSecond: number, timeoutMs: number): Promise<TwoTierOutcome> {
    const { cluster } = this;
    const { clock } = cluster;
    const client = cluster.client();
    const front = client.service(Front);
    await cluster.run(client.begin(10_000));
    await cluster.run(front.run(null));

    let successes = 0;
    const failures: Record<string, number> = {};
    const call = async (): Promise<void> => {
      try {
        await front.run(null, { timeoutMs });
        successes += 1;
      } catch (error) {
        const { reason } = RpcError.from(error);
        failures[reason] = (failures[reason] ?? 0) + 1;
      }
    };
    const intervalMs = 1_000 / perSecond;
    for (let atMs = 0; atMs < WARMUP_MS + MEASURE_MS; atMs += intervalMs) {
      clock.setTimer(atMs + this.random.float() * intervalMs, () => void call());
    }
    await clock.advance(WARMUP_MS);
    successes = 0;
    await clock.advance(MEASURE_MS);
    return { percentOfCapacity: (100 * successes * COST_MS) / MEASURE_MS, failures };
  }

  private frontService(
    host: Host,
    { concurrency, computeMs, renderMs, queryMsMax }: FrontTier,
    back: BackTier,
  ): Implementation {
    const run = async (_request: null, { client }: CallContext): Promise<void> => {
      if (computeMs !== undefined) host.compute(computeMs);
      if (queryMsMax !== undefined) await host.wait(this.random.float() * queryMsMax);
      if (back === 'actor') await Hot.at(client, 'key').run(null);
      else await client.service(Back)[back](null);
      if (renderMs !== undefined) host.compute(renderMs);
    };
    if (concurrency === undefined) return implement(Front, { run });
    return implement(defineService('front', { run: unary<null, void>({ concurrency }) }), { run });
  }

  private addWorker(name: string, servicesOn: (host: Host) => Implementation[]): Worker {
    const { cluster } = this;
    const host: Host = { wait: (ms) => pause(process, ms), compute: (ms) => cpu.compute(ms) };
    const worker = cluster.worker(name, servicesOn(host));
    const process = cluster.process(worker);
    const cpu = new SimulatedCpu(cluster.clock, process);
    this.cpus.set(formatAddress(cluster.endpoint(worker).address), cpu);
    return worker;
  }
}

function backServices(host: Host): Implementation[] {
  return [
    implement(Back, { limited: () => host.wait(BACK_SLOTS * COST_MS), computing: () => host.compute(COST_MS) }),
    implementActor(Hot, { state: () => 0, handlers: { run: () => host.wait(COST_MS) } }),
  ];
}
