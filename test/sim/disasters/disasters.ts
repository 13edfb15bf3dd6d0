import type { Prng } from '../../../src/base/index.js';
import type { Machine } from '../whole/machine.js';
import { History } from './history.js';
import { unregisteredWorker, useOf } from './invariants.js';
import { AppWorker, ForeignDirector, type SiteDirector, Stranger, Visitor } from './machines.js';
import type { Site } from './site.js';
import type { DisasterWorld } from './world.js';

export const DISASTER_KINDS = ['restore', 'abandon', 'recover', 'rebuild', 'restart', 'wipe', 'reuse', 'cut'] as const;
export type DisasterKind = (typeof DISASTER_KINDS)[number];

/** The disasters that can happen at a site. Some need a majority that survives one director. */
export function kindsAt({ isInMemory, ids }: Site): readonly DisasterKind[] {
  if (isInMemory) return ['restart'];
  if (ids.length === 1) return ['restore', 'abandon', 'rebuild'];
  return DISASTER_KINDS.filter((kind) => kind !== 'restart');
}

/** Each method plays one disaster, and what the operator does about it. Afterwards all directors serve again. */
export class Disasters implements Record<DisasterKind, () => Promise<void>> {
  /** No further disaster follows the next one. */
  isLast = false;
  private readonly world: DisasterWorld;
  private readonly site: Site;
  private readonly random: Prng;
  private readonly backups: { readonly bytes: Buffer; readonly history: History }[] = [];

  constructor(world: DisasterWorld, site: Site) {
    this.world = world;
    this.site = site;
    this.random = world.random.fork('disasters');
  }

  /** Any backup of the run is restored, perhaps for the second time. A worker may have joined since. */
  async restore(): Promise<void> {
    const { world, site, random, backups } = this;
    if (backups.length === 0 || random.chance(0.5))
      backups.push({ bytes: await site.backup(), history: world.current });
    if (world.workers.length < 3 && random.chance(0.5)) this.addWorker();
    await world.run(500 + random.float() * 4_000);
    const backup = this.any(backups);
    const directors = site.founders(this.nextHistory('restored'));
    for (const director of directors) await world.finish('"restore"', director.restore(backup.bytes));
    this.setWrongClocks(directors, backup.history);
    await this.replaceCluster('restore', () => site.start(directors));
  }

  /** The operator abandons a restored cluster, and starts the original again, whose revisions are lower. */
  async abandon(): Promise<void> {
    const { world, site, random } = this;
    const original = [...world.directors];
    await this.restore();
    await world.run(random.float() * 6_000);
    await this.replaceCluster('abandon the restore', () => {
      // The original cannot know what has run in the restored cluster, and may run that again.
      for (const runs of [world.jobs, world.ticks]) runs.forgetSince(world.current.beganMs[0] ?? 0);
      return site.start(original);
    });
  }

  /** A majority is lost, and the survivor lacks the latest writes. It may be the former leader. */
  async recover(): Promise<void> {
    const { world, site, random } = this;
    const survivor = this.any(world.directors);
    const others = world.directors.filter((director) => director !== survivor);
    const heal = this.isolate(survivor, others);
    await world.run(random.float() * 5_000);
    await this.replaceCluster('recover', async () => {
      heal();
      this.setWrongClocks([survivor], survivor.history);
      await world.finish('"recover"', survivor.recover(this.nextHistory('recovered')));
      await site.start([survivor]);
      await site.grow();
    });
  }

  /** All disks are lost without a backup. The new cluster knows nothing of the old one, so its revisions may be lower. */
  async rebuild(): Promise<void> {
    const { world, site } = this;
    const directors = site.founders(new History(`cluster ${world.histories.length + 1} (rebuilt)`, []));
    for (const director of directors) director.setClockError(-DAY_MS);
    await this.replaceCluster('rebuild', async () => {
      await site.start(directors);
      await site.grant();
    });
  }

  /** Directors without data directories restart. */
  async restart(): Promise<void> {
    const { site } = this;
    await this.replaceCluster('restart', async () => {
      const directors = site.founders(this.nextHistory('restarted'));
      this.setWrongClocks(directors, undefined);
      await site.start(directors);
      await site.grant();
    });
  }

  /**
   * A director restarts with its old options and an empty disk, and a new client is given only its address. Most often
   * it is the one that bootstrapped the cluster alone, if there is one.
   */
  async wipe(): Promise<void> {
    const { world, site, random } = this;
    const founder = world.directors.find(({ plan: { addresses } }) => Object.keys(addresses).length === 0);
    const lost = founder !== undefined && random.chance(0.8) ? founder : this.any(world.directors);
    lost.kill();
    await world.run(random.float() ** 2 * 12_000);
    const wiped = new Stranger(world, { ...lost.plan, history: new History('the wiped cluster', []) });
    const visitor = new Visitor(world, [lost.advertised]);
    wiped.start();
    visitor.start();
    await this.watch(6_000, () => {
      const use = visitor.hasJoined ? 'has answered a new client' : useOf(wiped);
      return use && `${lost.id} has lost its data, and ${use}`;
    });
    if (!wiped.hasReportedLoss) world.checks.fail(`${lost.id} does not report that it has lost its data`);
    for (const machine of [wiped, visitor]) machine.retire();
    await world.operator.perform(`replace ${lost.id}`, async () => {
      await site.remove(lost);
      await site.grow();
    });
  }

