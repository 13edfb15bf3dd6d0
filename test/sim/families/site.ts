import { loadJobBroker } from '../../../src/director/jobs.js';
import type { ClusterClient, Director, Worker } from '../../../src/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';
import { familyHandlers } from './handlers.js';
import type { History } from './history.js';
import { TENANTS, type Tenant, WORKER_COUNT } from './program.js';

const DIRECTOR_COUNT = 3;
/** Most of a run is spent waiting for jobs to expire, where fewer heartbeats save CPU time. */
const OPTIONS = { raft: { heartbeatIntervalMs: 750, electionTimeoutMs: 1_500 }, gossip: { probeIntervalMs: 5_000 } };
const SEGMENT_BYTES = 64 * 1024;

/** The nodes on which a program runs. A killed node is replaced immediately. */
export class Site {
  readonly cluster: SimulatedCluster;
  readonly clients: Readonly<Record<Tenant | 'operator', ClusterClient>>;
  private readonly history: History;
  private readonly directors: Director[];
  private readonly workers: Worker[];
  private workersStarted = 0;

  private constructor(cluster: SimulatedCluster, directors: Director[], history: History) {
    this.cluster = cluster;
    this.directors = directors;
    this.history = history;
    this.clients = { ann: cluster.client('ann'), bob: cluster.client('bob'), operator: cluster.client('operator') };
    this.workers = Array.from({ length: WORKER_COUNT }, () => this.startWorker());
  }

  static async start(seed: number, history: History): Promise<Site> {
    await Promise.all([loadJobBroker(), loadJobRunner()]);
    const cluster = new SimulatedCluster(`families-${seed}`, OPTIONS, SEGMENT_BYTES);
    const site = new Site(cluster, await cluster.directors(DIRECTOR_COUNT), history);
    const { admin } = site.clients.operator;
    await cluster.run(admin.setAccess('worker:*', ['call:*']));
    for (const [tenant, permissions] of Object.entries(TENANTS)) {
      await cluster.run(admin.setAccess(`client:${tenant}`, permissions));
    }
    await cluster.clock.advance(1_000);
    return site;
  }

  async leader(): Promise<Director> {
    const isLeading = (director: Director) => director.group(0).leadership.isLeading;
    await this.cluster.until(() => this.directors.some(isLeading));
    return this.directors.find(isLeading)!;
  }

  killWorker(at: number): void {
    this.history.workerKillsMs.push(this.cluster.clock.nowMs());
    this.kill(this.workers[at]!);
    this.workers[at] = this.startWorker();
  }

  async killLeader(): Promise<void> {
    const { cluster, directors } = this;
    const leader = await this.leader();
    const at = directors.indexOf(leader);
    this.kill(leader);
    cluster.diskOf(leader).kill();
    const restarted = await cluster.run(cluster.restarted(at + 1, DIRECTOR_COUNT));
    await cluster.run(restarted.begin());
    directors[at] = restarted;
  }

  private kill(node: object): void {
    this.cluster.kill(node);
    this.cluster.process(node).kill();
  }

  private startWorker(): Worker {
    const handlers = familyHandlers(this.history, () => this.cluster.process(worker));
    const worker: Worker = this.cluster.worker(`w${++this.workersStarted}`, [handlers]);
    return worker;
  }
}
