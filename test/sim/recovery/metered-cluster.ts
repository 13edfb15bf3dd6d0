import { type Logger, Prng, type SocketAddress, silentLogger } from '../../../src/base/index.js';
import { createMemoryNetwork, SimulatedClock } from '../../../src/testing/index.js';
import { CpuQuota } from './cpu-quota.js';
import type { Host, HostContext } from './host.js';
import { ClientHost, DirectorHost, WorkerHost } from './nodes.js';
import type { Scenario } from './scenario.js';

export interface Dial {
  /** Who dials whom and how, such as `worker>director quic`. */
  readonly kind: string;
  readonly hasCompleted: () => boolean;
}

/** The cores that each node uses in an idle cluster. */
export type IdleUse = Readonly<Record<'directors' | 'workers', readonly number[]>>;

/** Three directors, the workers and a client, which pay for their work with CPU time. */
export class MeteredCluster implements HostContext {
  readonly scenario: Scenario;
  readonly clock = new SimulatedClock({ isClosedWorld: true });
  readonly random: Prng;
  readonly networks: HostContext['networks'];
  readonly directors: readonly DirectorHost[];
  readonly workers: readonly WorkerHost[];
  readonly client: ClientHost;
  /** All handshakes and TCP probes that were started. */
  readonly dials: Dial[] = [];
  private readonly log: ((line: string) => void) | undefined;
  private readonly limits = new Map<CpuQuota, number>();
  private crash: Error | undefined;

  constructor(scenario: Scenario, log?: (line: string) => void) {
    const { clock } = this;
    this.scenario = scenario;
    this.log = log;
    this.random = new Prng(scenario.seed);
    const network = { clock, random: this.random.fork('network'), latencyMs: LATENCY_MS };
    this.networks = {
      quic: createMemoryNetwork({ ...network, refusesUnusedPorts: false }),
      tcp: createMemoryNetwork({ ...network, earlyData: false }),
    };
    const shared = new CpuQuota(clock);
    const quota = (isShared: boolean): CpuQuota => (isShared ? shared : new CpuQuota(clock));
    this.directors = [1, 2, 3].map(
      (number) => new DirectorHost(this, 'director', number, quota(scenario.quota !== 'own')),
    );
    this.workers = Array.from(
      { length: scenario.workers },
      (_, at) => new WorkerHost(this, 'worker', at + 1, quota(scenario.quota === 'shared')),
    );
    this.client = new ClientHost(this, 'client', 1, quota(false));
  }

  get leader(): DirectorHost | undefined {
    return this.directors.find(({ isLeading }) => isLeading);
  }

  start(hosts: readonly (DirectorHost | WorkerHost | ClientHost)[]): void {
    for (const host of hosts) {
      host.run(this.directors).catch((cause: unknown) => {
        this.crash ??= new Error(`${host.id} has failed with ${String(cause)}`, { cause });
      });
    }
  }

  /** Sets the quotas of the scenario. A node with its own quota gets that of the busiest node of its role. */
  limit(idle: IdleUse): void {
    const { quota: scope, headroom } = this.scenario;
    const add = (hosts: readonly Host[], used: readonly number[]): void => {
      const cores = scope === 'own' ? Math.max(...used) : used.reduce((a, b) => a + b) / used.length;
      for (const { quota } of hosts) this.limits.set(quota, (this.limits.get(quota) ?? 0) + headroom * cores);
    };
    add(this.directors, idle.directors);
    if (scope !== 'directors') add(this.workers, idle.workers);
    this.scaleLimits(1);
  }

  /** Sets the quotas to a fraction of those of the scenario. */
  scaleLimits(fraction: number): void {
    for (const [quota, cores] of this.limits) quota.limit(fraction * cores);
  }

  /** Lets virtual time pass. @throws Error if a node has failed */
  async run(ms: number): Promise<void> {
    await this.clock.advance(ms);
    if (this.crash !== undefined) throw this.crash;
  }

  hostAt({ host }: SocketAddress): Host {
    return [...this.directors, ...this.workers].find(({ address }) => address.host === host) ?? this.client;
  }

  onDial(from: Host, to: Host, way: string, hasCompleted: () => boolean): void {
    this.dials.push({ kind: `${from.role}>${to.role} ${way}`, hasCompleted });
    this.loggerOf(from.id).debug({ to: to.id, way }, 'dial');
  }

  loggerOf(id: string): Logger {
    const { log, clock } = this;
    if (log === undefined) return silentLogger;
    const at = (level: string) => (fields: object, message: string) =>
      log(`${Math.round(clock.nowMs())} ms ${id} ${level}: ${message} ${JSON.stringify(fields)}`);
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  }
}

const LATENCY_MS = 0.2;
