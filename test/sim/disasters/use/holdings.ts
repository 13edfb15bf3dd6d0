import type { MetadataLeadership, MetadataLock } from '../../../../src/metadata/index.js';
import type { History } from '../history.js';
import type { AppUser } from '../machines.js';
import { loop, sleep } from './loop.js';

/** A lock or a leadership, and the history that granted it. */
interface Holding {
  readonly what: string;
  readonly held: MetadataLock | MetadataLeadership;
  readonly history: History;
}

/** A client with default options that holds its own lock, takes part in an election, observes it, and writes regularly. */
export class Holdings {
  lock: Holding | undefined;
  leadership: (Holding & { readonly value: string }) | undefined;
  /** The value of the leader, as the client's observer reported it last. */
  observed: string | undefined;
  /** When the last successful write began. */
  wroteMs = 0;
  private readonly user: AppUser;
  private campaigns = 0;

  constructor(user: AppUser) {
    this.user = user;
    loop(user, 200, () => this.holdLock());
    loop(user, 200, () => this.lead());
    loop(user, 200, () => this.observe());
    loop(user, 600, () => this.write());
  }

  private async holdLock(): Promise<void> {
    const { machine, client } = this.user;
    const { world, id } = machine;
    const held = await client.metadata.lock(`own-${id}`).catch(() => undefined);
    if (held === undefined) return;
    this.lock = this.granted('lock', held);
    await aborted(held.lost);
    world.expectSuccess(`the renewal of the lock of ${id}`)(held.lost.reason);
  }

  private async lead(): Promise<void> {
    const { machine, client, random } = this.user;
    this.campaigns += 1;
    const value = `${machine.id}-${machine.lives}-${this.campaigns}`;
    const held = await client.metadata
      .election(ELECTION)
      .campaign(value)
      .catch(() => undefined);
    if (held === undefined) return;
    this.leadership = { ...this.granted('leadership', held), value };
    await Promise.race([aborted(held.lost), sleep(this.user, 1_000 + random.float() * 20_000)]);
    await held.resign().catch(() => undefined);
  }

  /** An observer reads the leader again after `KV_COMPACTED`, and fails only if that read does. */
  private async observe(): Promise<void> {
    const { machine, client } = this.user;
    try {
      for await (const leader of client.metadata.election(ELECTION).observe()) this.observed = leader?.text();
    } catch (error) {
      this.observed = undefined;
      machine.world.expectSuccess(`the observer of ${machine.id}`)(error);
    }
  }

  private async write(): Promise<void> {
    const { machine, client } = this.user;
    const { world, id } = machine;
    const beganMs = world.nowMs;
    const onFailed = world.expectSuccess(`a write of ${id}`);
    const written = await client.metadata.put(`seen/${id}`, String(beganMs)).catch(onFailed);
    if (written === undefined) return;
    this.wroteMs = beganMs;
    for (const holding of [this.lock, this.leadership]) {
      if (holding === undefined || holding.history === machine.history || !holding.held.isHeld) continue;
      world.checks.fail(
        `${id} writes to ${machine.history.name}, and still holds a ${holding.what} of ${holding.history.name}`,
      );
    }
  }

  /** Checks that an external resource would accept the token, whichever tokens earlier histories gave out. */
  private granted(what: string, held: Holding['held']): Holding {
    const { history, id, world } = this.user.machine;
    const higher = history.predecessors.find(({ revision }) => revision >= held.fencingToken);
    if (higher !== undefined && held.isHeld) {
      world.checks.fail(
        `tokens go back: ${id} got a ${what} with ${held.fencingToken}, and ${higher.name} has reached ${higher.revision}`,
      );
    }
    return { what, held, history };
  }
}

function aborted(signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => (signal.aborted ? resolve() : signal.addEventListener('abort', () => resolve())));
}

const ELECTION = 'boss';