  /**
   * A director of another cluster gets the address of a stopped one, and may have its id too. The others then restart one at
   * a time, or stop together if no node was configured with that address.
   */
  async reuse(): Promise<void> {
    const { world, site, random } = this;
    const unconfigured = world.directors.find(({ advertised }) => !world.configured.includes(advertised));
    const stopped = unconfigured ?? this.any(world.directors);
    const foreign = await this.foreignDirector(random.chance(0.5) ? stopped.id : 'd9');
    const stay = (ms: number) =>
      this.watch(ms, () => {
        const use = useOf(foreign);
        return use && `a director of another cluster at the address of ${stopped.id} ${use}`;
      });
    stopped.kill();
    foreign.host = stopped.host;
    foreign.start();
    const others = world.directors.filter((director) => director !== stopped);
    const isTogether = unconfigured !== undefined && random.chance(0.5);
    for (const group of isTogether ? [others] : others.map((director) => [director])) {
      await stay(1_000 + random.float() * 2_000);
      for (const director of group) director.kill();
      await stay(1_000 + random.float() * (isTogether ? 12_000 : 6_000));
      for (const director of group) director.start();
    }
    await stay(3_000);
    if (foreign.failures.length > 0) world.checks.fail(`the other cluster has failed: ${foreign.failures[0]}`);
    foreign.retire();
    stopped.start();
    await site.awaitDirectors();
  }

  /** Only the path between one client or worker and the leader is cut, in one direction or both, beyond the idle timeout. */
  async cut(): Promise<void> {
    const { world, random } = this;
    const leader = world.leader as SiteDirector;
    const node = random.chance(0.6) ? this.any(world.clients) : this.any(world.workers);
    const ways: [Machine, Machine][] = [
      [node, leader],
      [leader, node],
    ];
    const ends = (random.chance(0.6) ? ways : [this.any(ways)]).map(([from, to]) => world.cut(from, to));
    const fault = `only the path between ${node.id} and the leader ${leader.id} is cut`;
    world.harmlessFault = fault;
    await this.watch(15_000 + random.float() * 20_000, () => {
      const problem = unregisteredWorker(world);
      return problem && `${problem}, although ${fault}`;
    });
    world.harmlessFault = undefined;
    for (const end of ends) end();
  }

  addWorker(): void {
    const { world } = this;
    const worker = new AppWorker(world, 'worker', `w${world.workers.length + 1}`);
    world.workers.push(worker);
    worker.start();
  }

  /** Stops the cluster, and lets `begin` start the next. One node may miss all that, because it is paused or cut off. */
  private async replaceCluster(order: string, begin: () => Promise<void>): Promise<void> {
    const { world, site, random } = this;
    const comeBack = random.chance(0.5) ? this.removeNode() : undefined;
    await world.operator.perform(order, async () => {
      await site.stop({ isPolite: random.chance(0.3) });
      await world.run(ARRIVED_MS + (random.chance(0.7) ? 0 : random.float() * 15_000));
      await begin();
    });
    if (comeBack === undefined) return;
    await world.run(random.float() ** 2 * 8_000);
    comeBack();
  }

  /** Returns a function that brings the node back. */
  private removeNode(): () => void {
    const { world, random } = this;
    const node = this.any<Machine>([...world.clients, ...world.workers]);
    if (random.chance(0.5)) return this.isolate(node, world.directors);
    node.pause();
    return () => node.resume();
  }

  /** Returns a stopped director that has bootstrapped its own cluster elsewhere, with the same access rules. */
  private async foreignDirector(id: string): Promise<ForeignDirector> {
    const { world, site } = this;
    const history = new History('the other cluster', []);
    const foreign = new ForeignDirector(world, {
      id,
      host: world.newHost(),
      history,
      addresses: {},
      isInMemory: false,
    });
    foreign.start();
    await site.grant([foreign.advertised]);
    foreign.kill();
    return foreign;
  }

  /**
   * Gives the first directors of a history the wrong clocks that they have to tolerate. One of three may show any time. All may
   * be behind if they start from the data of the highest history, unless a later restore has to exceed the result.
   */
  private setWrongClocks(directors: readonly SiteDirector[], source: History | undefined): void {
    const { world, random } = this;
    const isHighest = world.histories.every(({ revision }) => revision <= (source?.revision ?? -1));
    if (this.isLast && isHighest && random.chance(0.5)) {
      for (const director of directors) director.setClockError(-DAY_MS);
    } else if (directors.length >= 3 && random.chance(0.5)) {
      this.any(directors).setClockError(this.any([-DAY_MS, DAY_MS]));
    }
  }

  private nextHistory(origin: string): History {
    const { histories } = this.world;
    return new History(`cluster ${histories.length + 1} (${origin})`, [...histories]);
  }

  /** Cuts a machine off from others. Returns a function that ends this. */
  private isolate(machine: Machine, others: readonly Machine[]): () => void {
    const ends = others.flatMap((other) => [this.world.cut(machine, other), this.world.cut(other, machine)]);
    return () => {
      for (const end of ends) end();
    };
  }

  /** Lets time pass, during which `violation` must find none. */
  private async watch(forMs: number, violation: () => string | undefined): Promise<void> {
    const { world } = this;
    for (const endMs = world.nowMs + forMs; world.nowMs < endMs; await world.run(LOOK_MS)) {
      const wrong = violation();
      if (wrong !== undefined) world.checks.fail(wrong);
    }
  }

  private any<T>(items: readonly T[]): T {
    return items[this.random.int(items.length)] as T;
  }
}

/** The last packets of a stopped cluster have arrived after this time. */
const ARRIVED_MS = 300;
const DAY_MS = 86_400_000;
const LOOK_MS = 50;
