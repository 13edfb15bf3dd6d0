import type { Prng } from '../../../../src/base/index.js';
import type { ClusterClient, MetadataLock } from '../../../../src/index.js';
import type { Failures } from './failures.js';

/** A lock for which all clients contend. */
export class LockUse {
  acquired = 0;
  private held: MetadataLock | undefined;
  private lastToken = 0;
  /** The clients that wait for the lock or hold it. */
  private readonly busy = new Set<ClusterClient>();
  private readonly failures: Failures;
  private readonly onWrong: (message: string) => void;

  constructor(failures: Failures, onWrong: (message: string) => void) {
    this.failures = failures;
    this.onWrong = onWrong;
  }

  /** Acquires the lock, holds it for a while and releases it, unless the client is already doing so. */
  async use(client: ClusterClient, random: Prng): Promise<void> {
    if (this.busy.has(client)) return;
    this.busy.add(client);
    try {
      const lock = await client.metadata.lock('chaos', { ttlMs: 3_000, timeoutMs: 10_000 });
      this.check(lock);
      await new Promise((resolve) => setTimeout(resolve, random.float() * 500));
      // Others may acquire it as soon as the release is in flight.
      if (this.held === lock) this.held = undefined;
      await lock.release();
    } catch (error) {
      this.failures.add(error);
    } finally {
      this.busy.delete(client);
    }
  }

  private check(lock: MetadataLock): void {
    if (!lock.isHeld) return;
    this.acquired += 1;
    const { held, lastToken } = this;
    const token = lock.fencingToken;
    if (token <= lastToken) this.onWrong(`a lock was acquired with the fencing token ${token} after ${lastToken}`);
    if (held?.isHeld === true)
      this.onWrong(`a lock has two holders, with the tokens ${held.fencingToken} and ${token}`);
    this.lastToken = Math.max(token, lastToken);
    this.held = lock;
  }
}
