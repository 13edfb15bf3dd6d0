import type { ClusterAdmin } from '../../../src/admin/index.js';
import { grantToWorkers, requiredPermissions } from '../../../src/worker/index.js';
import { PORT } from '../whole/machine.js';
import { stateOf } from '../whole/recovery.js';
import type { History } from './history.js';
import { AppWorker, SiteDirector, Visitor } from './machines.js';
import type { DisasterWorld } from './world.js';

/** The hosts of the directors, which stay the same, and what an operator does there by the book. */
export class Site {
  readonly isInMemory: boolean;
  /** By the id of the director. */
  readonly hosts = new Map<string, string>();
  private readonly world: DisasterWorld;

  constructor(world: DisasterWorld, size: number, isInMemory: boolean) {
    this.world = world;
    this.isInMemory = isInMemory;
    for (let number = 1; number <= size; number += 1) this.hosts.set(`d${number}`, world.newHost());
  }

  get ids(): string[] {
    return [...this.hosts.keys()];
  }

  addressOf(id: string): string {
    return `${this.world.options.hasNames ? `${id}.sim` : this.hosts.get(id)}:${PORT}`;
  }

  /** Returns stopped directors with empty disks, which bootstrap one cluster. */
  founders(history: History, ids = this.ids): SiteDirector[] {
    const peers = ids.map((id) => `${id}=${this.addressOf(id)}`);
    return ids.map((id) => this.newDirector(id, history, ids.length > 1 ? { peers } : {}));
  }

  /** Starts directors in place of the stopped ones, and waits until they serve. */
  async start(directors: readonly SiteDirector[]): Promise<void> {
    const { world } = this;
    world.directors.splice(0, world.directors.length, ...directors);
    for (const director of directors) director.start();
    await this.awaitDirectors();
  }

  /** Stops all directors, with SIGTERM or SIGKILL. */
  async stop({ isPolite }: { readonly isPolite: boolean }): Promise<void> {
    const { world } = this;
    const drains = isPolite ? world.directors.map((director) => director.drain(1_000)) : [];
    await world.finish('the drain of the directors', Promise.all(drains));
    for (const director of world.directors) director.kill();
    world.current.stoppedMs = world.nowMs;
  }

  /** Adds each director that the cluster lacks, with an empty disk. */
  async grow(): Promise<void> {
    const { world } = this;
    for (const id of this.ids.filter((each) => !world.directors.some((director) => director.id === each))) {
      const join = world.directors.map(({ advertised }) => advertised);
      const director = this.newDirector(id, world.current, { join });
      await this.order(`member add ${id}`, (admin) => admin.addDirector(id, this.addressOf(id)));
      world.directors.push(director);
      director.start();
      await this.order(`member promote ${id}`, (admin) => admin.promoteDirector(id));
    }
    await this.awaitDirectors();
  }

  async remove(director: SiteDirector): Promise<void> {
    const { directors } = this.world;
    await this.order(`member remove ${director.id}`, (admin) => admin.removeDirector(director.id));
    directors.splice(directors.indexOf(director), 1);
  }

  /** Gives workers the permissions for their actors and schedules. */
  async grant(addresses?: readonly string[]): Promise<void> {
    const permissions = requiredPermissions(new AppWorker(this.world, 'worker', 'any').services());
    await this.order('access set', (admin) => grantToWorkers(admin, permissions), addresses);
  }

  backup(): Promise<Buffer> {
    return this.order('backup', async (admin) => {
      const chunks: Buffer[] = [];
      for await (const chunk of admin.backup()) chunks.push(Buffer.from(chunk));
      return Buffer.concat(chunks);
    });
  }

  async awaitDirectors(): Promise<void> {
    const { world } = this;
    const isReady = (): boolean => world.leader !== undefined && world.directors.every(({ isServing }) => isServing);
    await world.demand(START_MS, () => (isReady() ? undefined : `not all directors serve: ${stateOf(world)}`));
  }

  /** Runs a command in a new process. */
  private async order<T>(
    what: string,
    run: (admin: ClusterAdmin) => Promise<T>,
    addresses: readonly string[] = this.world.directors.filter(({ isUp }) => isUp).map(({ advertised }) => advertised),
  ): Promise<T> {
    const { world } = this;
    const visitor = new Visitor(world, addresses);
    visitor.start();
    await world.demand(START_MS, () => (visitor.hasJoined ? undefined : `"${what}" reaches no director`));
    const admin = visitor.client?.admin as ClusterAdmin;
    const result = await world.finish(`"${what}"`, run(admin));
    await world.finish(`the end of "${what}"`, Promise.resolve(visitor.client?.close()));
    visitor.kill();
    return result;
  }

  private newDirector(id: string, history: History, addresses: SiteDirector['plan']['addresses']): SiteDirector {
    const host = this.hosts.get(id) as string;
    return new SiteDirector(this.world, { id, host, history, addresses, isInMemory: this.isInMemory });
  }
}

const START_MS = 30_000;
