import type { Burst } from '../../harness/burst.js';
import type { CertificateFiles } from '../../harness/certificates.js';
import { Child, type Launcher, machineMs } from '../../harness/child.js';
import type { Figure } from '../../harness/row.js';
import type { Entries } from '../flotilla/entries.js';
import { TRANSPORTS } from '../flotilla/transport.js';
import { familyCpuUs, threadsCpuUs } from '../raft/process-cpu.js';
import { measureOneCall } from '../rpc/one-call.js';
import type { TlsMaterial } from '../types.js';
import type { EchoPayload, Load } from './node-process.js';
import { type Direction, type Extras, HOST, type Hub, type Member } from './stack.js';
import type { TokenLoad, TokenSchedule } from './tokens.js';
import { VARIANTS } from './variants.js';

interface Cost {
  /** Of all processes. */
  readonly cpuUs: number;
  readonly clientCpuUs: number;
  /** Of the front if there is one, and otherwise of the workers with their pools. */
  readonly servingCpuUs: number;
  /** The full garbage collections of the client and the workers. */
  readonly fullCollections: number;
}

export interface MeasuredBurst extends Burst, Cost {}

/** The time for a schedule to reach the worker before its first token is due. */
const TOKENS_DELAY_MS = 20;

/** The processes of one system: a client, workers, and a director or broker if it has one. */
export class Deployment {
  /** The column in the results. */
  readonly name: string;
  /** The name of a system or of a variant. */
  private readonly configuration: string;
  private readonly system: string;
  private readonly entries: Entries;
  private readonly extras: Extras;
  private readonly children: Child[] = [];
  private readonly serverPids: number[] = [];
  private workers: readonly Child[] = [];
  private startedClient: Child | undefined;
  private front: Child | undefined;
  private hubPort = 0;
  private launcher: Launcher = [];

  constructor(name: string, configuration: string, entries: Entries, extras: Extras = {}) {
    this.name = name;
    this.configuration = configuration;
    this.system = VARIANTS[configuration]?.of ?? configuration;
    this.entries = entries;
    this.extras = extras;
  }

  private get hasHub(): boolean {
    return this.system in TRANSPORTS || this.system === 'flotilla' || this.system === 'nats';
  }

  /** The options of a variant do not reach the one-call process. */
  get hasOneCall(): boolean {
    return this.hasHub && !(this.configuration in VARIANTS);
  }

  get hasOrders(): boolean {
    return this.system !== 'https';
  }

  get hasStreams(): boolean {
    return this.system in TRANSPORTS || this.system === 'https';
  }

  /** Whether the system has calls with images, and token streams. */
  get hasMedia(): boolean {
    return this.hasStreams || this.system === 'grpc-js';
  }

  async start(certificates: CertificateFiles, workers: number, launcher: Launcher = []): Promise<void> {
    this.launcher = launcher;
    const workerPorts: number[] = [];
    let frontPort = 0;
    const member = async (role: 'director' | 'worker' | 'client', id: string): Promise<Member> => {
      const { tls, files } = await certificates.issue(role, id);
      return {
        ...this.extras,
        id,
        tls,
        files,
        hubPort: this.hubPort,
        workerPorts,
        frontPort,
        entry: this.entries.index,
      };
    };
    if (this.hasHub) {
      const hub = await this.spawn('hub').request<Hub>('startHub', await member('director', 'hub'));
      this.hubPort = hub.port;
      this.serverPids.push(hub.pid);
    }
    this.workers = Array.from({ length: workers }, (_, i) => this.spawn(`worker-${i + 1}`));
    const startWorker = async (worker: Child, i: number): Promise<number | undefined> =>
      worker.request('startWorker', await member('worker', `worker-${i + 1}`));
    const ports = await Promise.all(this.workers.map(startWorker));
    workerPorts.push(...ports.filter((port) => port !== undefined));
    this.serverPids.push(...this.workers.map(({ pid }) => pid ?? 0));
    if (this.extras.front !== undefined) {
      this.front = this.spawn('front');
      frontPort = await this.front.request('startFront', await member('client', 'front'));
      this.serverPids.push(this.front.pid ?? 0);
    }
    this.startedClient = this.spawn('client');
    await this.client.request('startClient', await member('client', 'client'));
  }

  /** Makes the client and each worker keep this many small records alive. */
  async fillHeaps(records: number): Promise<void> {
    await Promise.all([this.client, ...this.workers].map((child) => child.request('fillHeap', records)));
  }

  /** Rejects unless the echo returns exactly its message. */
  checkEcho(payload: EchoPayload): Promise<void> {
    return this.client.request('checkEcho', payload);
  }

