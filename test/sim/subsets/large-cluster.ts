import { formatAddress } from '../../../src/base/index.js';
import type { ClusterClient, ClusterClientOptions } from '../../../src/client/index.js';
import { defineService, type Implementation, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import { checkOptions as checkWorker } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { startClientOn } from '../cluster/assemble-nodes.js';
import { directorAddress, NO_TLS } from '../cluster/simulated-cluster.js';

/** Each method takes as many milliseconds as its input says, and returns the id of its worker. */
export const Work = defineService('work', {
  read: unary<number, string>({ idempotent: true }),
  write: unary<number, string>(),
  pooled: unary<number, string>({ concurrency: 1 }),
  list: serverStream<number, string>(),
  fail: unary<number, string>(),
});

/** A simulated cluster with more workers than a client connects to. */
export class LargeCluster extends ActorCluster {
  readonly workers = new Map<string, Worker>();
  private services: readonly Implementation[] = [];
  private clients = 0;

  /** @param services served in addition to {@link Work} */
  static async start(size: number, services: readonly Implementation[] = []): Promise<LargeCluster> {
    const clock = new SimulatedClock({ isClosedWorld: true });
    const cluster = new LargeCluster(`large ${size}`, {}, undefined, { clock, latencyMs: 0.25 });
    cluster.services = services;
    await cluster.begin(1, services);
    await cluster.grow(size);
    return cluster;
  }

  /** Starts workers, which are in the zones `a` and `b` in turn, and returns their ids. */
  async grow(count: number): Promise<string[]> {
    const ids = Array.from({ length: count }, () => this.addWorker());
    await this.until(() => ids.every((id) => this.workers.get(id)?.registered));
    await this.pass(200);
    return ids;
  }

  async connect(options: Partial<ClusterClientOptions> = {}): Promise<ClusterClient> {
    const runtime = this.runtime('client', `c${++this.clients}`);
    const { client, ready } = startClientOn(runtime, { ...options, tls: NO_TLS, directors: DIRECTOR });
    this.endpoints.set(client, runtime.endpoint as MemoryEndpoint);
    await this.run(ready);
    return client;
  }

  /** The connections of a client according to its transport, including the one to the director. */
  connectionsOf(client: ClusterClient): number {
    return [...this.endpoint(client).connections()].length;
  }

  /** Runs `work`, and returns its result with the most connections that the client had meanwhile. */
  async observe<T>(client: ClusterClient, work: Promise<T>): Promise<{ result: T; connections: number }> {
    let connections = 0;
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
    };
    work.then(end, end);
    await this.until(() => {
      connections = Math.max(connections, this.connectionsOf(client));
      return hasEnded;
    }, 600_000);
    return { result: await work, connections };
  }

  private addWorker(): string {
    const id = `w${this.workers.size + 1}`;
    const work = (ms: number) => this.sleep(ms).then(() => id);
    async function* list(ms: number) {
      yield await work(ms);
    }
    const fail = async (ms: number): Promise<string> => {
      throw new Error(`${await work(ms)} has failed`);
    };
    const services = [implement(Work, { read: work, write: work, pooled: work, list, fail }), ...this.services];
    const tags = { name: id, zone: this.workers.size % 2 === 0 ? 'a' : 'b' };
    const runtime = this.runtime('worker', id);
    const checked = checkWorker({ tls: NO_TLS, join: DIRECTOR, services, tags });
    const worker = Worker.assemble(checked, runtime, { gossips: false });
    this.endpoints.set(worker, runtime.endpoint as MemoryEndpoint);
    this.workers.set(id, worker);
    return id;
  }
}

export async function oneByOne<T>(count: number, call: (index: number) => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let index = 0; index < count; index += 1) results.push(await call(index));
  return results;
}

export function atOnce<T>(count: number, call: (index: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, index) => call(index)));
}

export function distinct(values: readonly unknown[]): number {
  return new Set(values).size;
}

const DIRECTOR = formatAddress(directorAddress(1));
