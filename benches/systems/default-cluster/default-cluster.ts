import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BenchCertificates } from '../../harness/certificates.js';
import { within } from '../../harness/deadline.js';
import { CLIENT_CERTIFICATE, podOf, Thumbnails, WORKER_CERTIFICATE } from '../fleet/application.js';
import { sumOf } from '../fleet/totals.js';
import { makeDataDirectory } from '../raft/data-directory.js';
import { freeLowPorts } from '../raft/free-port.js';
import { type ActivityRates, measureActivity } from './activity.js';
import type { ClusterState } from './health.js';
import type {
  ClientRequest,
  ClientState,
  DirectorRequest,
  DirectorState,
  NodeCounts,
  WorkerRequest,
  WorkerState,
} from './messages.js';
import { ObservedNode } from './observed-node.js';

/** Three directors with data directories, workers and a client. Each is a process that has the default options. */
export class DefaultCluster {
  /** All processes that were ever started, including killed ones. */
  readonly nodes: ObservedNode<unknown>[] = [];
  readonly workers: ObservedNode<WorkerState>[] = [];
  directors: ObservedNode<DirectorState>[] = [];
  private client: ObservedNode<ClientState> | undefined;
  private readonly plan: Plan;

  private constructor(plan: Plan) {
    this.plan = plan;
  }

  /** Chooses addresses and issues certificates, but starts no process. `entry` is the URL of the package. */
  static async prepare(entry: string): Promise<DefaultCluster> {
    const certificates = new BenchCertificates();
    const directors = (await freeLowPorts(3)).map((port) => `127.0.0.1:${port}`);
    const peers = Object.fromEntries(directors.map((address, index) => [`d${index + 1}`, address]));
    const dir = await makeDataDirectory();
    const requests = Object.entries(peers).map(async ([id, listen]) => {
      return { id, listen, peers, dataDir: join(dir, id), tls: await certificates.issue('director', id) };
    });
    return new DefaultCluster({
      entry,
      dir,
      directors: await Promise.all(requests),
      worker: { directors, tls: await certificates.issue('worker', WORKER_CERTIFICATE) },
      client: { directors, tls: await certificates.issue('client', CLIENT_CERTIFICATE) },
    });
  }

  /** Spawns all processes without waiting for any of them. */
  start(workers: number): void {
    this.startDirectors();
    this.addWorkers(workers);
    this.client = this.spawn('client');
    void this.client.start('startClient', this.plan.client);
  }

  addWorkers(count: number): void {
    for (let added = 0; added < count; added += 1) {
      const { id, tags } = podOf('thumbnails', this.workers.length);
      const request: WorkerRequest = { ...this.plan.worker, id, tags, methods: Object.keys(Thumbnails.methods) };
      const worker = this.spawn<WorkerState>(id);
      this.workers.push(worker);
      void worker.start('startWorker', request);
    }
  }

  async killLeader(): Promise<void> {
    const leader = this.directors.find(({ state }) => state?.isLeader);
    if (leader === undefined) throw new Error('the directors have no leader to kill');
    this.directors = this.directors.filter((director) => director !== leader);
    await leader.kill();
  }

  /** Kills the running directors, and spawns all three with their addresses and data. */
  async restartDirectors(): Promise<void> {
    await Promise.all(this.directors.map((director) => director.kill()));
    this.startDirectors();
  }

  state(): ClusterState {
    return {
      directors: this.directors.map(({ state }) => state),
      workers: this.workers.map(({ state }) => state),
      client: this.client?.state,
    };
  }

  /** The totals since the start. A killed process contributes its last answer. */
  async counts(): Promise<NodeCounts> {
    // If all nodes collected their metrics concurrently, they would starve the directors.
    for (const node of this.running()) await within(ANSWER_LIMIT_MS, 'the counts', node.updateCounts());
    return {
      handshakes: sumOf(this.nodes, ({ counts }) => counts.handshakes),
      failedHandshakes: sumOf(this.nodes, ({ counts }) => counts.failedHandshakes),
      lostLeases: sumOf(this.nodes, ({ counts }) => counts.lostLeases),
    };
  }

  /** Measures the processes while they are not observed and the client sends no request. All must have started. */
  measureIdle(durationMs: number): Promise<ClusterActivity> {
    const measure = async (): Promise<ClusterActivity> => {
      await Promise.all(this.running().map((node) => node.stopObserving()));
      const end = sleep(durationMs);
      const [directors, workers] = await Promise.all([
        Promise.all(this.directors.map(({ child }) => measureActivity(child, end))),
        Promise.all(this.workers.map(({ child }) => measureActivity(child, end))),
      ]);
      for (const node of this.running()) node.observe();
      return { directors, workers };
    };
    return within(durationMs + ANSWER_LIMIT_MS, 'the CPU times', measure());
  }

  async stop(): Promise<void> {
    // A process writes its CPU profile only if it exits normally.
    await Promise.all(this.running().map((node) => node.stop()));
    await rm(this.plan.dir, { recursive: true });
  }

  private startDirectors(): void {
    this.directors = this.plan.directors.map((request) => {
      const director = this.spawn<DirectorState>(request.id);
      void director.start('startDirector', request);
      return director;
    });
  }

  private spawn<State>(name: string): ObservedNode<State> {
    const node = new ObservedNode<State>(name, this.plan.entry);
    this.nodes.push(node);
    return node;
  }

  private running(): ObservedNode<unknown>[] {
    return this.nodes.filter(({ child }) => !child.hasEnded);
  }
}

export interface ClusterActivity {
  readonly directors: readonly ActivityRates[];
  readonly workers: readonly ActivityRates[];
}

interface Plan {
  readonly entry: string;
  readonly dir: string;
  readonly directors: readonly DirectorRequest[];
  readonly worker: ClientRequest;
  readonly client: ClientRequest;
}

/** A process that does not answer the benchmark within this time is stuck, not merely starved. */
const ANSWER_LIMIT_MS = 120_000;
