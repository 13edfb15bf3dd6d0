import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { destination, pino } from 'pino';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { DevelopmentCa } from '../../../src/entries/certs.js';
import { ClusterClient, type DirectorOptions, type Options } from '../../../src/index.js';
import { Network } from './network.js';
import { ChaosNode } from './node.js';
import type { NodePlan } from './node-process.js';
import { type ChaosTransport, transportOptions } from './transports.js';

export interface ChaosClusterOptions {
  readonly directors: number;
  readonly workers: number;
  readonly seed: string;
  readonly transport: ChaosTransport;
  /** The directory for data, logs and the lists of executed calls. */
  readonly dir: string;
  readonly onWrong: (message: string) => void;
}

/** Directors and workers in separate processes, which reach each other only through the proxies of `network`. */
export class ChaosCluster {
  readonly network: Network;
  readonly directors: readonly ChaosNode[];
  readonly workers: readonly ChaosNode[];
  /** Where the directors serve etcd clients. */
  readonly etcdAddresses: readonly string[];
  private readonly addresses: readonly string[];
  private readonly logDir: string;
  private readonly tls: (role: 'client', id: string) => Promise<DirectorOptions['tls']>;
  private readonly clients: ClusterClient[] = [];

  private constructor(
    network: Network,
    nodes: readonly ChaosNode[],
    addresses: { readonly own: readonly string[]; readonly etcd: readonly string[] },
    logDir: string,
    tls: ChaosCluster['tls'],
  ) {
    this.logDir = logDir;
    this.network = network;
    this.directors = nodes.filter(({ role }) => role === 'director');
    this.workers = nodes.filter(({ role }) => role === 'worker');
    this.addresses = addresses.own;
    this.etcdAddresses = addresses.etcd;
    this.tls = tls;
  }

  /** Resolves when all nodes are ready. */
  static async start(options: ChaosClusterOptions): Promise<ChaosCluster> {
    const { directors, workers, seed, transport, dir, onWrong } = options;
    const ca = await DevelopmentCa.ephemeral();
    const tls = async (role: 'director' | 'worker' | 'client', id: string): Promise<DirectorOptions['tls']> => {
      const { certPem, keyPem } = await ca.issue({ role, id });
      return { ca: ca.certPem, cert: certPem, key: keyPem };
    };
    const network = new Network(seed, transport);
    const ids = [...idsOf('d', directors), ...idsOf('w', workers)];
    const ports = await freePorts('127.0.0.1', ids.length * 4 + directors);
    const places = new Map<string, Place>();
    for (const [index, id] of ids.entries()) {
      const [port, bulkPort, proxyPort, bulkProxyPort] = ports.slice(index * 4) as [number, number, number, number];
      const host = network.addHost(id);
      await network.add(id, port, host, proxyPort);
      await network.add(id, bulkPort, host, bulkProxyPort);
      places.set(id, { listen: `${host}:${port}`, bulkPort, address: `127.0.0.1:${proxyPort}`, bulkProxyPort });
    }
    const founders = ids.slice(0, directors);
    const etcd = new Map(founders.map((id, index) => [id, `127.0.0.1:${ports[ids.length * 4 + index]}`]));
    const peers = Object.fromEntries(founders.map((id) => [id, places.get(id)?.address ?? '']));
    for (const part of ['data', 'logs', 'executed']) mkdirSync(join(dir, part), { recursive: true });
    const nodes: ChaosNode[] = [];
    for (const [id, { listen, bulkPort, address, bulkProxyPort }] of places) {
      const role = id in peers ? 'director' : 'worker';
      const common = { id, listen, bulkPort, advertise: address, tls: await tls(role, id) };
      const own =
        role === 'director'
          ? { ...DIRECTOR, peers, dataDir: join(dir, 'data', id), etcd: etcd.get(id) }
          : { join: Object.values(peers) };
      const executedFile = join(dir, 'executed', id);
      const plan: NodePlan = {
        role,
        id,
        bulkProxyPort,
        executedFile,
        options: { ...common, ...own, transport: { ...TRANSPORT, ...transportOptions(transport, nodes.length) } },
      };
      nodes.push(new ChaosNode(plan, join(dir, 'logs', `${id}.log`), onWrong));
    }
    const addresses = { own: Object.values(peers), etcd: [...etcd.values()] };
    const cluster = new ChaosCluster(network, nodes, addresses, join(dir, 'logs'), tls);
    // A paused process would not notice that this one has ended.
    process.once('exit', () => {
      for (const node of nodes) void node.kill();
    });
    for (const node of nodes) node.start();
    await Promise.all(nodes.map((node) => node.ready()));
    return cluster;
  }

  get nodes(): readonly ChaosNode[] {
    return [...this.directors, ...this.workers];
  }

  async client(id: string, transport: NonNullable<Options['transport']>): Promise<ClusterClient> {
    const tls = await this.tls('client', id);
    const logger = pino({ base: { role: 'client', id } }, destination(join(this.logDir, `${id}.log`)));
    const client = await ClusterClient.connect({
      directors: this.addresses,
      tls,
      transport,
      connectTimeoutMs: 60_000,
      logger,
    });
    this.clients.push(client);
    return client;
  }

  /** Resolves to false if a client has not closed in time. */
  async closeClients(): Promise<boolean> {
    const closed = Promise.all(this.clients.splice(0).map((client) => client.close())).then(() => true);
    return await Promise.race([closed, sleep(CLOSE_MS, false, { ref: false })]);
  }

  async close(): Promise<void> {
    await this.closeClients();
    await Promise.all(this.nodes.map((node) => node.kill()));
    await this.network.close();
  }
}

interface Place {
  readonly listen: string;
  readonly bulkPort: number;
  /** Through a proxy. */
  readonly address: string;
  readonly bulkProxyPort: number;
}

function idsOf(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index + 1}`);
}

const CLOSE_MS = 30_000;

/** Small, so that segment rollover, snapshots and compaction are exercised. */
const DIRECTOR: Options = {
  raft: { persistence: { segmentBytes: 2 ** 20 }, snapshot: { logEntries: 2_000, keepEntries: 500 } },
};

/** Network-sized datagrams, with which transfers use long packets on `@matrixai/quic`. */
const TRANSPORT = { datagramBytesMax: 1_350 };
