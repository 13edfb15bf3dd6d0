import type { Logger, NodeRole, Prng, SocketAddress } from '../../../src/base/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import { type SimulatedClock, testIdentity } from '../../../src/testing/index.js';
import { FallbackEndpoint } from '../../../src/transport/fallback/index.js';
import type { StartTcpProbe, TcpProbe } from '../../../src/transport/fallback/tcp-probe.js';
import type { Connection } from '../../../src/transport/index.js';
import type { MemoryConnection } from '../../../src/transport/memory/connection.js';
import type { MemoryEndpoint } from '../../../src/transport/memory/endpoint.js';
import type { MemoryNetwork } from '../../../src/transport/memory/index.js';
import type { CpuQuota } from './cpu-quota.js';
import { MeteredProbe } from './metered-probe.js';
import { MeteredProcess } from './metered-process.js';
import { MeteredStack } from './metered-stack.js';
import type { Protocol } from './prices.js';
import type { Scenario } from './scenario.js';

/** What the hosts of a cluster share. */
export interface HostContext {
  readonly scenario: Scenario;
  readonly clock: SimulatedClock;
  readonly random: Prng;
  readonly networks: Readonly<Record<Protocol, MemoryNetwork>>;
  loggerOf(id: string): Logger;
  hostAt(address: SocketAddress): Host;
  /** `way` is a protocol, or `probe`. */
  onDial(from: Host, to: Host, way: string, hasCompleted: () => boolean): void;
}

/** The place where one node runs: its address and quota, and its current process with the sockets of a real node. */
export class Host {
  readonly role: NodeRole;
  readonly id: string;
  readonly address: SocketAddress;
  readonly quota: CpuQuota;
  /** After {@link kill}, this is the next process. */
  process: MeteredProcess;
  protected readonly context: HostContext;
  private endpoints: MemoryEndpoint[] = [];
  /** The probes that the current process has received. */
  private readonly probes: MeteredProbe[] = [];
  private earlierCpuMs = 0;

  constructor(context: HostContext, role: NodeRole, number: number, quota: CpuQuota) {
    this.context = context;
    this.role = role;
    this.id = `${role[0]}${number}`;
    this.address = { host: `10.${SUBNETS[role]}.${Math.floor(number / 256)}.${number % 256}`, port: PORT };
    this.quota = quota;
    this.process = new MeteredProcess(context.clock, quota);
  }

  /** Returns a function that gives the mean number of cores that its processes have used since this call. */
  startMeter(): () => number {
    const { clock } = this.context;
    const cpuMs = (): number => this.earlierCpuMs + this.process.cpuMs;
    const start = { atMs: clock.nowMs(), cpuMs: cpuMs() };
    return () => (cpuMs() - start.cpuMs) / (clock.nowMs() - start.atMs);
  }

  pause(): void {
    this.process.pause();
    for (const endpoint of this.endpoints) endpoint.standStill();
  }

  resume(): void {
    for (const endpoint of this.endpoints) endpoint.goOn();
    this.process.resume();
  }

  /** Like SIGKILL. The kernel resets the TCP connections, while QUIC peers receive nothing. */
  kill(): void {
    this.process.kill();
    for (const probe of this.probes.splice(0)) probe.reset();
    for (const endpoint of this.endpoints.splice(0)) {
      for (const { protocol, other } of endpoint.connections() as Iterable<MemoryConnection>) {
        if (protocol === 'tcp') other?.receive([{ type: 'refused', message: 'ECONNRESET', reason: 'CONNECTION_LOST' }]);
      }
      endpoint.vanish();
    }
    this.earlierCpuMs += this.process.cpuMs;
    this.process = new MeteredProcess(this.context.clock, this.quota);
  }

  /** Opens the sockets that `openNode` opens for the scenario's protocol. */
  protected openRuntime(): NodeRuntime {
    const { context, process: clock } = this;
    const { protocol } = context.scenario;
    const logger = context.loggerOf(this.id);
    const udp = this.openEndpoint('quic', PORT);
    const parts =
      protocol === 'tcp'
        ? { whyNoQuic: 'transport.protocol is "tcp"', udp, tcp: this.openEndpoint('tcp', PORT) }
        : { quic: udp, tcp: protocol === 'auto' ? this.openEndpoint('tcp', PORT) : undefined };
    const probe: StartTcpProbe = (_from, to, done) => this.probe(context.hostAt(to), done);
    return {
      identity: udp.identity,
      endpoint: new FallbackEndpoint({ ...parts, probe, clock, logger }),
      bulkEndpoint: protocol === 'tcp' ? undefined : this.openEndpoint('quic', BULK_PORT),
      clock,
      random: context.random.fork(`${this.id} at ${clock.nowMs()}`),
      logger,
    };
  }

  private probe(server: Host, done: (failure?: string) => void): TcpProbe {
    const network = this.context.networks.tcp.options;
    const probe = new MeteredProbe(network, this.process, done);
    this.context.onDial(this, server, 'probe', () => probe.isAnswered);
    network.clock.setTimer(2 * network.latencyMs, () => {
      if (server.endpoints.length === 0) probe.refuse();
      else {
        server.probes.push(probe);
        probe.accept(server.process);
      }
    });
    return probe;
  }

  private openEndpoint(protocol: Protocol, port: number): MemoryEndpoint {
    const { context, process } = this;
    const onDial = (connection: Connection): void =>
      context.onDial(this, context.hostAt(connection.remote), protocol, () => connection.peer !== undefined);
    const endpoint = context.networks[protocol].createEndpoint({
      identity: testIdentity(this.role, this.id),
      address: { host: this.address.host, port },
      process,
      stack: new MeteredStack(protocol, process, onDial),
    });
    this.endpoints.push(endpoint);
    return endpoint;
  }
}

const SUBNETS: Readonly<Record<NodeRole, number>> = { director: 1, worker: 2, client: 3 };
const PORT = 7_400;
const BULK_PORT = 7_500;
