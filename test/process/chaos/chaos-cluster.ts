import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { destination, pino } from 'pino';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { connectDirectors, type DirectorClient } from '../../../src/entries/admin.js';
import { DevelopmentCa } from '../../../src/entries/certs.js';
import { ClusterClient, Director, type DirectorOptions, type Options } from '../../../src/index.js';
import { Network } from './network.js';
import { ChaosNode } from './node.js';
import type { NodePlan } from './node-process.js';
import { Operator } from './operator.js';
import { type ChaosTransport, transportOptions } from './transports.js';

export interface ChaosClusterOptions {
  readonly directors: number;
  readonly workers: number;
  readonly seed: string;
  readonly transport: ChaosTransport;
  /** The directory for certificates, data, backups, logs and the lists of executed calls. */
  readonly dir: string;
  readonly onWrong: (message: string) => void;
}

/** Directors and workers in separate processes, which reach each other only through the proxies of `network`. */
export class ChaosCluster {
  readonly network: Network;
  readonly directors: readonly ChaosNode[];
  readonly workers: readonly ChaosNode[];
  readonly operator: Operator;
  /** The directors that clients and workers are given. They learn the others from the cluster. */
  readonly configuredAddresses: readonly string[];
  private readonly options: ChaosClusterOptions;
  private readonly ca: DevelopmentCa;
  private readonly foreign: ChaosNode[] = [];
  private readonly clients: ClusterClient[] = [];

  private constructor(options: ChaosClusterOptions, ca: DevelopmentCa, network: Network, plans: readonly NodePlan[]) {
    this.options = options;
    this.ca = ca;
    this.network = network;
    this.directors = plans.filter(({ role }) => role === 'director').map((plan) => this.nodeOf(plan, plan.id));
    this.workers = plans.filter(({ role }) => role === 'worker').map((plan) => this.nodeOf(plan, plan.id));
    this.operator = new Operator(options.dir, this.directors, { transport: transportOptions(options.transport, 0) });
    this.configuredAddresses = this.directors
      .slice(0, Math.max(2, options.directors - 1))
      .map(({ address }) => address);
    for (const worker of this.workers) worker.formation = { join: this.configuredAddresses };
  }

  /** Opens the proxies. No process runs yet. */
  static async prepare(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const { directors, workers, seed, transport, dir } = options;
    for (const part of ['data', 'logs', 'executed']) mkdirSync(join(dir, part), { recursive: true });
    const ca = await DevelopmentCa.create({ dir: join(dir, 'certs') });
    const network = new Network(seed, transport);
    const ids = [...idsOf('d', directors), ...idsOf('w', workers)];
    const ports = await freePorts('127.0.0.1', ids.length * 4 + directors);
    const plans: NodePlan[] = [];
    for (const [index, id] of ids.entries()) {
      const [port, bulkPort, proxyPort, bulkProxyPort] = ports.slice(index * 4) as [number, number, number, number];
      const host = network.addHost(id);
      await network.add(id, port, host, proxyPort);
      await network.add(id, bulkPort, host, bulkProxyPort);
      const role = index < directors ? 'director' : 'worker';
      const common = {
        id,
        listen: `${host}:${port}`,
        bulkPort,
        advertise: `127.0.0.1:${proxyPort}`,
        tls: await tlsOf(ca, role, id),
        transport: { ...TRANSPORT, ...transportOptions(transport, index) },
      };
      const etcd = `127.0.0.1:${ports[ids.length * 4 + index]}`;
      const own = role === 'director' ? { ...DIRECTOR, dataDir: join(dir, 'data', id), etcd } : {};
      plans.push({ role, id, bulkProxyPort, executedFile: join(dir, 'executed', id), options: { ...common, ...own } });
    }
    return new ChaosCluster(options, ca, network, plans);
  }

  get nodes(): readonly ChaosNode[] {
    return [...this.directors, ...this.workers];
  }

  /** Where the directors serve etcd clients. */
  get etcdAddresses(): string[] {
    return this.directors.map(({ plan }) => String((plan.options as DirectorOptions).etcd));
  }

