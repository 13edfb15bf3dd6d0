import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { Index } from '../../../examples/search/service.js';
import { ClusterClient, type ClusterClientOptions, ensureNodeCertificate } from '../../../src/index.js';
import { CURRENT } from '../../compat/releases.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import { Tally } from './services.js';
import type { PrintedSpan } from './setup.js';

export type Protocol = 'quic' | 'tcp';

/** A director and workers of `services.ts`, as processes with default options, and a client. */
export class Deployment {
  /** The running workers, by id. */
  readonly workers = new Map<string, Started>();
  client!: ClusterClient;
  private readonly sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  private readonly protocol: Protocol;
  private director = '';
  private workersMade = 0;

  constructor(protocol: Protocol) {
    this.protocol = protocol;
    // The services import the compiled modules, so the package would be a second copy.
    this.sandbox.main = CURRENT.main;
    this.sandbox.env = { FLOTILLA_PROTOCOL: protocol };
  }

  /** Starts two workers, which get their permissions from the command in the guide. */
  async start(): Promise<void> {
    const certificates = await this.sandbox.run(['certs', 'init']);
    expect(certificates.code, certificates.stderr).to.equal(0);
    const director = this.sandbox.start(['director', '--id', 'd1', '--in-memory', '--listen', '127.0.0.1:0']);
    [, this.director = ''] = await director.sees(/ready role=director id=d1 address=(\S+)/);
    this.client = await this.connect();
    await this.grant();
    await Promise.all([this.addWorker(), this.addWorker()]);
    await this.balanced();
  }

  async stop(): Promise<void> {
    await this.client?.close();
    await Promise.all([...this.workers.keys()].map((id) => this.killWorker(id)));
    await this.sandbox.clean();
  }

  async connect(options: Partial<ClusterClientOptions> = {}): Promise<ClusterClient> {
    const tls = await ensureNodeCertificate({ dir: join(this.sandbox.dir, 'certs'), role: 'client', id: 'client' });
    return await ClusterClient.connect({
      directors: this.director,
      tls,
      transport: { protocol: this.protocol },
      ...options,
    });
  }

  /** Starts a worker, and waits for its ready line. */
  async addWorker(): Promise<void> {
    const id = `w${++this.workersMade}`;
    const worker = this.spawnWorker(id);
    this.workers.set(id, worker);
    await worker.sees(/^flotilla: ready/m);
  }

  spawnWorker(id: string, env: Readonly<Record<string, string>> = {}): Started {
    const modules = ['--service', pathOf('services.js'), '--setup', pathOf('setup.js')];
    const args = ['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', this.director, ...modules];
    return this.sandbox.start(args, { WORKER_ID: id, ...env });
  }

  async drainWorker(id: string): Promise<void> {
    const { code, stderr } = await this.remove(id).signal('SIGTERM');
    expect(code, stderr).to.equal(0);
  }

  async killWorker(id: string): Promise<void> {
    await this.remove(id).signal('SIGKILL');
  }

  /** The worker that answers for each partition of the search index. */
  indexOwners(): Promise<string[]> {
    return ownersOf(Index.count, (partition, options) =>
      Index.at(this.client, { partition }).query({ text: '', limit: 1 }, options),
    );
  }

  /** Waits until each running worker answers for an equal share of both services. */
  async balanced(): Promise<void> {
    const tallyOwners = () =>
      ownersOf(Tally.count, (partition, options) => Tally.at(this.client, { partition }).read(undefined, options));
    const isEven = (owners: readonly string[]): boolean =>
      this.workers.keys().every((id) => {
        const share = owners.filter((owner) => owner === id).length;
        return share === owners.length / this.workers.size;
      });
    await until(async () => isEven(await this.indexOwners()) && isEven(await tallyOwners()));
  }

  /** The spans that the running workers have printed. */
  spans(): PrintedSpan[] {
    const matches = [...this.workers.values()].flatMap(({ stdout }) => [...stdout.matchAll(/^span (.*)\n/gm)]);
    return matches.map(([, json = '']) => JSON.parse(json));
  }

  private async grant(): Promise<void> {
    const [, command = ''] = /^flotilla (access grant .*)$/m.exec(readProjectFile(GUIDE)) ?? expect.fail('no command');
    const words = command.replaceAll("'", '').split(' ');
    const forTally = words
      .filter((word) => word.includes(Index.name))
      .map((word) => word.replace(Index.name, Tally.name));
    const { code, stderr } = await this.sandbox.run([...words, ...forTally, '--connect', this.director]);
    expect(code, stderr).to.equal(0);
  }

  private remove(id: string): Started {
    const worker = this.workers.get(id) ?? expect.fail(`${id} is not running`);
    this.workers.delete(id);
    return worker;
  }
}

/** Call options that add the worker of each attempt to `workers`. */
export function recordingWorkers(workers: string[]) {
  return { onHeaders: ({ worker = '' }: Readonly<Record<string, string>>) => void workers.push(worker) };
}

type PartitionCall = (partition: number, options: ReturnType<typeof recordingWorkers>) => Promise<unknown>;

function ownersOf(count: number, call: PartitionCall): Promise<string[]> {
  const ownerOf = async (_: unknown, partition: number): Promise<string> => {
    const workers: string[] = [];
    await call(partition, recordingWorkers(workers));
    return workers.at(-1) ?? expect.fail('the reply names no worker');
  };
  return Promise.all(Array.from({ length: count }, ownerOf));
}

function pathOf(file: string): string {
  return fileURLToPath(new URL(file, import.meta.url));
}

const GUIDE = 'book/src/guide/partitions.md';
