import { formatAddress, nodeId, pause, type SocketAddress } from '../../../src/base/index.js';
import type { ClusterClientOptions, Worker } from '../../../src/index.js';
import { startWorkerOn } from '../../../test/sim/cluster/assemble-nodes.js';
import { directorAddress, NO_TLS, SimulatedCluster } from '../../../test/sim/cluster/simulated-cluster.js';
import { CLIENT_CERTIFICATE, type Pod, servicesOf, WORKER_CERTIFICATE, type Work } from './application.js';
import { MeteredClient } from './metered-client.js';
import { MeteredClock, MeteredProcess } from './metered-clock.js';
import { staggered } from './staggered.js';

export type ClientTuning = Pick<ClusterClientOptions, 'balancing'>;

/**
 * A simulated cluster that is set up like `examples/kubernetes`: every node knows three directors and has the default
 * options, and the nodes of a role share a certificate.
 */
export class SimulatedFleet extends SimulatedCluster {
  declare readonly clock: MeteredClock;
  private addresses = 0;

  /** Workers do not gossip, because the member lists of thousands of them do not fit into one process. */
  constructor(seed: string) {
    super(seed, {}, undefined, { clock: new MeteredClock(), latencyMs: LATENCY_MS, refusesUnusedPorts: false });
  }

  /** Resolves when the worker is registered. */
  async startWorker(pod: Pod, work: Work = (durationMs) => pause(this.clock, durationMs)): Promise<Worker> {
    const { id, tags } = pod;
    const runtime = this.runtime('worker', WORKER_CERTIFICATE, this.nextAddress());
    const options = { id, tags, tls: NO_TLS, join: DIRECTORS, services: servicesOf(pod, work) };
    const identity = { ...runtime.identity, id: nodeId(id) };
    return await startWorkerOn({ ...runtime, identity }, options);
  }

  async startClient(tuning: ClientTuning = {}): Promise<MeteredClient> {
    const runtime = this.runtime('client', CLIENT_CERTIFICATE, this.nextAddress());
    const client = new MeteredClient({ ...tuning, tls: NO_TLS, directors: DIRECTORS }, runtime);
    this.endpoints.set(client, runtime.endpoint);
    await client.ready;
    return client;
  }

  /** Starts nodes evenly over one second, so that their timers are not aligned. */
  startMany<Node>(count: number, start: (index: number) => Promise<Node>): Promise<Node[]> {
    return staggered(this.clock, count, 1_000, start);
  }

  /** The real time that the code of a director or client has taken. */
  busyUs(node: object): number {
    return (this.process(node) as MeteredProcess).busyUs;
  }

  protected override newProcess(): MeteredProcess {
    return new MeteredProcess(this.clock);
  }

  private nextAddress(): SocketAddress {
    this.addresses += 1;
    const { addresses } = this;
    return { host: `10.${244 + (addresses >> 16)}.${(addresses >> 8) & 255}.${addresses & 255}`, port: 7_410 };
  }
}

/** The one-way delay of a packet. */
const LATENCY_MS = 0.25;
const DIRECTORS = [1, 2, 3].map((number) => formatAddress(directorAddress(number)));
