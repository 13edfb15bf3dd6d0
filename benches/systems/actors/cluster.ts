import { BenchCertificates } from '../../harness/certificates.js';
import { Child } from '../../harness/child.js';
import type { Member } from './node-process.js';

/** A director, a client and the workers that have the actors and partitions. */
export class ActorCluster {
  readonly children: Child[] = [];
  client!: Child;
  worker!: Child;
  private readonly certificates = new BenchCertificates();
  private director = '';

  async start(): Promise<void> {
    this.director = await this.child('d1').request<string>('startDirector', await this.member('director', 'd1'));
    this.client = this.child('client');
    await this.client.request('startClient', await this.member('client', 'operator'));
    this.worker = await this.addWorker('w1');
  }

  async addWorker(id: string): Promise<Child> {
    const worker = this.child(id);
    await worker.request('startWorker', await this.member('worker', id));
    return worker;
  }

  async stop(): Promise<void> {
    for (const child of this.children.reverse()) await child.stop();
  }

  private child(name: string): Child {
    const child = new Child(name, './node-process.js', import.meta.url);
    this.children.push(child);
    return child;
  }

  private async member(role: 'director' | 'worker' | 'client', id: string): Promise<Member> {
    return { id, tls: await this.certificates.issue(role, id), director: this.director };
  }
}
