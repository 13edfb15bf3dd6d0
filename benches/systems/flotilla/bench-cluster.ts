import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import type { StartArguments } from './cluster-process.js';

/** A cluster of separate processes: one director, several workers and one client process. */
export class BenchCluster {
  readonly director: Child;
  readonly workers: readonly Child[];
  readonly client: Child;
  readonly certificates = new BenchCertificates();
  private readonly rpc: NonNullable<StartArguments['rpc']>;

  constructor(workerCount: number, rpc: BenchCluster['rpc'] = {}) {
    this.rpc = rpc;
    this.director = clusterChild('director');
    this.workers = Array.from({ length: workerCount }, (_, i) => clusterChild(`worker ${i + 1}`));
    this.client = clusterChild('client');
  }

  /** @param strategies one client is connected for each strategy; default `leastConnections` alone */
  async start(strategies?: StartArguments['strategies']): Promise<void> {
    const director = await this.startNodes();
    await this.client.request('startClient', {
      id: 'c1',
      tls: await this.certificates.issue('client', 'c1'),
      director,
      rpc: this.rpc,
      ...(strategies === undefined ? {} : { strategies }),
    } satisfies StartArguments);
  }

  /** Starts all but the client. Resolves with the address of the director. */
  async startNodes(): Promise<string> {
    const { certificates } = this;
    const tls = await certificates.issue('director', 'd1');
    const director = await this.director.request<string>('startDirector', { id: 'd1', tls });
    for (const [i, worker] of this.workers.entries()) {
      const id = `w${i + 1}`;
      await worker.request('startWorker', { id, tls: await certificates.issue('worker', id), director, rpc: this.rpc });
    }
    return director;
  }

  /** Requests a number from every worker and returns the sum. */
  async sumOfWorkers(method: 'cpu' | 'calls'): Promise<number> {
    return (await this.ofWorkers(method)).reduce((sum, value) => sum + value, 0);
  }

  ofWorkers(method: 'cpu' | 'calls' | 'rssMb'): Promise<number[]> {
    return Promise.all(this.workers.map((worker) => worker.request<number>(method)));
  }

  async stop(): Promise<void> {
    await this.client.stop();
    await Promise.all(this.workers.map((worker) => worker.stop()));
    await this.director.stop();
  }
}

function clusterChild(name: string): Child {
  return new Child(name, './cluster-process.js', import.meta.url);
}
