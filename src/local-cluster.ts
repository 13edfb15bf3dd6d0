import * as v from 'valibot';
import { FlotillaError, formatAddress, type Logger, type NodeRole } from './base/index.js';
import { DevelopmentCa } from './certs/index.js';
import { ClusterClient, type ClusterClientOptions } from './client/index.js';
import { checkOptionTypes, type Options, type OwnOptions, optionGroups } from './config/index.js';
import { Director, type DirectorOptions, type UserGroup } from './director/index.js';
import type { Implementation } from './rpc/index.js';
import { realDateMs } from './system/index.js';
import { grantToWorkers, requiredPermissions, Worker, type WorkerOptions } from './worker/index.js';

/** Options of a cluster within one process. The groups of `Options` apply to all its nodes. */
export interface LocalClusterOptions extends Options {
  /** Number of directors, 1 to 9. Default 1. They keep all data in memory, so a closed one cannot be started again. */
  readonly directors?: number | undefined;
  /** Number of workers at the start. Default 3. */
  readonly workers?: number | undefined;
  /** Returns your own state machines for director `index`, counted from 0. Each is replicated in its own group. */
  readonly groups?: ((index: number) => readonly UserGroup[]) | undefined;
  /** Ids of the clients that may administer the cluster; see `DirectorOptions`. Default: all. */
  readonly operators?: readonly string[] | undefined;
  /** Services of every worker. */
  readonly services: readonly Implementation[];
  /** Returns the tags of worker `index`, counted from 0. Default `{ role: 'worker' }`. */
  readonly tags?: ((index: number) => Readonly<Record<string, string>>) | undefined;
  /** Default: `standardLogger`, which writes warnings, errors and failed handlers to standard error. */
  readonly logger?: Logger | undefined;
}

/** A certificate, its key and the certificate of the authority, as PEM. */
interface NodeTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/**
 * A whole cluster within this process, for tests and first steps. The nodes use real QUIC sockets on 127.0.0.1, and
 * certificates that exist only in memory.
 *
 * ```ts
 * await using cluster = await Cluster.local({ workers: 3, services: [implement(Text, handlers)] });
 * const client = await cluster.client();
 * ```
 */
export class Cluster implements AsyncDisposable {
  readonly directors: readonly Director[];
  private readonly options: LocalClusterOptions;
  private readonly ca: DevelopmentCa;
  private readonly workerList: Worker[] = [];
  private readonly clients = new Set<ClusterClient>();
  /** The permissions that were given to the workers, and the latest request for that. */
  private readonly granted = new Set<string>();
  private granting: Promise<void> = Promise.resolve();
  private workersMade = 0;
  private clientsMade = 0;

  private constructor(options: LocalClusterOptions, ca: DevelopmentCa, directors: readonly Director[]) {
    this.options = options;
    this.ca = ca;
    this.directors = directors;
  }

  /** Starts directors `d1`, `d2`, ... and workers `w1`, `w2`, ... Resolves when all workers are registered. */
  static async local(options: LocalClusterOptions): Promise<Cluster> {
    const byIndex = ['a function of the index of a node', v.function()] as const;
    checkOptionTypes(options, ['services'], {
      directors: ['a number', v.number()],
      workers: ['a number from 0', v.custom((value) => Number(value) >= 0)],
      tags: byIndex,
      groups: byIndex,
    });
    const count = options.directors ?? 1;
    if (!Number.isInteger(count) || count < 1 || count > DIRECTORS_MAX) {
      throw new FlotillaError('OPTION_INVALID', `option directors is ${count}; allowed: 1..${DIRECTORS_MAX}`);
    }
    optionGroups(options, OWN);
    const ca = await DevelopmentCa.timeless();
    const directors: Director[] = [];
    const cluster = new Cluster(options, ca, directors);
    try {
      directors.push(...(await cluster.startDirectors(count)));
      const starting = Array.from({ length: options.workers ?? 3 }, () => cluster.addWorker());
      // After a failure, the workers that are still starting have to be closed too.
      await Promise.allSettled(starting);
      await Promise.all(starting);
    } catch (error) {
      await cluster.close();
      throw error;
    }
    return cluster;
  }

  /** All workers that were started, closed ones included, in start order. */
  get workers(): readonly Worker[] {
    return this.workerList;
  }

  /** Addresses of the directors, for clients and workers. */
  get addresses(): readonly string[] {
    return this.directors.map((director) => formatAddress(director.address));
  }

  /** Connects a new client. It is closed with the cluster. */
  async client(options: Partial<ClusterClientOptions> = {}): Promise<ClusterClient> {
    this.clientsMade += 1;
    const client = await ClusterClient.connect({
      ...(await this.nodeOptions('client', `client${this.clientsMade}`)),
      directors: this.addresses,
      ...options,
    });
    this.clients.add(client);
    return client;
  }

