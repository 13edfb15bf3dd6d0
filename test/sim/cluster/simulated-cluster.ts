import type { DirectorClient } from '../../../src/admin/index.js';
import {
  formatAddress,
  type NodeId,
  type NodeRole,
  Prng,
  type SocketAddress,
  silentLogger,
} from '../../../src/base/index.js';
import { assembleClient, assembleRegistry, commonParts, type StandaloneParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { assembleDirectors } from '../../../src/client/connect-directors.js';
import type { WorkerRegistry } from '../../../src/client/index.js';
import { checkOptions as checkClient } from '../../../src/client/options.js';
import type { Options } from '../../../src/config/index.js';
import { inParts, openBackup } from '../../../src/director/backup/backup.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { checkOptions as checkDirector } from '../../../src/director/options.js';
import { type DirectorStorage, type UserGroup, volatileStorage } from '../../../src/director/storage.js';
import type { ClusterClientOptions } from '../../../src/index.js';
import type { MetadataStore } from '../../../src/metadata/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import type { Registration } from '../../../src/registry/index.js';
import { ChannelPool, type Implementation } from '../../../src/rpc/index.js';
import { DiskLogStore, DiskSnapshotStore } from '../../../src/storage/disk/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../src/storage/index.js';
import {
  createMemoryNetwork,
  SimulatedClock,
  SimulatedDisk,
  SimulatedProcess,
  testIdentity,
} from '../../../src/testing/index.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import type { MemoryNetworkOptions } from '../../../src/transport/memory/index.js';
import { checkOptions as checkWorker } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';

/** The address of the director `d1`, `d2`, ... */
export function directorAddress(number: number): SocketAddress {
  return { host: '127.0.0.1', port: 7_400 + number };
}

/**
 * * A cluster on a memory network in virtual time, so that nothing depends on the speed of the machine. Its nodes are
 * built as in production. Only their sockets, their clock and their storage differ.
 */
export class SimulatedCluster {
  /** The logger of the nodes that start from now on. */
  logger = silentLogger;
  readonly clock: SimulatedClock;
  readonly network;
  private readonly random: Prng;
  private readonly options: Options;
  protected readonly endpoints = new Map<object, MemoryEndpoint>();
  private readonly disks = new Map<string, SimulatedDisk>();
  private readonly storages = new Map<string, DirectorStorage>();
  private readonly segmentBytes: number | undefined;
  private readonly processes = new Map<MemoryEndpoint, SimulatedProcess>();

  /**
   * @param segmentBytes size of the log's segments. If set, the directors have disks. Otherwise they keep everything in
   * memory.
   */
  constructor(seed: string, options: Options = {}, segmentBytes?: number, network: Partial<MemoryNetworkOptions> = {}) {
    this.clock = network.clock instanceof SimulatedClock ? network.clock : new SimulatedClock();
    this.segmentBytes = segmentBytes;
    this.random = new Prng(seed);
    this.options = options;
    // Exponential backoff, as in QUIC.
    const resendDelayMs = (heldMs: number): number => heldMs;
    this.network = createMemoryNetwork({ clock: this.clock, random: this.random, resendDelayMs, ...network });
  }

  /** The only director of a cluster. The cluster ends with it, and a later director bootstraps a new one. */
  async director(options: { readonly ticketRotationMs?: number } = {}): Promise<Director> {
    const director = await this.directorNode(1, 1, options.ticketRotationMs);
    await this.run(director.begin());
    return director;
  }

  /** Directors `d1`... of one cluster. `groups` returns the user groups for each of them. */
  async directors(count: number, groups: () => readonly UserGroup[] = () => []): Promise<Director[]> {
    const numbers = Array.from({ length: count }, (_, index) => index + 1);
    const nodes = numbers.map((number) => this.directorNode(number, count, undefined, groups()));
    const directors = await Promise.all(nodes);
    await this.run(Promise.all(directors.map((director) => director.begin())));
    return directors;
  }

  /** A director that joins at `d1`, after it was added there. Call its `begin` to start it. */
  joiner(number: number, groups: readonly UserGroup[]): Promise<Director> {
    return this.directorNode(number, 0, undefined, groups);
  }

  /** One of `count` directors of a new cluster. Call its `begin` to start it. */
  founder(number: number, count: number): Promise<Director> {
    return this.directorNode(number, count);
  }

  /** The next process of a killed founder that has a disk. Call its `begin` to start it. */
  restarted(number: number, count: number): Promise<Director> {
    return this.directorNode(number, count, undefined, [], this.storages.get(`d${number}`));
  }

  /**
   * The only director `d1` of a new cluster that starts from a backup, in memory. Call its `begin` to start it.
   * {@link restarted} still starts the original director.
   */
  async restored(backup: readonly Uint8Array[]): Promise<Director> {
    const { checksum, snapshot } = openBackup(Buffer.concat(backup));
    const initialState = async () => ({ checksum, chunks: () => inParts(snapshot), groups: new Map() });
    const original = this.storages.get('d1');
    const director = await this.directorNode(1, 1, undefined, [], { ...memoryStorage(), initialState });
    if (original !== undefined) this.storages.set('d1', original);
    return director;
  }

  /** Takes a backup for {@link restored}. */
  async backup(operator: ClusterClient): Promise<Uint8Array[]> {
    const chunks: Uint8Array[] = [];
    const read = async (): Promise<void> => {
      for await (const chunk of operator.admin.backup()) chunks.push(chunk);
    };
    await this.run(read());
    return chunks;
  }

  /** A worker configured with director `d1`, or the one with the given number. */
  worker(id: string, services: readonly Implementation[] = [], address?: SocketAddress, director = 1): Worker {
    const runtime = this.runtime('worker', id, address);
    const join = formatAddress(directorAddress(director));
    const checked = checkWorker({ ...this.options, tls: NO_TLS, join, services, tags: { role: 'worker', name: id } });
    const worker = Worker.assemble(checked, runtime, { gossips: false });
    this.endpoints.set(worker, runtime.endpoint as MemoryEndpoint);
    return worker;
  }

  /** A client configured with director `d1`, or the one with the given number. */
  client(id = 'c1', director = 1, interceptors: ClusterClientOptions['interceptors'] = []): ClusterClient {
    const runtime = this.runtime('client', id);
    const deps = assembleClient({
      ...this.clientParts(runtime, director),
      interceptors,
      warmMax: 16,
      slowStartMs: 0,
    });
    deps.watcher.start();
    const client = ClusterClient.assemble(deps);
    this.endpoints.set(client, runtime.endpoint as MemoryEndpoint);
    return client;
  }

  registry(id = 'r1'): WorkerRegistry {
    const runtime = this.runtime('client', id);
    const { registry, start } = assembleRegistry(this.clientParts(runtime));
    start();
    this.endpoints.set(registry, runtime.endpoint as MemoryEndpoint);
    return registry;
  }

  directorClient(id = 'r2'): DirectorClient {
    const runtime = this.runtime('client', id);
    const client = assembleDirectors(this.clientParts(runtime));
    this.endpoints.set(client, runtime.endpoint as MemoryEndpoint);
    return client;
  }

  /** A worker that takes part in gossip, configured with all directors, and first with `seeds`. */
  gossipingWorker(id: string, directorCount: number, seeds: readonly SocketAddress[] = []): Worker {
    const runtime = this.runtime('worker', id);
    const directors = Array.from({ length: directorCount }, (_, index) => directorAddress(index + 1));
    const join = [...seeds, ...directors].map(formatAddress);
    const worker = Worker.assemble(checkWorker({ ...this.options, tls: NO_TLS, join, services: [] }), runtime, {});
    this.endpoints.set(worker, runtime.endpoint as MemoryEndpoint);
    return worker;
  }

  /** The fingerprints of the certificates that a node denies. */
  deniedBy(node: object): string[] {
    return [...(this.endpoints.get(node)?.trust.denied ?? [])];
  }

  /** Connections to individual nodes, by default those of an operator. */
  channels(id = 'operator', role: NodeRole = 'client'): ChannelPool {
    const runtime = this.runtime(role, id);
    return new ChannelPool(this.clientParts(runtime).open, runtime.clock);
  }

  /** Kills the node's process without notifying any peer. */
  kill(node: object): void {
    this.endpoint(node).vanish();
  }

  diskOf(director: Director): SimulatedDisk {
    const disk = this.disks.get(director.id);
    if (disk === undefined) throw new Error('not a director with a disk');
    return disk;
  }

  /** Pauses the node's process until {@link resume}, like SIGSTOP. */
  pause(node: object): void {
    this.process(node).pause();
    this.endpoint(node).standStill();
  }

  resume(node: object): void {
    this.endpoint(node).goOn();
    this.process(node).resume();
  }

  endpoint(node: object): MemoryEndpoint {
    const endpoint = this.endpoints.get(node);
    if (endpoint === undefined) throw new Error('not a node of this cluster');
    return endpoint;
  }

  /** The process of a node, which can be paused and starved. */
  process(node: object): SimulatedProcess {
    return this.processes.get(this.endpoint(node)) as SimulatedProcess;
  }

  /** Lets time pass until `condition` holds; fails when it does not within `maxMs` of virtual time. */
  async until(condition: () => boolean, maxMs = 60_000): Promise<void> {
    if (!(await this.clock.runUntil(condition, maxMs))) throw new Error(`not within ${maxMs} ms of virtual time`);
  }

  /** Advances virtual time until `promise` settles. */
  async run<T>(promise: Promise<T>, maxMs = 60_000): Promise<T> {
    let settled = false;
    const done = promise.finally(() => {
      settled = true;
    });
    done.catch(() => undefined);
    await this.until(() => settled, maxMs);
    return await done;
  }

  private async directorNode(
    number: number,
    of: number,
    ticketRotationMs?: number,
    groups: readonly UserGroup[] = [],
    storage = this.storage(`d${number}`),
  ): Promise<Director> {
    const address = directorAddress(number);
    const runtime = this.runtime('director', `d${number}`, address);
    const peers = Array.from({ length: of }, (_, i) => `d${i + 1}=${formatAddress(directorAddress(i + 1))}`);
    const listen = formatAddress(address);
    const cluster = of === 0 ? { join: formatAddress(directorAddress(1)) } : { peers };
    const checked = checkDirector({ ...this.options, tls: NO_TLS, listen, ...cluster, ticketRotationMs, groups });
    this.storages.set(`d${number}`, storage);
    const director = Director.assemble(await directorDependencies(checked, runtime, storage));
    this.endpoints.set(director, runtime.endpoint as MemoryEndpoint);
    return director;
  }

  private storage(director: string): DirectorStorage {
    const { clock, random, segmentBytes } = this;
    const memory = memoryStorage();
    if (segmentBytes === undefined) return memory;
    const disk = this.disks.get(director) ?? new SimulatedDisk({ clock, random, latencyMs: () => 0.2 });
    this.disks.set(director, disk);
    const logger = silentLogger;
    return {
      ...memory,
      group: async (group) => ({
        store: new DiskLogStore({
          files: disk.directory(`${group}/log`),
          group,
          clock,
          random,
          logger,
          segmentBytes,
        }),
        snapshots: new DiskSnapshotStore({ files: disk.directory(`${group}/snapshots`), group, logger }),
      }),
    };
  }

  private clientParts(runtime: NodeRuntime, director = 1): StandaloneParts {
    const directors = formatAddress(directorAddress(director));
    return commonParts(checkClient({ ...this.options, tls: NO_TLS, directors }), runtime);
  }

  protected newProcess(): SimulatedProcess {
    return new SimulatedProcess({ clock: this.clock });
  }

  protected runtime(role: NodeRole, id: string, address?: SocketAddress): NodeRuntime & { endpoint: MemoryEndpoint } {
    const identity = testIdentity(role, id);
    const process = this.newProcess();
    const options = { identity, process, ...(address === undefined ? {} : { address }) };
    const endpoint = this.network.createEndpoint(options);
    this.processes.set(endpoint, process);
    return { identity, endpoint, bulkEndpoint: undefined, clock: process, random: this.random, logger: this.logger };
  }
}

function memoryStorage(): DirectorStorage {
  return volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
}

/** The metadata as a director sees it. */
export function metadataOf(director: Director): MetadataStore {
  return (director as unknown as { readonly cluster: { readonly metadata: MetadataStore } }).cluster.metadata;
}

export function registrationOf(worker: Worker): Registration {
  return (worker as unknown as { readonly registration: Registration }).registration;
}

/** The director at which a worker renews its lease. */
export function directorOf(worker: Worker, directors: readonly Director[]): Director {
  const { current } = registrationOf(worker).directors;
  return directors.find(({ address }) => address.port === current?.port) as Director;
}

/** Nothing reads the key material, because the memory network needs none. */
export const NO_TLS = { ca: '', cert: '', key: '' };

export function ids(workers: readonly { readonly id: NodeId }[]): string[] {
  return workers.map((worker) => worker.id).sort();
}
