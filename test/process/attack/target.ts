import dgram from 'node:dgram';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type NodeId, type NodeRole, nodeId, parseAddress, type SocketAddress } from '../../../src/base/index.js';
import { peerMemoryBytesMax } from '../../../src/config/endpoint-settings.js';
import { parseOptions } from '../../../src/config/index.js';
import { systemClock, systemRandom } from '../../../src/entries/system.js';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { ClassScheduler, createQuicEndpoint, RpcChannel, type TransportOptions } from '../../../src/node/standalone.js';
import { systemMemoryBytes } from '../../../src/system/index.js';
import type { TlsPem } from '../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../src/transport/quic/index.js';
import { BUILTIN_SERVICES, type Outcome, PUBLIC_API, Sandbox, type Started } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import { holdsWithin, PATIENT_MS } from './attack.js';

/** Small enough that the nodes get the minimum budget. */
const SHARE = 0.001;
/** The memory that peers may make each node use. */
export const BUDGET_BYTES = peerMemoryBytesMax(
  parseOptions({ network: { bufferMemoryShare: SHARE } }),
  systemMemoryBytes(),
);

/**
 * A heap limit that matches the small budget, as in a container. With the limit of a large machine, the heap grows to four
 * times the live data before it is collected, and that garbage alone can exceed the budget.
 */