  /**
   * Resolves when all nodes are ready.
   *
   * @param isGrown whether the cluster begins with one director, to which the others are added
   */
  async start(isGrown: boolean): Promise<void> {
    const { directors, workers, nodes, foreign } = this;
    // A paused process would not notice that this one has ended.
    process.once('exit', () => {
      for (const node of [...nodes, ...foreign]) void node.kill();
    });
    const peers = Object.fromEntries(directors.map(({ id, address }) => [id, address]));
    for (const director of directors) director.formation = { peers };
    for (const node of isGrown ? workers : nodes) node.start();
    if (isGrown) await this.operator.growFrom(directors[0] as ChaosNode);
    await Promise.all(nodes.map((node) => node.ready()));
  }

  /** Starts the only director of another cluster, with the same CA, on the ports of a stopped director. */
  async startForeignDirector(stopped: ChaosNode, id: string): Promise<ChaosNode> {
    const name = `foreign${this.foreign.length + 1}`;
    const own = { id, tls: await tlsOf(this.ca, 'director', id), dataDir: join(this.options.dir, 'data', name) };
    // That cluster begins elsewhere. At this address, its director would look like one that has lost its disk.
    const elsewhere = await Director.start({ ...own, listen: '127.0.0.1:0', logger: pino({ level: 'silent' }) });
    await elsewhere.close();
    // An etcd client cannot tell clusters apart.
    const options = { ...stopped.plan.options, ...own, etcd: undefined };
    const director = this.nodeOf({ ...stopped.plan, id, options }, name);
    this.foreign.push(director);
    director.start();
    await director.ready();
    return director;
  }

  async client(id: string): Promise<ClusterClient> {
    const [port = 0] = await freePorts('127.0.0.1', 1);
    const client = await ClusterClient.connect({
      ...(await this.clientOptions(id)),
      directors: this.configuredAddresses,
      listen: this.network.addClient(id, port),
      connectTimeoutMs: 60_000,
    });
    this.clients.push(client);
    return client;
  }

  /** A new client that knows only this address. The caller closes it. */
  async directorClient(address: string): Promise<DirectorClient> {
    return await connectDirectors({ ...(await this.clientOptions('newcomer')), directors: [address] });
  }

  /** Resolves to false if a client has not closed in time. */
  async closeClients(): Promise<boolean> {
    const closed = Promise.all(this.clients.splice(0).map((client) => client.close())).then(() => true);
    return await Promise.race([closed, sleep(CLOSE_MS, false, { ref: false })]);
  }

  async close(): Promise<void> {
    await this.closeClients();
    await Promise.all([...this.nodes, ...this.foreign].map((node) => node.kill()));
    await this.network.close();
  }

  private nodeOf(plan: NodePlan, logName: string): ChaosNode {
    return new ChaosNode(plan, join(this.options.dir, 'logs', `${logName}.log`), this.options.onWrong);
  }

  private async clientOptions(id: string) {
    const { dir, transport } = this.options;
    return {
      tls: await tlsOf(this.ca, 'client', id),
      transport: transportOptions(transport, this.clients.length),
      logger: pino({ base: { role: 'client', id } }, destination(join(dir, 'logs', `${id}.log`))),
    };
  }
}

async function tlsOf(
  ca: DevelopmentCa,
  role: NodePlan['role'] | 'client',
  id: string,
): Promise<DirectorOptions['tls']> {
  const { certPem, keyPem } = await ca.issue({ role, id });
  return { ca: ca.certPem, cert: certPem, key: keyPem };
}

export function idsOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`);
}

const CLOSE_MS = 30_000;

/** Small, so that segment rollover, snapshots and compaction are exercised. */
const DIRECTOR: Options = {
  raft: { persistence: { segmentBytes: 2 ** 20 }, snapshot: { logEntries: 2_000, keepEntries: 500 } },
};

/** Network-sized datagrams, with which transfers use long packets on `@matrixai/quic`. */
const TRANSPORT = { datagramBytesMax: 1_350 };