  /** Starts one more worker. Its id is `w` and the next number, unless `options` has one. */
  async addWorker(options: Partial<WorkerOptions> = {}): Promise<Worker> {
    checkOptionTypes(options, []);
    const index = this.workersMade;
    this.workersMade += 1;
    await this.grant(requiredPermissions(options.services ?? this.options.services));
    const worker = await Worker.start({
      // Workers with ids such as `thumbs-*` share a certificate.
      ...(await this.nodeOptions('worker', options.id?.replace(/-\*$/, '') ?? `w${index + 1}`)),
      listen: '127.0.0.1:0',
      join: this.addresses,
      tags: this.options.tags?.(index) ?? { role: 'worker' },
      services: this.options.services,
      ...options,
    });
    this.workerList.push(worker);
    return worker;
  }

  /** Issues a certificate for a node that is not started by this class. */
  async tls(role: NodeRole, id: string): Promise<NodeTls> {
    const { certPem, keyPem } = await this.ca.issue({ role, id });
    return { ca: this.ca.certPem, cert: certPem, key: keyPem };
  }

  /** Closes the clients, then the workers, then the directors. Idempotent. */
  async close(): Promise<void> {
    await Promise.all([...this.clients].map((client) => client.close()));
    await Promise.all(this.workerList.map((worker) => worker.close()));
    await Promise.all(this.directors.map((director) => director.close()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Gives all workers the permissions that actors, partitions and schedules need. */
  private async grant(rights: readonly string[]): Promise<void> {
    const [operator] = this.options.operators ?? ['*'];
    if (operator === undefined || rights.length === 0) return;
    if (rights.some((right) => !this.granted.has(right))) {
      for (const right of rights) this.granted.add(right);
      this.granting = this.granting.then(async () => {
        const node = await this.nodeOptions('client', operator.replace(/\*$/, 'operator'));
        const client = await ClusterClient.connect({ ...node, directors: this.addresses });
        await grantToWorkers(client.admin, [...this.granted]).finally(() => client.close());
      });
    }
    await this.granting;
  }

  /** Every director listens on a free port. Once all ports are known, the directors found the cluster. */
  private async startDirectors(count: number): Promise<Director[]> {
    const peers: Record<string, string> = {};
    const known = Promise.withResolvers<Record<string, string>>();
    // If every director fails before it asks for its peers, nothing else handles the rejection.
    known.promise.catch(() => undefined);
    const groups = Array.from({ length: count }, (_, index) => this.options.groups?.(index) ?? []);
    if (new Set(groups.flat().map(({ machine }) => machine)).size < groups.flat().length) {
      throw new FlotillaError(
        'OPTION_INVALID',
        'option groups returns a state machine twice; create one for each director',
      );
    }
    const starting = Array.from({ length: count }, async (_, index) => {
      const id = `d${index + 1}`;
      const node = await this.nodeOptions('director', id);
      const withOthers = (own: string) => {
        peers[id] = own;
        if (Object.keys(peers).length === count) known.resolve(peers);
        return known.promise;
      };
      const operators = this.options.operators ?? ['*'];
      return await Director.start({
        ...node,
        listen: '127.0.0.1:0',
        peers: withOthers,
        groups: groups[index],
        operators,
        workersMayCall: true,
      });
    });
    for (const start of starting) start.catch((error: unknown) => known.reject(error));
    const outcomes = await Promise.allSettled(starting);
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    const started = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value] : []));
    if (failed === undefined) return started;
    await Promise.all(started.map((director) => director.close()));
    throw failed.reason;
  }

  private async nodeOptions(role: NodeRole, id: string): Promise<Options & Pick<DirectorOptions, 'tls' | 'logger'>> {
    const { logger } = this.options;
    // The TLS libraries use the real date, so the certificate has to cover both that and a test's fake date.
    const notAfter = new Date(Math.max(realDateMs(), Date.now()) + CERTIFICATE_LIFETIME_MS);
    const { certPem, keyPem } = await this.ca.issue({ role, id, notBefore: new Date(0), notAfter });
    return { ...optionGroups(this.options, OWN), tls: { ca: this.ca.certPem, cert: certPem, key: keyPem }, logger };
  }
}

/** Largest number of directors that can found a cluster. */
const DIRECTORS_MAX = 9;

const OWN: OwnOptions<LocalClusterOptions> = {
  directors: true,
  groups: true,
  operators: true,
  workers: true,
  services: true,
  tags: true,
  logger: true,
};

const CERTIFICATE_LIFETIME_MS = 365 * 86_400_000;
