import { Backoff, operationError, RpcError } from '../../base/index.js';
import { withRequiredPermissions } from '../../rpc/index.js';
import type { MetadataEntry } from './entry.js';
import { keyRangeOf } from './keys.js';
import { MetadataWatch, type WatchHost } from './watch.js';

export interface MirrorHost extends WatchHost {
  /** Reads the mirrored keys at one revision. */
  pages(signal?: AbortSignal): AsyncIterable<{ readonly items: readonly MetadataEntry[]; readonly revision: number }>;
}

/**
 * A local copy of the keys with a prefix. It always shows them as they were at one revision, and repairs itself after an outage,
 * a compaction or a restore. It lasts until it or its client is closed, or until a permanent error such as `FORBIDDEN`. Reading it
 * then throws that error or `CLOSED`, because the copy would never change again.
 */
export class MetadataMirror implements Disposable {
  /** The copy includes all changes up to this revision. @internal */
  revision = 0;
  private readonly host: MirrorHost;
  private readonly prefix: string;
  private readonly copy = new Map<string, MetadataEntry>();
  /** Aborted with the error that readers get. */
  private readonly ending = new AbortController();
  private nextChange = Promise.withResolvers<void>();
  /** `opening` until the copy is loaded, and a director has answered its watch. */
  private state: 'opening' | 'current' | 'outdated' = 'opening';

  /** @hidden */
  constructor(host: MirrorHost, prefix: string) {
    this.host = host;
    this.prefix = prefix;
  }

  /** @internal */
  async open(signal: AbortSignal | undefined): Promise<this> {
    void this.run(signal);
    await this.nextChange.promise;
    this.ending.signal.throwIfAborted();
    return this;
  }

  /** The entries by their full keys, in no particular order. The map is updated in place. */
  get entries(): ReadonlyMap<string, MetadataEntry> {
    this.ending.signal.throwIfAborted();
    return this.copy;
  }

  /** Whether a director is sending the changes. While none is, the copy stays readable, but may be outdated. */
  get isCurrent(): boolean {
    return this.state === 'current' && !this.ending.signal.aborted;
  }

  /**
   * Yields {@link entries} immediately, and again when they or {@link isCurrent} have changed. A busy reader gets several changes
   * as one. Ends when the mirror is closed, and throws a permanent error.
   */
  async *changes(): AsyncGenerator<ReadonlyMap<string, MetadataEntry>, void, undefined> {
    while (this.ending.signal.reason?.reason !== 'CLOSED') {
      const { promise } = this.nextChange;
      yield this.entries;
      await promise;
    }
  }

  /** Ends the mirror. Idempotent. */
  close(): void {
    this.ending.abort(operationError('CLOSED', `the mirror of ${JSON.stringify(this.prefix)} is closed`));
    this.notify('outdated');
  }

  [Symbol.dispose](): void {
    this.close();
  }

  private async run(opening: AbortSignal | undefined): Promise<void> {
    const { signal } = this.ending;
    const backoff = new Backoff(this.host, BACKOFF);
    while (!signal.aborted) {
      try {
        await this.load(this.state === 'opening' ? opening : signal);
        await this.follow();
        // A watch ends without an error only when it or its client is closed.
        this.close();
      } catch (thrown) {
        const error = RpcError.from(thrown);
        const isTransient = this.state !== 'opening' && (error.retryable || error.reason === 'DEADLINE');
        if (!isTransient && error.reason !== 'KV_COMPACTED') {
          this.ending.abort(withRequiredPermissions(error, () => [`read:${this.prefix}*`, `watch:${this.prefix}*`]));
        }
        if (this.state === 'current') backoff.reset();
        else await backoff.wait(signal);
        if (this.state === 'current' || signal.aborted) this.notify('outdated');
      }
    }
  }

  /** Reads all pages first, and then replaces the copy in one step. */
  private async load(signal: AbortSignal | undefined): Promise<void> {
    const pages = await Array.fromAsync(this.host.pages(signal));
    this.copy.clear();
    for (const { items } of pages) for (const entry of items) this.copy.set(entry.key, entry);
    this.revision = pages[0]?.revision ?? 0;
    if (this.state !== 'opening') this.notify('outdated');
  }

  private async follow(): Promise<void> {
    const options = { fromRevision: this.revision + 1, signal: this.ending.signal, waitForRoom: true };
    const watch = new MetadataWatch(this.host, keyRangeOf({ prefix: this.prefix }), options);
    watch.onConnection = (isConnected) => {
      if (isConnected || this.state !== 'outdated') this.notify(isConnected ? 'current' : 'outdated');
    };
    for await (const { events, revision } of watch.batches()) {
      for (const { key, entry } of events) {
        if (entry === undefined) this.copy.delete(key);
        else this.copy.set(key, entry);
      }
      this.revision = revision;
      this.notify('current');
    }
  }

  private notify(state: 'current' | 'outdated'): void {
    this.state = state;
    this.nextChange.resolve();
    this.nextChange = Promise.withResolvers();
  }
}

const BACKOFF = { baseMs: 20, maxMs: 2_000 };
