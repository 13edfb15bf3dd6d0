import { type Clock, RpcError, type Timer } from '../../base/index.js';
import type { MetadataEntry } from './entry.js';
import type { Histories } from './history.js';
import type { RunCommand } from './requests/command-reply.js';
import { txnCommandOf } from './transaction.js';
import type { MetadataWatch, WatchKeysOptions } from './watch.js';

export interface LeaseHost {
  readonly clock: Clock;
  readonly histories: Histories;
  readonly run: RunCommand;
  /** A linearizable read. */
  read(
    key: string,
    timeoutMs: number,
  ): Promise<{ readonly items: readonly MetadataEntry[]; readonly revision: number }>;
  watch(key: string, options: WatchKeysOptions): MetadataWatch;
}

/** A key that gives its creator an exclusive claim, for as long as it exists and is attached to the same lease. */
export type KeyClaim = Pick<MetadataEntry, 'key' | 'createRevision' | 'lease'>;

/**
 * Detects that a claim's key was deleted or detached from its lease. A watch normally reports that immediately. But a watch can
 * lag, wait for a slot or be rejected, so the holder must also call {@link confirm} with each renewal of the lease.
 */
export class HeldKey {
  private readonly host: LeaseHost;
  private readonly claim: KeyClaim;
  private readonly onLost: () => void;
  private readonly stopped = new AbortController();
  private readonly start: Timer;

  constructor(host: LeaseHost, claim: KeyClaim, onLost: () => void) {
    this.host = host;
    this.claim = claim;
    this.onLost = onLost;
    this.start = host.clock.setTimer(WATCH_AFTER_MS, () => this.follow().catch(() => undefined), { unref: true });
  }

  /** Reads the key, and reports it if it is lost. Returns the revision of the read. @throws RpcError any read error */
  async confirm(timeoutMs: number): Promise<number> {
    const { items, revision } = await this.host.read(this.claim.key, timeoutMs);
    this.check(items[0]);
    return revision;
  }

  stop(): void {
    this.start.cancel();
    this.stopped.abort(null); // Without a reason, each call would create an exception.
  }

  private async follow(): Promise<void> {
    const { key, createRevision } = this.claim;
    const { signal } = this.stopped;
    for (let revision = createRevision; !signal.aborted; revision = await this.confirm(TIMEOUT_MS)) {
      try {
        const options = { fromRevision: revision + 1, signal, waitForRoom: true };
        for await (const { entry } of this.host.watch(key, options)) this.check(entry);
        return;
      } catch (thrown) {
        if (RpcError.from(thrown).reason !== 'KV_COMPACTED') throw thrown;
      }
    }
  }

  private check(entry: MetadataEntry | undefined): void {
    if (this.stopped.signal.aborted || isClaimed(entry, this.claim)) return;
    this.onLost();
    if (entry?.lease !== 0) return;
    // A key that was overwritten without a lease would never expire, and would block all successors.
    const { key, createRevision } = this.claim;
    const remove = txnCommandOf({
      if: [
        { key, createRevision },
        { key, lease: 0 },
      ],
      do: [{ delete: key }],
    });
    this.host.run(remove, TIMEOUT_MS).catch(() => undefined);
  }
}

export function isClaimed(entry: MetadataEntry | undefined, { createRevision, lease }: KeyClaim): boolean {
  return entry?.createRevision === createRevision && entry.lease === lease;
}

/** A key that is held for a shorter time needs no watch. The watch begins at the key's creation, so it misses nothing. */
const WATCH_AFTER_MS = 50;
const TIMEOUT_MS = 60_000;
