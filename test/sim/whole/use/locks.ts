import type { MetadataLock } from '../../../../src/metadata/client/recipes/lock.js';
import type { User } from '../client-machine.js';

/** The locks that clients believe they hold, by client. */
export class HeldLocks {
  private readonly held = new Map<MetadataLock, User>();
  private lastToken = 0;
  acquired = 0;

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

const TIMEOUT_MS = 5_000;