  run(load: Load, durationMs: number): Promise<MeasuredBurst> {
    return this.measure('run', { load, durationMs });
  }

  /** Measures one stream. Rejects unless the receiver has counted exactly `sizeBytes`. */
  async transfer(direction: Direction, sizeBytes: number): Promise<Figure[]> {
    const { elapsedMs, cpuUs, clientCpuUs, fullCollections } = await this.measure('transfer', { direction, sizeBytes });
    const megabytes = sizeBytes / 1e6;
    return [
      { metric: 'throughput', value: (1_000 * megabytes) / elapsedMs, unit: 'MB/s' },
      { metric: 'cpuUsPerMB', value: cpuUs / megabytes, unit: 'us' },
      { metric: 'clientCpuUsPerMB', value: clientCpuUs / megabytes, unit: 'us' },
      { metric: 'fullGcsPer100MB', value: (100 * fullCollections) / megabytes, unit: 'GCs' },
    ];
  }

  /**
   * Opens token streams, and measures them after a lead-in. Opening and ending them is not measured, because its share
   * would depend on the length of a round. Rejects unless every token arrives once and in order.
   */
  async streamTokens(load: TokenLoad, leadInMs: number, durationMs: number): Promise<MeasuredBurst> {
    await this.client.request('openTokens', load.streams);
    const worker = this.workers[0] as Child;
    await this.measureTokens(worker, load, leadInMs);
    const burst = await this.measureTokens(worker, load, durationMs);
    await worker.request('endTokens');
    await this.client.request('closeTokens');
    return burst;
  }

  /** Measures a new process that makes one call. Requires `hasOneCall`. */
  runOneCall(files: TlsMaterial): Promise<Figure[]> {
    return measureOneCall({ system: this.system, address: `${HOST}:${this.hubPort}` }, files, this.entries.client);
  }

  async stop(): Promise<void> {
    await Promise.all(this.children.map((child) => child.stop()));
  }

  private get client(): Child {
    if (this.startedClient === undefined) throw new Error(`${this.name} has not started`);
    return this.startedClient;
  }

  private async measure(method: 'run' | 'transfer', args: object): Promise<MeasuredBurst> {
    const cost = await this.costOf(() => this.client.request(method, args));
    return { ...cost, ...(await this.client.request<Burst>('result')) };
  }

  private async measureTokens(worker: Child, load: TokenLoad, durationMs: number): Promise<MeasuredBurst> {
    const tokensPerStream = Math.ceil((load.tokensPerSecond * durationMs) / 1_000);
    const schedule: TokenSchedule = { ...load, tokensPerStream, startMs: machineMs() + TOKENS_DELAY_MS };
    const cost = await this.costOf(async () => {
      await worker.request('emitTokens', schedule);
      await this.client.request('awaitTokens', tokensPerStream);
    });
    return { ...cost, ...(await this.client.request<Burst>('takeTokens', schedule)) };
  }

  private async costOf(work: () => Promise<void>): Promise<Cost> {
    const clientPid = this.client.pid ?? 0;
    const collectionsBefore = await this.fullCollections();
    const serversBeforeUs = this.serversCpuUs();
    const servingBeforeUs = this.servingCpuUs();
    const clientBeforeUs = threadsCpuUs(clientPid);
    await work();
    const cpuOfServersUs = this.serversCpuUs() - serversBeforeUs;
    const clientCpuUs = threadsCpuUs(clientPid) - clientBeforeUs;
    const servingCpuUs = this.servingCpuUs() - servingBeforeUs;
    const fullCollections = (await this.fullCollections()) - collectionsBefore;
    return { cpuUs: clientCpuUs + cpuOfServersUs, clientCpuUs, servingCpuUs, fullCollections };
  }

  private async fullCollections(): Promise<number> {
    const counts = [this.client, ...this.workers].map((child) => child.request<number>('fullCollections'));
    return (await Promise.all(counts)).reduce((sum, count) => sum + count, 0);
  }

  private serversCpuUs(): number {
    return this.serverPids.reduce((sum, pid) => sum + threadsCpuUs(pid), 0);
  }

  private servingCpuUs(): number {
    const processes = this.front === undefined ? this.workers : [this.front];
    return processes.reduce((sum, { pid }) => sum + familyCpuUs(pid ?? 0), 0);
  }

  private spawn(id: string): Child {
    const args = [this.configuration];
    const child = new Child(`${this.name} ${id}`, './node-process.js', import.meta.url, args, this.launcher);
    this.children.push(child);
    return child;
  }
}
