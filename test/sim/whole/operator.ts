import type { ClusterAdmin } from '../../../src/admin/index.js';
import { DirectorMachine } from './director-machine.js';
import { KNOWN_MS } from './limits.js';
import { togetherSinceMs } from './majority.js';
import type { World } from './world.js';

/** An operator who replaces directors during faults. Each admin request is retried until it succeeds. */
export class Operator {
  /** Directors that were replaced. */
  replaced = 0;
  /** When the members last changed. */
  changedMs = 0;
  private readonly world: World;
  /** What the operator is doing, and why the last attempt has failed. */
  private order: string | undefined;

  constructor(world: World) {
    this.world = world;
  }

  get isBusy(): boolean {
    return this.order !== undefined;
  }

  get state(): string {
    return this.order ?? 'nothing to do';
  }

  /**
   * * Replaces a director by a new one with an empty disk.
   *
   * @param id a new id, or that of the old director, which is then removed first
   */
  replace(old: DirectorMachine, id: string): void {
    if (this.isBusy) return;
    this.order = `replace ${old.id}`;
    void this.carryOut(old, id);
  }

  /** Runs other work that changes the members, during which no majority has to make progress. */
  async perform(order: string, work: () => Promise<void>): Promise<void> {
    this.order = order;
    await work();
    this.order = undefined;
    this.changedMs = this.world.nowMs;
  }

  private async carryOut(old: DirectorMachine, id: string): Promise<void> {
    const { world } = this;
    if (id === old.id) await this.remove(old);
    const machine = new DirectorMachine(world, id, true);
    await this.repeat(`add ${id}`, (admin, options) => admin.addDirector(id, machine.advertised, options));
    world.directors.push(machine);
    machine.start();
    await this.repeat(`promote ${id}`, (admin, options) => admin.promoteDirector(id, options));
    while (world.directors.length === 2 && id !== old.id && !this.hasInformedAll(old)) await this.pause(RETRY_MS);
    if (id !== old.id) await this.remove(old);
    this.order = undefined;
    this.replaced += 1;
    this.changedMs = world.nowMs;
  }

  /**
   * Whether all nodes have had time to learn of the successor of a cluster's only director. The successor contacts only
   * registered workers, so it would never find those that were cut off and have lost their leases.
   */
  private hasInformedAll(old: DirectorMachine): boolean {
    const { world } = this;
    const nodes = [...world.workers, ...world.clients].filter(({ hasJoined }) => hasJoined);
    return nodes.every((node) => togetherSinceMs(world, [node, old]) <= world.nowMs - KNOWN_MS);
  }

  private async remove(old: DirectorMachine): Promise<void> {
    const { world } = this;
    const { directors } = world;
    // Without DNS names, nodes must learn the addresses of the other directors before the one that they know is
    // removed.
    while (!world.options.hasNames && world.nowMs < world.movedMs + KNOWN_MS) await this.pause(RETRY_MS);
    await this.repeat(`remove ${old.id}`, (admin, options) => admin.removeDirector(old.id, options));
    old.retire();
    directors.splice(directors.indexOf(old), 1);
    world.tellNewAddresses();
  }

  private async repeat(
    what: string,
    run: (admin: ClusterAdmin, options: { readonly timeoutMs: number }) => Promise<unknown>,
  ): Promise<void> {
    const { world } = this;
    this.order = what;
    for (;;) {
      const machine = world.clients.find(({ hasJoined }) => hasJoined);
      if (machine?.client !== undefined) {
        // The process of the client may end, and then its promises never settle.
        const late = this.pause(2 * TIMEOUT_MS).then(() => 'no answer');
        let hasEnded = false;
        world.expectEnd(machine, TIMEOUT_MS, `the order to ${what}`, () => hasEnded);
        const done = run(machine.client.admin, { timeoutMs: TIMEOUT_MS })
          .then(() => undefined, String)
          .finally(() => {
            hasEnded = true;
          });
        const problem = await Promise.race([done, late]);
        if (problem === undefined) return;
        this.order = `${what}, which failed: ${problem}`;
      }
      await this.pause(RETRY_MS);
    }
  }

  private pause(ms: number): Promise<void> {
    return new Promise((resolve) => this.world.after(ms, resolve));
  }
}

const TIMEOUT_MS = 5_000;
const RETRY_MS = 500;
