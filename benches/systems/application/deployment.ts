import type { Burst } from '../../harness/burst.js';
import type { CertificateFiles } from '../../harness/certificates.js';
import { Child, type Launcher } from '../../harness/child.js';
import type { Figure } from '../../harness/row.js';
import type { Entries } from '../flotilla/entries.js';
import { TRANSPORTS } from '../flotilla/transport.js';
import { threadsCpuUs } from '../raft/process-cpu.js';
import { measureOneCall } from '../rpc/one-call.js';
import type { TlsMaterial } from '../types.js';
import type { Load } from './node-process.js';
import { type Direction, HOST, type Hub, type Member } from './stack.js';

export interface MeasuredBurst extends Burst {
  /** Of all processes. */
  readonly cpuUs: number;
  readonly clientCpuUs: number;
}

/** The processes of one system: a client, workers, and a director or broker if it has one. */
export class Deployment {
  /** The column in the results. */
  readonly name: string;
  private readonly system: string;
  private readonly entries: Entries;
  private readonly children: Child[] = [];
  private readonly serverPids: number[] = [];
  private client: Child | undefined;
  private hubPort = 0;
  private launcher: Launcher = [];

  constructor(name: string, system: string, entries: Entries) {
    this.name = name;
    this.system = system;
    this.entries = entries;
  }

  get hasHub(): boolean {
    return this.system in TRANSPORTS || this.system === 'nats';
  }

  get hasOrders(): boolean {
    return this.system !== 'https';
  }

  get hasStreams(): boolean {
    return this.system in TRANSPORTS || this.system === 'https';
  }

  async start(certificates: CertificateFiles, workers: number, launcher: Launcher = []): Promise<void> {
    this.launcher = launcher;
    const workerPorts: number[] = [];
    const member = async (role: 'director' | 'worker' | 'client', id: string): Promise<Member> => {
      const { tls, files } = await certificates.issue(role, id);
      return { id, tls, files, hubPort: this.hubPort, workerPorts, entry: this.entries.index };
    };
    if (this.hasHub) {
      const hub = await this.spawn('hub').request<Hub>('startHub', await member('director', 'hub'));
      this.hubPort = hub.port;
      this.serverPids.push(hub.pid);
    }
    const startWorker = async (id: string) => {
      const worker = this.spawn(id);
      const port = await worker.request<number | undefined>('startWorker', await member('worker', id));
      if (port !== undefined) workerPorts.push(port);
      this.serverPids.push(worker.pid ?? 0);
    };
    await Promise.all(Array.from({ length: workers }, (_, i) => startWorker(`worker-${i + 1}`)));
    this.client = this.spawn('client');
    await this.client.request('startClient', await member('client', 'client'));
  }

  run(load: Load, durationMs: number): Promise<MeasuredBurst> {
    return this.measure('run', { load, durationMs });
  }

  /** Measures one stream. Rejects unless the receiver has counted exactly `sizeBytes`. */
  async transfer(direction: Direction, sizeBytes: number): Promise<Figure[]> {
    const { elapsedMs, cpuUs, clientCpuUs } = await this.measure('transfer', { direction, sizeBytes });
    const megabytes = sizeBytes / 1e6;
    return [
      { metric: 'throughput', value: (1_000 * megabytes) / elapsedMs, unit: 'MB/s' },
      { metric: 'cpuUsPerMB', value: cpuUs / megabytes, unit: 'us' },
      { metric: 'clientCpuUsPerMB', value: clientCpuUs / megabytes, unit: 'us' },
    ];
  }

  /** Measures a new process that makes one call. Only for a system with a hub. */
  runOneCall(files: TlsMaterial): Promise<Figure[]> {
    return measureOneCall({ system: this.system, address: `${HOST}:${this.hubPort}` }, files, this.entries.client);
  }

  async stop(): Promise<void> {
    await Promise.all(this.children.map((child) => child.stop()));
  }

  private async measure(method: 'run' | 'transfer', args: object): Promise<MeasuredBurst> {
    const { client } = this;
    if (client?.pid === undefined) throw new Error(`${this.name} has not started`);
    const serversBeforeUs = this.serversCpuUs();
    const clientBeforeUs = threadsCpuUs(client.pid);
    await client.request(method, args);
    const cpuOfServersUs = this.serversCpuUs() - serversBeforeUs;
    const clientCpuUs = threadsCpuUs(client.pid) - clientBeforeUs;
    return { cpuUs: clientCpuUs + cpuOfServersUs, clientCpuUs, ...(await client.request<Burst>('result')) };
  }

  private serversCpuUs(): number {
    return this.serverPids.reduce((sum, pid) => sum + threadsCpuUs(pid), 0);
  }

  private spawn(id: string): Child {
    const child = new Child(`${this.name} ${id}`, './node-process.js', import.meta.url, [this.system], this.launcher);
    this.children.push(child);
    return child;
  }
}
