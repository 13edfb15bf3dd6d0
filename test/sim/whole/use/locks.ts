import type { MetadataLock } from '../../../../src/metadata/client/recipes/lock.js';
import type { QueuePlace } from '../../../../src/metadata/client/recipes/lock-queue.js';
import type { ClientMachine, User } from '../client-machine.js';

/** The locks that clients believe they hold, by client. */
export class HeldLocks {
  private readonly held = new Map<MetadataLock, User>();
  private lastToken = 0;
  acquired = 0;

  /** The client that has acquired the lock last, unless it has released it. */
  get holder(): ClientMachine | undefined {
    return [...this.held.values()][0]?.machine;
  }

  /** The time until the holder renews its lease; 0 without a holder. */
  get renewalInMs(): number {
    const [lock] = this.held.keys();
    if (lock === undefined) return 0;
    const { lease } = Reflect.get(lock, 'place') as QueuePlace;
    return Math.max(0, lease.remainingMs - lease.ttlMs * LEFT_AT_RENEWAL);
  }

  /** @returns the violation, if any */
  add(lock: MetadataLock, user: User): string | undefined {
    this.acquired += 1;
    const who = `${user.machine.id} got the lock with token ${lock.fencingToken}`;
    const { lastToken } = this;
    this.lastToken = Math.max(lastToken, lock.fencingToken);
    if (lock.fencingToken <= lastToken) return `${who} after token ${lastToken}`;
    for (const [other, { machine, isAlive }] of this.held) {
      if (isAlive() && other.isHeld)
        return `${who} while ${machine.id} still holds it with token ${other.fencingToken}`;
    }
    this.held.clear();
    this.held.set(lock, user);
    return undefined;
  }

  remove(lock: MetadataLock): void {
    this.held.delete(lock);
  }
}

/**
 * Acquires a contended lock, holds it for a while, and releases it.
 *
 * @param holders returns the holders in the cluster that the client uses now
 */
export function startLocks(user: User, holders = (): HeldLocks => user.machine.world.locks): void {
  const { machine, client, random } = user;
  const { world, process } = machine;
  const next = (): void =>
    void process.setTimer(random.float() * 1_000 * world.options.pauseFactor, () => void turn().catch(next));
  const turn = async (): Promise<void> => {
    if (world.isQuiet) return;
    let hasEnded = false;
    world.expectEnd(machine, TIMEOUT_MS, 'the wait for a lock', () => hasEnded);
    const lock = await client.metadata.lock('shared', { ttlMs: 2_000, timeoutMs: TIMEOUT_MS }).finally(() => {
      hasEnded = true;
    });
    const locks = holders();
    const wrong = lock.isHeld ? locks.add(lock, user) : undefined;
    if (wrong !== undefined) world.checks.fail(wrong);
    await new Promise<void>((resolve) => void process.setTimer(random.float() * 1_500, resolve));
    // Others may acquire it as soon as the release is in flight.
    locks.remove(lock);
    next();
    await lock.release().catch(() => undefined);
  };
  next();
}

/** Holds an uncontended lock, whose TTL is shorter than a large value needs on a slow link. */
export function holdOwnLock(user: User): void {
  hold(user, `own-${user.machine.id}`, 3_000, new HeldLocks());
}

/** Holds a contended lock, whose TTL outlasts an election and the grace period of the new leader. */
export function holdStandbyLock(user: User): void {
  hold(user, 'standby', 8_000, user.machine.world.standbyLocks);
}

/** Waits for a lock and never releases it. Starts again when it is lost. */
function hold(user: User, name: string, ttlMs: number, locks: HeldLocks): void {
  const { machine, client } = user;
  const { checks } = machine.world;
  const next = (): void => void machine.process.setTimer(100, () => void turn().then(next, next));
  const turn = async (): Promise<void> => {
    const lock = await client.metadata.lock(name, { ttlMs });
    if (!lock.isHeld) return;
    const wrong = locks.add(lock, user);
    if (wrong !== undefined) checks.fail(`${name}: ${wrong}`);
    await new Promise((resolve) => lock.lost.addEventListener('abort', resolve));
    if (user.isAlive()) checks.leaseLost(machine, ttlMs);
  };
  next();
}

/** A holder relies on 95 % of the TTL, and renews after a third. */
const LEFT_AT_RENEWAL = 0.95 - 1 / 3;
const TIMEOUT_MS = 5_000;
