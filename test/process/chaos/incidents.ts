import { setTimeout as sleep } from 'node:timers/promises';
import type { Prng } from '../../../src/base/index.js';
import type { ClusterClient, MetadataLock } from '../../../src/index.js';
import type { ChaosCluster } from './chaos-cluster.js';
import { pick } from './faults.js';
import type { Health } from './health.js';
import { CLIENTS } from './network.js';
import type { ChaosNode } from './node.js';
import type { StoreCopy, Workload } from './use/workload.js';

/**
 * The faults that get a round of their own, because they need an operator, or because any other fault would excuse what they
 * must not cause:
 *
 * - `wipe-first`: the first director of a grown cluster loses its disk, and restarts with its unchanged options
 * - `wipe`: the same for another director
 * - `restore`: all disks are lost, and any earlier backup is restored
 * - `recover`: all disks are lost except that of a lagging director
 * - `reuse`: a director of another cluster with the same CA gets the address of a stopped director
 * - `path`: one client and one worker cannot reach the leader
 */
export const INCIDENT_KINDS = ['wipe-first', 'wipe', 'restore', 'recover', 'reuse', 'path'] as const;

export type IncidentKind = (typeof INCIDENT_KINDS)[number];

/** All incidents but a restore need a majority that remains without one director. */
export function directorsNeededFor(kind: string): number {
  return kind !== 'restore' && INCIDENT_KINDS.includes(kind as IncidentKind) ? 3 : 1;
}

/** The parts of a run that an incident uses. */
export interface Scene {
  readonly cluster: ChaosCluster;
  readonly health: Health;
  readonly workload: Workload;
  fail(message: string): void;
  /** Waits for a condition. The run fails if that takes too long. */
  demand(what: string, isSo: () => boolean | Promise<boolean>): Promise<void>;
}

/** Causes incidents in a healthy cluster that is in use, and repairs it. */
export class Incidents {
  readonly counts = new Map<IncidentKind, number>();
  private readonly scene: Scene;
  private readonly kinds: readonly IncidentKind[];
  private readonly backups: { readonly file: string; readonly copy: StoreCopy }[] = [];
  private lockCount = 0;

  constructor(scene: Scene, kinds: readonly IncidentKind[]) {
    this.scene = scene;
    this.kinds = kinds;
  }

  get hasAppliedAll(): boolean {
    return this.counts.size === this.kinds.length;
  }

  get canApply(): boolean {
    return this.possibleKinds().length > 0;
  }

  /** Chooses the next incident. Every kind occurs once before any is repeated. */
  draw(random: Prng): IncidentKind {
    // Only the start and a recovery grow a cluster, and a restore would replace its first director.
    if (this.counts.size === 0 && this.kinds.includes('wipe-first')) return 'wipe-first';
    return pick(
      this.possibleKinds().filter((kind) => this.hasAppliedAll || !this.counts.has(kind)),
      random,
    );
  }

  apply(kind: IncidentKind, random: Prng): Promise<void> {
    const { directors } = this.scene.cluster;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    switch (kind) {
      case 'wipe-first':
      case 'wipe': {
        const suitable = directors.filter(({ isFirst }) => isFirst === (kind === 'wipe-first'));
        return this.wipe(pick(suitable, random));
      }
      case 'restore':
        return this.restore(random);
      case 'recover':
        return this.recover(random);
      case 'reuse':
        return this.reuseAddress(random);
      case 'path':
        return this.cutPaths(random);
    }
  }

  private possibleKinds(): IncidentKind[] {
    const hasFirst = this.scene.cluster.directors.some(({ isFirst }) => isFirst);
    return this.kinds.filter((kind) => kind !== 'wipe-first' || hasFirst);
  }

  private async restore(random: Prng): Promise<void> {
    const { cluster, workload } = this.scene;
    const { directors, workers, operator } = cluster;
    const locks = await this.acquireLocks();
    const jobIds = workload.jobs.storedIds;
    const { file, revision } = await operator.backup();
    this.backups.push({ file, copy: await workload.copyAt(revision, jobIds) });
    // The backup then knows neither that process nor the actors that move to it.
    if (workers.length > 1) await this.restart(pick(workers, random), 0);
    await workload.demandSuccesses();
    const backup = pick(this.backups, random);
    await this.without(directors, async () => {
      for (const director of directors) director.wipeDisk();
      await operator.restore(backup.file);
      await workload.beginHistory(backup.copy);
      await start(directors);
    });
    await this.demandLoss(locks);
  }

  private async recover(random: Prng): Promise<void> {
    const { cluster, workload } = this.scene;
    const { directors, operator } = cluster;
    const locks = await this.acquireLocks();
    const leader = await this.leader();
    // A leader may have entries that the others never get, and then they could not tell what it has.
    const survivor = pick(
      directors.filter((director) => director !== leader),
      random,
    );
    const lost = directors.filter((director) => director !== survivor);
    const jobIds = await this.jobsOn(survivor);
    await this.without([survivor], async () => {
      const [revision] = await Promise.all([operator.lastRevisionOf(survivor), workload.demandSuccesses()]);
      const copy = await workload.copyAt(revision, jobIds);
      await this.without(lost, async () => {
        for (const director of lost) director.wipeDisk();
        await operator.recover(survivor);
        await workload.beginHistory(copy);
        await operator.growFrom(survivor);
      });
    });
    await this.demandLoss(locks);
  }

  /** Waits until a director has all jobs that are stored now, and returns their ids. */
  private async jobsOn(director: ChaosNode): Promise<ReadonlySet<number>> {
    const jobIds = this.scene.workload.jobs.storedIds;
    const states = await Promise.all(this.scene.cluster.directors.map((each) => each.state()));
    const index = Math.max(...states.map((state) => state?.appliedIndex ?? 0));
    await this.scene.demand(`${director.id} keeps up`, async () => {
      return ((await director.state())?.appliedIndex ?? 0) >= index;
    });
    return jobIds;
  }