const HEAP = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --max-old-space-size=512` };

/** The services of the workers: the examples, and a method that holds its message until the caller leaves. */
const SERVICES = `
import { defineService, implement, unary } from '${PUBLIC_API}';
export { BUILTIN_SERVICES } from '${BUILTIN_SERVICES}';
const store = async (file, { signal }) => {
  if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve));
  return file.length;
};
export const archive = implement(defineService('archive', { store: unary() }), { store });
`;

const LISTEN = ['--listen', '127.0.0.1:0', '--log-level', 'warn', '--exit-with-parent'];

const CONFIG = `
network.bufferMemoryShare = ${SHARE}
transport.longPackets = "directors"
`;
const PATIENT_CONFIG = `${CONFIG}
lease.ttlMs = ${PATIENT_MS}
rpc.silenceMs = ${PATIENT_MS}
raft.diskStallMs = ${PATIENT_MS}
`;

export interface TargetOptions {
  /** Whether timeouts are long enough for a slow machine. Those that defend a node always have their defaults. */
  readonly isPatient: boolean;
}

/** A node of the attacked cluster, as an attacker knows it. */
export interface Victim {
  readonly role: NodeRole;
  readonly id: NodeId;
  readonly address: SocketAddress;
  readonly process: Started;
}

/** A cluster of real processes on loopback: the director `d1` and the workers `w1` and `w2`. */
export class Target {
  readonly sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  /** Where the director serves etcd clients. */
  etcd: SocketAddress = { host: '', port: 0 };
  /** Where the director serves its dashboard and its metrics. */
  http: SocketAddress = { host: '', port: 0 };
  readonly nodes = new Map<string, Victim>();
  private readonly config: string;
  private readonly retryForMs: number;
  private readonly services = this.sandbox.file('services.mjs', SERVICES);
  private readonly endpoints: QuicEndpoint[] = [];
  private readonly silentSocket = dgram.createSocket('udp4');

  private constructor(isPatient: boolean) {
    this.retryForMs = isPatient ? PATIENT_MS : 0;
    this.config = this.sandbox.file('attacked.toml', isPatient ? PATIENT_CONFIG : CONFIG);
  }

  static async start({ isPatient }: TargetOptions): Promise<Target> {
    const target = new Target(isPatient);
    const { sandbox } = target;
    await new Promise<void>((resolve) => target.silentSocket.bind(0, '127.0.0.1', resolve));
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '2']);
    const doors = ['--etcd', '0', '--http', '127.0.0.1:0'];
    const director = await target.add('d1', ['director', '--id', 'd1', '--data', 'data', ...doors]);
    const [, etcd = ''] = await director.process.sees(/^flotilla: ready .* etcd=(\S+)/m);
    const [, http = ''] = await director.process.sees(/^flotilla: ready .* dashboard=http:\/\/([^/\s]+)/m);
    target.etcd = parseAddress(etcd);
    target.http = parseAddress(http);
    await Promise.all(['w1', 'w2'].map((id) => target.addWorker(id)));
    return target;
  }

  async addWorker(id: string): Promise<void> {
    await this.certificate('worker', id);
    await this.add(id, ['worker', '--id', id, '--join', this.directors, '--service', this.services]);
  }

  get directors(): string {
    return formatted(this.node('d1').address);
  }

  /** An address that receives datagrams and never answers. */
  get silentAddress(): SocketAddress {
    return { host: '127.0.0.1', port: this.silentSocket.address().port };
  }

  get certificates(): string {
    return join(this.sandbox.dir, 'certs');
  }

  node(id: string): Victim {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  /** A certificate from the cluster's CA that an attacker has obtained. */
  async certificate(role: 'client' | 'worker', id: string): Promise<TlsPem> {
    const files = await ensureNodeCertificate({ dir: this.certificates, role, id });
    const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file, 'utf8'));
    return { ca: ca ?? '', cert: cert ?? '', key: key ?? '' };
  }

  /** The socket of an attacker with a certificate. `close` closes it. */
  async endpoint(role: 'client' | 'worker', id: string, transport: TransportOptions = {}): Promise<QuicEndpoint> {
    const endpoint = (await createQuicEndpoint({
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      transport,
      scheduler: () => new ClassScheduler(),
      listen: { host: '127.0.0.1', port: 0 },
      tls: await this.certificate(role, id),
    })) as QuicEndpoint;
    this.endpoints.push(endpoint);
    return endpoint;
  }

  /** A channel from an attacker's socket to a node. */
  channel(endpoint: QuicEndpoint, node: string): RpcChannel {
    const { role, id, address } = this.node(node);
    return new RpcChannel({
      endpoint,
      identity: endpoint.identity,
      target: { role, id, address },
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
    });
  }

  /** A regular client, which the caller closes. */
  async client(id: string): Promise<ClusterClient> {
    return await ClusterClient.connect({
      directors: [this.directors],
      tls: await this.certificate('client', id),
      connectTimeoutMs: PATIENT_MS,
      rpc: { silenceMs: PATIENT_MS },
    });
  }

  /** Runs `flotilla` against the cluster. Its timeout for connecting is fixed, so a patient target retries. */
  async command(args: readonly string[]): Promise<Outcome> {
    const endMs = performance.now() + this.retryForMs;
    for (;;) {
      const outcome = await this.sandbox.run([...args, '--connect', this.directors]);
      if (outcome.code === 0 || performance.now() > endMs) return outcome;
    }
  }

  /** The ids of the workers that are not suspected, and that clients may use. */
  async aliveWorkers(): Promise<string[]> {
    const { code, stdout, stderr } = await this.command(['members', '--json']);
    if (code !== 0) throw new Error(stderr);
    const members = JSON.parse(stdout) as { id: string; role: string; state: string; liveness?: string }[];
    return members
      .filter(({ role, state, liveness = 'alive' }) => role === 'worker' && state === 'active' && liveness === 'alive')
      .map(({ id }) => id);
  }

  /** The nodes that have exited or hang. An honest client does not notice the loss of one worker. */
  async unreachableNodes(): Promise<string[]> {
    const endpoint = await this.endpoint('client', 'inspector');
    const unreachable: string[] = [];
    for (const [id, node] of this.nodes) {
      const connects = async (): Promise<boolean> => {
        await using channel = this.channel(endpoint, id);
        return await channel.ready(PATIENT_MS).then(
          () => true,
          () => false,
        );
      };
      if (hasExited(node) || !(await holdsWithin(PATIENT_MS, connects))) unreachable.push(id);
    }
    return unreachable;
  }

  /** Samples the memory of all nodes. The returned function stops sampling and returns the largest growth in MiB. */
  watchMemory(): () => number {
    const before = [...this.nodes.values()].map((node) => ({ node, bytes: memoryOf(node) }));
    let growth = 0;
    const look = (): void => {
      for (const { node, bytes } of before) growth = Math.max(growth, memoryOf(node) - bytes);
    };
    const timer = setInterval(look, 50);
    return () => {
      clearInterval(timer);
      look();
      return Math.round(growth / 2 ** 20);
    };
  }

  /** Closes everything that the last attack left open. */
  async endAttack(): Promise<void> {
    await Promise.all(this.endpoints.splice(0).map((endpoint) => endpoint.close()));
  }

  async close(): Promise<void> {
    await this.endAttack();
    await this.sandbox.clean();
    this.silentSocket.close();
  }

  private async add(id: string, args: readonly string[]): Promise<Victim> {
    const process = this.sandbox.start([...args, ...LISTEN, '--config', this.config], HEAP);
    const [, role, , address] = await process.sees(/^flotilla: ready role=(\w+) id=(\S+) address=(\S+)/m);
    const node = { id: nodeId(id), role: role as NodeRole, address: parseAddress(address ?? ''), process };
    this.nodes.set(id, node);
    return node;
  }
}

/** The private (unshared) memory of a node, in bytes. */
function memoryOf(node: Victim): number {
  if (hasExited(node)) return 0; // `unreachableNodes` reports that.
  const status = readFileSync(`/proc/${node.process.child.pid}/status`, 'utf8');
  return Number(/^RssAnon:\s+(\d+) kB$/m.exec(status)?.[1] ?? 0) * 1_024;
}

function hasExited({ process: { child } }: Victim): boolean {
  return child.exitCode !== null || child.signalCode !== null;
}

function formatted({ host, port }: SocketAddress): string {
  return `${host}:${port}`;
}
