import { defineActor, implementActor } from '../../../src/actors/index.js';
import { formatAddress, Prng, pause, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Options } from '../../../src/config/index.js';
import {
  batched,
  type CallContext,
  type ClusterCallOptions,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import type { MemoryNetworkOptions } from '../../../src/transport/memory/index.js';
import { grantToWorkers, type Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';
import { SimulatedCpu } from './simulated-cpu.js';

/** One worker completes {@link CAPACITY} calls per second of each of these. */
export const KINDS = [
  'computing',
  'limited',
  'batched',
  'actor',
  'computingLater',
  'computingAfterQuery',
  'computingLimited',
  'computingStream',
] as const;
export type Kind =
  | (typeof KINDS)[number]
  | 'cancellable'
  | 'serial'
  | 'serialPerKey'
  | 'cheap'
  | 'largeRequest'
  | 'largeReply'
  | 'actorComputing'
  | 'actorCheap';
export const CAPACITY = 50;
export const TIMEOUT_MS = 1_000;
const COST_MS = 1_000 / CAPACITY;

const Loaded = defineService('loaded', {
  computing: unary<number, void>({ idempotent: true }),
  computingLater: unary<number, void>(),
  computingAfterQuery: unary<number, void>(),
  computingLimited: unary<number, void>({ concurrency: 100 }),
  computingStream: serverStream<number, null>(),
  limited: unary<number, void>({ concurrency: 5 }),
  cancellable: unary<number, void>({ concurrency: 5 }),
  serial: unary<number, void>({ concurrency: 1 }),
  serialPerKey: unary<number, void>({ concurrencyPerKey: 1 }),
  batched: batched<number, null>({ sizeMax: 5 }),
  cheap: unary<number, void>(),
  largeRequest: unary<[number, Uint8Array], void>(),
  largeReply: unary<number, Uint8Array>(),
});
const Hot = defineActor('hot', {
  actor: unary<number, void>(),
  actorComputing: unary<number, void>(),
  actorCheap: unary<number, void>(),
});

/** A call and its outcome, on the clock of the simulation. */
export interface LoadedCall {
  readonly id: number;
  readonly sentMs: number;
  readonly deadlineMs: number;
  /** Each start of its handler, with the deadline that the handler saw. */
  readonly runs: { readonly worker: string; readonly atMs: number; readonly deadlineMs: number }[];
  /** Multiplies the duration of its handler. */
  size: number;
  /** Whether a handler that computes then waits until the call is cancelled. */
  hangs?: boolean;
  endedMs?: number;
  error?: RpcError;
}

/** A simulated cluster whose handlers take time, either by waiting or by blocking their worker's event loop. */
export class LoadedCluster {
  readonly cluster: SimulatedCluster;
  readonly random: Prng;
  readonly calls: LoadedCall[] = [];
  /** The ids of the calls, in the order in which their handlers have started. */
  readonly started: number[] = [];
  readonly workers: Worker[] = [];
  /** Multiplies the duration of all handlers of a worker. */
  readonly slowdowns = new Map<string, number>();
  /** By the address of their worker. */
  private readonly cpus = new Map<string, SimulatedCpu>();

  private constructor(seed: string, options: Options, network: Partial<MemoryNetworkOptions>) {
    const extraDelayMs: MemoryNetworkOptions['extraDelayMs'] = (from, to, bytes) =>
      (this.cpus.get(formatAddress(from))?.aheadMs ?? 0) + (network.extraDelayMs?.(from, to, bytes) ?? 0);
    this.cluster = new SimulatedCluster(seed, options, undefined, { ...network, extraDelayMs });
    this.random = new Prng(seed);
  }

  static async start(
    seed: string,
    workers = 1,
    options: Options = {},
    network: Partial<MemoryNetworkOptions> = {},
  ): Promise<LoadedCluster> {
    const loaded = new LoadedCluster(seed, options, network);
    const { cluster } = loaded;
    await cluster.director();
    const permissions = ['read', 'write', 'watch'].map((verb) => `${verb}:flotilla/*`);
    await cluster.run(grantToWorkers(cluster.client('operator').admin, permissions));
    for (let number = 1; number <= workers; number += 1) loaded.addWorker(`w${number}`);
    await cluster.until(() => loaded.workers.every(({ registered }) => registered));
    await cluster.clock.advance(200);
    return loaded;
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  /** Clients with the same `id` share a certificate. */
  async client(id = 'c1'): Promise<ClusterClient> {
    const client = this.cluster.client(id);
    await this.cluster.run(client.begin(10_000));
    await this.cluster.clock.advance(50);
    return client;
  }

  call(client: ClusterClient, kind: Kind, given: ClusterCallOptions = {}): LoadedCall {
    const options = { ...given, timeoutMs: given.timeoutMs ?? TIMEOUT_MS };
    const { nowMs } = this;
    const deadlineMs = nowMs + (options.timeoutMs || Number.POSITIVE_INFINITY);
    const call: LoadedCall = { id: this.calls.length, sentMs: nowMs, deadlineMs, runs: [], size: 1 };
    this.calls.push(call);
    void send(client, kind, call.id, options)
      .catch((error: unknown) => {
        call.error = RpcError.from(error);
      })
      .then(() => {
        call.endedMs = this.nowMs;
      });
    return call;
  }

  burst(count: number, ...call: Parameters<LoadedCluster['call']>): LoadedCall[] {
    return Array.from({ length: count }, () => this.call(...call));
  }

  /** Schedules an open-loop load. The returned list grows as time passes. */
  offer(perSecond: number, durationMs: number, call: () => LoadedCall): LoadedCall[] {
    const calls: LoadedCall[] = [];
    const intervalMs = 1_000 / perSecond;
    for (let atMs = 0; atMs + intervalMs <= durationMs; atMs += intervalMs) {
      this.cluster.clock.setTimer(atMs + this.random.float() * intervalMs, () => calls.push(call()));
    }
    return calls;
  }

  /** Lets `ms` pass, and then as much time as the calls need to end. */
  async finish(ms = 0): Promise<void> {
    await this.cluster.clock.advance(ms);
    let ended = 0;
    await this.cluster.until(() => {
      while (this.calls[ended]?.endedMs !== undefined) ended += 1;
      return ended === this.calls.length;
    }, 600_000);
  }

  private addWorker(name: string): void {
    /** Records a start, and returns the cost of the call. */
    const begin = (id: number, { deadline }: Pick<CallContext, 'deadline'>): number => {
      const call = this.calls[id]!;
      call.runs.push({ worker: name, atMs: process.nowMs(), deadlineMs: deadline ?? Number.POSITIVE_INFINITY });
      this.started.push(id);
      return COST_MS * call.size * (this.slowdowns.get(name) ?? 1);
    };
    const computing = (id: number, context: CallContext): Promise<void> | undefined => {
      cpu.compute(begin(id, context));
      return this.calls[id]!.hangs ? pause(process, 600_000, context.signal) : undefined;
    };
    const serial = (id: number, context: CallContext) => pause(process, begin(id, context), context.signal);
    const computingAfter = (wait: () => unknown) => async (id: number, context: CallContext) => {
      const costMs = begin(id, context);
      await wait();
      cpu.compute(costMs);
    };
    const service = implement(Loaded, {
      computing,
      computingLimited: computing,
      computingLater: computingAfter(() => undefined),
      computingAfterQuery: computingAfter(() => pause(process, 5)),
      async *computingStream(id, context) {
        await computing(id, context);
        yield null;
      },
      limited: (id, context) => pause(process, 5 * begin(id, context)),
      cancellable: (id, context) => pause(process, 5 * begin(id, context), context.signal),
      serial,
      serialPerKey: serial,
      async batched(ids, { calls }) {
        await pause(process, 5 * Math.max(...ids.map((id, at) => begin(id, calls[at]!))));
        return ids.map(() => null);
      },
      largeRequest: ([id], context) => void begin(id, context),
      largeReply(id, context) {
        cpu.compute(begin(id, context));
        return new Uint8Array(50_000);
      },
      cheap: (id, context) => void begin(id, context),
    });
    const actors = implementActor(Hot, {
      state: () => 0,
      handlers: {
        actor: (_actor, id, context) => pause(process, begin(id, context)),
        actorComputing: (_actor, id, context) => computing(id, context),
        actorCheap: (_actor, id, context) => void begin(id, context),
      },
    });
    const worker: Worker = this.cluster.worker(name, [service, actors]);
    const process = this.cluster.process(worker);
    const cpu = new SimulatedCpu(this.cluster.clock, process);
    this.cpus.set(formatAddress(this.cluster.endpoint(worker).address), cpu);
    this.workers.push(worker);
  }
}

async function send(client: ClusterClient, kind: Kind, id: number, options: ClusterCallOptions): Promise<void> {
  const api = client.service(Loaded);
  if (kind === 'actor' || kind === 'actorComputing' || kind === 'actorCheap')
    await Hot.at(client, 'key')[kind](id, options);
  else if (kind === 'largeRequest') await api.largeRequest([id, new Uint8Array(100_000)], options);
  else if (kind !== 'computingStream') await api[kind](id, options);
  else for await (const _ of api.computingStream(id, options));
}

export function failures(calls: readonly LoadedCall[]): string[] {
  return calls.flatMap(({ error }) => (error === undefined ? [] : [`${error.reason}: ${error.message}`]));
}

export function latencyOf({ sentMs, endedMs }: LoadedCall): number {
  return endedMs! - sentMs;
}

/** The successful calls per second between two times. */
export function goodput(calls: readonly LoadedCall[], fromMs: number, toMs: number): number {
  const succeeded = calls.filter(({ error, endedMs }) => !error && endedMs! >= fromMs && endedMs! < toMs);
  return (1_000 * succeeded.length) / (toMs - fromMs);
}