  private async wipe(director: ChaosNode): Promise<void> {
    const { cluster, workload, fail } = this.scene;
    await this.without([director], async () => {
      director.wipeDisk();
      const exited = director.startInVain();
      const client = await cluster.directorClient(director.address);
      // The workload is not enough, because its clients already know their cluster.
      const read = client.metadata.count({ prefix: workload.prefix }, { timeoutMs: WIPED_MS }).then(
        (count) => count === 0 && fail(`${director.id} has lost its disk, and serves an empty store`),
        () => undefined,
      );
      await Promise.race([exited, read]);
      await Promise.all([client.close(), director.kill()]);
      await read;
      director.wipeDisk();
      await cluster.operator.replace(director);
    });
  }

  /**
   * Nodes search for directors when they lose theirs. At an address that they were configured with, they may accept the other
   * cluster once none of their own directors answers, so there one of those keeps running.
   */
  private async reuseAddress(random: Prng): Promise<void> {
    const { cluster, workload, fail } = this.scene;
    const stopped = pick(cluster.directors, random);
    const others = random.shuffle(cluster.directors.filter((director) => director !== stopped));
    const restarted = cluster.configuredAddresses.includes(stopped.address) ? others.slice(1) : others;
    await this.without([stopped], async () => {
      const foreign = await cluster.startForeignDirector(stopped, random.chance(0.5) ? stopped.id : 'x1');
      await Promise.all(restarted.map((director) => this.restart(director, SEARCH_MS)));
      await workload.demandSuccesses();
      const { workers = [], watchers = 0 } = (await foreign.state()) ?? {};
      const client = await cluster.directorClient(stopped.address);
      const keys = await client.metadata.count({ prefix: '' }).finally(() => client.close());
      if (workers.length + watchers + keys > 0) {
        fail(`the cluster at the address of ${stopped.id} has ${keys} keys, ${watchers} clients, workers [${workers}]`);
      }
      await foreign.kill();
      await start([stopped]);
    });
  }

  private async cutPaths(random: Prng): Promise<void> {
    const { cluster, workload, health, fail, demand } = this.scene;
    const { name, client } = pick(workload.clients, random);
    const workers = random.shuffle(cluster.workers.map(({ id }) => id)).slice(0, 1);
    const lock = await this.acquireLock(client, LOCK_MS);
    const leader = await this.leader();
    const isOver = health.begin(
      (names) => names.includes(leader.id) && [CLIENTS, ...workers].some((end) => names.includes(end)),
    );
    const heal = cluster.network.cutPaths(leader.id, [name, ...workers]);
    const without = `without a path to the leader ${leader.id}`;
    for (const endMs = performance.now() + LOCK_MS + 1_000; performance.now() < endMs; await sleep(200)) {
      const registered = (await leader.state())?.workers ?? [];
      const lapsed = workers.find((id) => !registered.includes(id));
      if (lapsed !== undefined) fail(`${lapsed} has lost its registration ${without}`);
    }
    if (!lock.isHeld) fail(`${name} has lost its lock ${without}`);
    const written = client.metadata.put('path', name);
    await written.catch((error: unknown) => fail(`${name} cannot write ${without}: ${error}`));
    if (workers.length > 0) await demand(`all actors answer ${without}`, () => workload.actors.callAll(client));
    heal();
    isOver();
    await lock.release();
  }

  /** Their leases outlast any incident, so only the end of their history can take them away. */
  private acquireLocks(): Promise<MetadataLock[]> {
    return Promise.all(this.scene.workload.clients.map(({ client }) => this.acquireLock(client, 3_600_000)));
  }

  private acquireLock(client: ClusterClient, ttlMs: number): Promise<MetadataLock> {
    this.lockCount += 1;
    return client.metadata.lock(`incident-${this.lockCount}`, { ttlMs, timeoutMs: 30_000 });
  }

  private async demandLoss(locks: readonly MetadataLock[]): Promise<void> {
    await this.scene.demand('the locks of the former history are reported as lost', () =>
      locks.every(({ lost, isHeld }) => lost.aborted && !isHeld),
    );
  }

  private async leader(): Promise<ChaosNode> {
    const { directors } = this.scene.cluster;
    let leaders: ChaosNode[] = [];
    await this.scene.demand('there is one leader', async () => {
      const states = await Promise.all(directors.map((director) => director.state()));
      leaders = directors.filter((_director, index) => states[index]?.isLeader === true);
      return leaders.length === 1;
    });
    return leaders[0] as ChaosNode;
  }

  private async restart(node: ChaosNode, downMs: number): Promise<void> {
    const isOver = this.scene.health.begin((names) => names.includes(node.id));
    await node.terminate();
    await sleep(downMs);
    await start([node]);
    isOver();
  }

  /** Kills nodes, which count as unhealthy until `repair` has started them again. */
  private async without(nodes: readonly ChaosNode[], repair: () => Promise<void>): Promise<void> {
    const isOver = this.scene.health.begin((names) => nodes.some(({ id }) => names.includes(id)));
    await Promise.all(nodes.map((node) => node.kill()));
    await repair();
    isOver();
  }
}

async function start(nodes: readonly ChaosNode[]): Promise<void> {
  for (const node of nodes) node.start();
  await Promise.all(nodes.map((node) => node.ready()));
}

/** The default time to live of a lock. */
const LOCK_MS = 10_000;
/** How long a wiped director that does not exit is asked for keys. */
const WIPED_MS = 8_000;
/** Enough for every node to have tried all addresses. */
const SEARCH_MS = 3_000;
