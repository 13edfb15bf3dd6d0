import type { AdminOptions, ClusterAdmin } from '../../../src/admin/index.js';
import { type Prng, RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { GroupId } from '../../../src/raft/index.js';
import { Violation } from './checks.js';
import { DirectorMachine } from './director-machine.js';
import { WRITE_GAP_MS } from './limits.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { LIST_GROUP } from './use/lists.js';
import { World } from './world.js';

/**
 * An operator issues random membership commands while a minority of the directors is down. Returns the outcome of each.
 *
 * @throws Violation when writes stop, a harmless command is rejected, or a rejected one has changed a group
 */
export async function simulateMemberCommands(seed: number, count: number): Promise<string[]> {
  const restoreSignals = usePlainSignals();
  try {
    const load = { workers: 1, clients: 1, pauseFactor: 20, valueBytesMax: 0, hasList: true, isListIdle: true };
    const directors = seed % 3 === 0 ? 5 : 3;
    const world = new World(seed, { ...GOOD_WEATHER, ...load, directors, isMemoryFirst: false, faults: new Set() });
    for (const machine of world.machines) machine.start();
    const operator = new CarelessOperator(world);
    const outcomes: string[] = [];
    while (outcomes.length < count) outcomes.push(await operator.step());
    return outcomes;
  } finally {
    restoreSignals();
  }
}

type Action = 'add' | 'promote' | 'demote' | 'remove' | 'transfer';

interface Command {
  readonly action: Action;
  readonly target: DirectorMachine;
  /** `undefined` for all groups. */
  readonly group: number | undefined;
}

class CarelessOperator {
  private readonly world: World;
  private readonly random: Prng;
  private down: DirectorMachine[] = [];
  private lastNumber: number;

  constructor(world: World) {
    this.world = world;
    this.random = world.random.fork('member commands');
    this.lastNumber = world.directors.length;
  }

  async step(): Promise<string> {
    const { world, random } = this;
    await this.recover();
    const before = GROUPS.map((group) => this.votersOf(group));
    const command = this.draw();
    this.stopMinority(before);
    await world.run(random.chance(0.5) ? 0 : random.float() * 2_000);
    const { action, target, group } = command;
    const what = `${action} ${target.id} in ${group ?? 'all groups'} with ${this.down.map(({ id }) => id)} down`;
    const error = await this.issue(command, what);
    await this.demandWrites(what);
    if (action === 'remove' || action === 'demote') this.checkOutcome(command, before, error, what);
    if (error === undefined && action === 'add') {
      world.directors.push(target);
      target.start();
    }
    if (error === undefined && action === 'remove') {
      target.retire();
      world.directors.splice(world.directors.indexOf(target), 1);
    }
    return `${action}: ${error?.reason ?? 'done'}`;
  }

  /** Starts the directors that are down, and waits until all groups are healthy. */
  private async recover(): Promise<void> {
    const { world } = this;
    for (const director of this.down) {
      director.resume();
      director.start();
    }
    this.down = [];
    const isHealthy = () =>
      world.directors.every(({ isServing }) => isServing) &&
      world.clients.every(({ hasJoined }) => hasJoined) &&
      GROUPS.every((group) => this.statusOf(group)?.peers.every(({ isCaughtUp }) => isCaughtUp));
    await this.demand(RECOVERY_MS, 'the cluster does not recover', isHealthy);
    // Clients must learn of new directors before the ones that they know are stopped.
    await world.run(1_000);
  }

  private stopMinority(votersByGroup: readonly string[][]): void {
    for (const director of this.random.shuffle([...this.world.directors])) {
      this.down.push(director);
      if (!votersByGroup.every((voters) => this.hasMajority(voters))) this.down.pop();
      else if (this.random.chance(0.5)) director.kill();
      else director.pause();
    }
  }

  private draw(): Command {
    const { world, random } = this;
    const pick = <Item>(items: readonly Item[]): Item => items[random.int(items.length)] as Item;
    const learners = world.directors.filter(({ id }) => GROUPS.some((group) => !this.votersOf(group).includes(id)));
    // A group of two tolerates no failure, so it grows again.
    const isSmall = world.directors.length - learners.length < 3;
    const growth = learners.length > 0 ? 'promote' : 'add';
    const action = isSmall && random.chance(0.7) ? growth : pick<Action>([...SHRINKING, 'transfer', growth]);
    const group = (action === 'demote' || action === 'promote') && random.chance(0.4) ? pick(GROUPS) : undefined;
    if (action !== 'add') return { action, group, target: pick(action === 'promote' ? learners : world.directors) };
    this.lastNumber += 1;
    return { action, group, target: new DirectorMachine(world, `d${this.lastNumber}`, true) };
  }

  /** Returns the error of a command that fails. */
  private async issue(command: Command, what: string): Promise<RpcError | undefined> {
    let hasEnded = false;
    const outcome = send(this.client.admin, command, { timeoutMs: TIMEOUT_MS, group: command.group })
      .then(() => undefined, RpcError.from)
      .finally(() => {
        hasEnded = true;
      });
    await this.demand(2 * TIMEOUT_MS, `${what} has no result`, () => hasEnded);
    return await outcome;
  }

  /** Writes to the key-value store, and needs every group to have a leader that has committed its members. */
  private async demandWrites(what: string): Promise<void> {
    let isWritten = false;
    void this.client.metadata.put('after', what, { timeoutMs: WRITE_GAP_MS }).then(
      () => {
        isWritten = true;
      },
      () => undefined,
    );
    const isWorking = () => isWritten && GROUPS.every((group) => this.votersOf(group).length > 0);
    await this.demand(WRITE_GAP_MS, `writes have stopped after ${what}`, isWorking);
  }

  private get client(): ClusterClient {
    return this.world.clients[0]?.client as ClusterClient;
  }

  private checkOutcome(
    { target, group }: Command,
    before: string[][],
    error: RpcError | undefined,
    what: string,
  ): void {
    const remaining = before.map((voters, at) =>
      group === undefined || group === GROUPS[at] ? voters.filter((id) => id !== target.id) : voters,
    );
    const isHarmless = remaining.every((voters) => this.hasMajority(voters));
    if (error?.reason !== (isHarmless ? undefined : 'MEMBERSHIP_INVALID'))
      throw new Violation(`${what} has the wrong outcome: ${error?.message ?? 'it was accepted'}`);
    const actual = GROUPS.map((each) => this.votersOf(each)).join(' and ');
    if (actual !== (isHarmless ? remaining : before).join(' and '))
      throw new Violation(`${what} was ${isHarmless ? 'accepted' : 'rejected'}, but the voters are ${actual}`);
  }

  private hasMajority(voters: readonly string[]): boolean {
    return 2 * voters.filter((voter) => this.down.every(({ id }) => id !== voter)).length > voters.length;
  }

  /** Empty while the group has no leader, or its members are changing. */
  private votersOf(group: GroupId): string[] {
    const status = this.statusOf(group);
    if (status === undefined || status.config.outgoing.length > 0 || status.configIndex > status.commit) return [];
    return status.config.members.filter(({ id }) => status.config.voters.includes(id)).map(({ node }) => node);
  }

  /** The group as its leader sees it. */
  private statusOf(id: GroupId) {
    const running = this.world.directors.filter((director) => !this.down.includes(director));
    const groups = running.flatMap(({ cluster }) => cluster?.groups.all.get(id)?.group ?? []);
    const leading = groups.filter(({ leadership }) => leadership.isLeading);
    return leading.sort((a, b) => b.leadership.term - a.leadership.term)[0]?.status();
  }

  private async demand(maxMs: number, problem: string, isSo: () => boolean): Promise<void> {
    if (!(await this.world.run(maxMs, isSo))) throw new Violation(`at ${Math.round(this.world.nowMs)} ms: ${problem}`);
  }
}

function send(admin: ClusterAdmin, { action, target }: Command, options: AdminOptions): Promise<unknown> {
  if (action === 'add') return admin.addDirector(target.id, target.advertised, options);
  if (action === 'transfer') return admin.transferLeadership(target.id, options);
  return admin[`${action}Director`](target.id, options);
}

const GROUPS = [0, LIST_GROUP] as GroupId[];
const SHRINKING = ['remove', 'remove', 'demote', 'demote'] as const;
const TIMEOUT_MS = 15_000;
const RECOVERY_MS = 40_000;
