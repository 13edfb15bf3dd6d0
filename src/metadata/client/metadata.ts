import { type AbortSource, type Clock, eitherSignal, type Logger, linkSignals, type Random } from '../../base/index.js';
import { type CallContext, failedStream } from '../../rpc/index.js';
import type { MetadataBackend } from '../backend.js';
import type { KvCommand, PutOp, RangeOp } from '../protocol/command.js';
import type { KeyRange } from '../protocol/key-value.js';
import type {
  DeleteOptions,
  DeleteResult,
  MetadataApi,
  MetadataCallOptions,
  PutOptions,
  PutResult,
  RangeKeysOptions,
  RangeResult,
  ReadOptions,
  WriteOptions,
} from './api.js';
import { bytesOfValue, entryOf, MetadataEntry, type MetadataValue } from './entry.js';
import { checkedKey, type KeySelector, keyOf, keyRangeOf } from './keys.js';
import { MetadataLease } from './lease.js';
import { LOCK_OPTIONS, limitOf, READ_OPTIONS, WRITE_OPTIONS } from './options.js';
import { MetadataElection } from './recipes/election.js';
import { HeldLeases } from './recipes/held-leases.js';
import { acquire, type LockOptions, MetadataLock, tryAcquire } from './recipes/lock.js';
import { LockQueue } from './recipes/lock-queue.js';
import { type CommandHost, type CommandRequest, runCommand } from './requests/command-call.js';
import type { ReplyTo, RunCommand } from './requests/command-reply.js';
import { SessionManager } from './requests/session-manager.js';
import {
  leaseIdOf,
  type Transaction,
  type TransactionResult,
  transactionResultOf,
  txnCommandOf,
} from './transaction.js';
import { MetadataWatch, type WatchKeysOptions } from './watch.js';

export interface MetadataDependencies {
  readonly backend: MetadataBackend;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** The call that a handler serves while it uses the store. */
export type OuterCall = Pick<CallContext, 'remainingMs' | 'signal'>;

/**
 * The cluster's metadata store: an ordered map from keys (text) to values (bytes), which the directors replicate. It
 * has one revision, which every change raises by one. Clients (`client.metadata`) and directors (`director.metadata`)
 * have the same API.
 *
 * A write is executed once, however often it has to be sent: when a leader or a connection is lost, it is repeated
 * under the client's session until its timeout. If it is not known in the end whether a write was executed, its error
 * has `maybeExecuted`. Reads are linearizable unless they ask for less.
 *
 * Values and options are read when the call is made. An invalid or misspelt option fails with `KV_INVALID`.
 *
 * Keys have at most 4 KiB, values 2,000 KiB. Keys that begin with U+0000 are reserved for the cluster. The store is meant
 * for configuration, coordination and small records, because every director keeps all of it in memory.
 *
 * @throws RpcError from its calls: `NO_LEADER`, `NOT_CONNECTED`, `CONNECT_FAILED`, `PROPOSAL_LOST` (not executed),
 * `PROPOSAL_UNKNOWN`, `KV_SESSION_EXPIRED`, `DEADLINE` (see `maybeExecuted`), `DISK_FULL`, `PROPOSALS_FULL`,
 * `KV_INVALID`, `KV_TOO_LARGE`, `KV_RESERVED`, `KV_FULL`, `KV_LEASE_UNKNOWN`, `KV_COMPACTED`, `KV_REVISION_FUTURE`,
 * `CANCELLED_BY_CALLER`, `CLOSED`
 */
export class Metadata implements MetadataApi, AsyncDisposable {
  /** @internal */
  readonly heldLeases: HeldLeases;
  private readonly deps: MetadataDependencies;
  private readonly host: CommandHost;
  /** The call within which this object is used. */
  private readonly call: OuterCall | undefined;
  private closing: Promise<void> | undefined;

  /** @param within the store itself and the call within which it is used; see {@link within} */
  constructor(deps: MetadataDependencies, within?: { readonly store: Metadata; readonly call: OuterCall }) {
    const { backend, clock, random, logger } = deps;
    this.deps = deps;
    this.call = within?.call;
    this.heldLeases = within?.store.heldLeases ?? new HeldLeases(clock);
    if (within !== undefined) {
      this.host = within.store.host;
      return;
    }
    const run: RunCommand = (command, timeoutMs) => this.runIdempotent(command, timeoutMs);
    const newSessions = () => new SessionManager({ clock, logger, run });
    this.host = { backend, clock, random, sessions: newSessions(), lowSessions: newSessions() };
  }

  /**
   * Returns the same store for the handler of a call. Whatever waits for it stops at the deadline of that call, and when that is
   * cancelled. Leases, locks and leaderships last until they are given back. It does not have to be closed.
   */
  within(call: OuterCall): Metadata {
    return new Metadata(this.deps, { store: this, call });
  }

  /** Reads the entry of a key; `undefined` when the key does not exist. */
  async get(key: string, options: ReadOptions = {}): Promise<MetadataEntry | undefined> {
    const { answer } = await this.read(keyRangeOf(key), Object.assign(READ_OPTIONS.read(options), { limit: 1 }), false);
    return entryOf(answer.items[0]);
  }

  /** Sets a key. */
  put(key: string, value: MetadataValue, options: PutOptions = {}): Promise<PutResult> {
    try {
      const checked = WRITE_OPTIONS.read(options);
      const { returnPrevious = false } = checked;
      const lease = leaseIdOf(checked.lease);
      const command = { type: 'put', key: keyOf(key), value: bytesOfValue(value), lease, returnPrevious } as const;
      return runCommand(this.host, this.writeRequestOf(command, checked), putResultOf);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes a key, or all selected keys (at most 10,000 at once). */
  async delete(keys: KeySelector, options: DeleteOptions = {}): Promise<DeleteResult> {
    const { returnPrevious = false } = WRITE_OPTIONS.read(options);
    const command = { type: 'delete', range: keyRangeOf(keys), returnPrevious } as const;
    const { answer, revision } = await this.write(command, options);
    return { revision, deleted: answer.deleted, previous: answer.previous.map((item) => new MetadataEntry(item)) };
  }

  /** Reads the selected entries in key order, as many as fit into one reply. {@link entries} reads any number. */
  async range(keys: KeySelector, options: RangeKeysOptions = {}): Promise<RangeResult> {
    const { answer, revision } = await this.read(keyRangeOf(keys), READ_OPTIONS.read(options), false);
    return { items: answer.items.map((item) => new MetadataEntry(item)), more: answer.more, revision };
  }

  /** Counts the selected keys. */
  async count(keys: KeySelector, options: ReadOptions = {}): Promise<number> {
    let range = keyRangeOf(keys);
    const checked = READ_OPTIONS.read(options);
    let { revision = 0 } = checked;
    for (let count = 0; ; ) {
      const { answer, revision: latest } = await this.read(range, { ...checked, revision }, true);
      count += answer.count;
      const [last] = answer.items;
      if (last === undefined) return count;
      range = { from: `${last.key}\u0000`, to: range.to };
      revision ||= latest;
    }
  }

  /**
   * Reads all selected entries in key order, page by page. All pages show the same state: that after `revision`, or the
   * latest one at the time of the first page.
   */
  entries(keys: KeySelector, options: RangeKeysOptions = {}): AsyncGenerator<MetadataEntry, void, undefined> {
    return entriesOf(this.pages(keys, options));
  }

  /** The pages that {@link entries} reads. There is at least one, and all have the same `revision`. */
  pages(keys: KeySelector, options: RangeKeysOptions = {}): AsyncGenerator<RangeResult, void, undefined> {
    try {
      return this.readPages(keyRangeOf(keys), READ_OPTIONS.read(options));
    } catch (error) {
      return failedStream(error);
    }
  }

  private async *readPages(
    selected: KeyRange,
    options: RangeKeysOptions,
  ): AsyncGenerator<RangeResult, void, undefined> {
    let range = selected;
    // 0 means no limit and the latest revision, as in `range`.
    let left = options.limit || Number.POSITIVE_INFINITY;
    let revision = options.revision || undefined;
    for (;;) {
      // The first page decides which revision is read; the others read the same one.
      const newness = revision === undefined ? {} : { revision };
      const reply = await this.read(range, { ...options, ...newness, limit: Math.min(left, PAGE_KEYS) }, false);
      const { items, more } = reply.answer;
      revision ??= reply.revision;
      left -= items.length;
      yield { items: items.map((item) => new MetadataEntry(item)), more, revision };
      const last = items.at(-1);
      if (last === undefined || !more || left <= 0) return;
      range = { from: `${last.key}\u0000`, to: range.to };
    }
  }

  /**
   * Compares and changes atomically: executes `do` if all conditions of `if` hold, otherwise `else`.
   *
   * ```ts
   * const { succeeded } = await metadata.txn({
   *   if: [{ key: 'config', modRevision: entry.modRevision }],
   *   do: [{ put: 'config', value: { json: changed } }],
   *   else: [{ get: 'config' }],
   * });
   * ```
   */
  async txn(transaction: Transaction, options: WriteOptions = {}): Promise<TransactionResult> {
    const { answer, revision } = await this.write(txnCommandOf(transaction), options);
    return transactionResultOf(answer, revision);
  }

  /**
   * Grants a lease and keeps it alive until it is revoked. `put(key, value, { lease })` makes a key that is deleted
   * when the lease ends.
   *
   * @param ttlMs how long the keys outlive a client that has died: 100 to 604,800,000
   */
  async lease(ttlMs: number, options: WriteOptions = {}): Promise<MetadataLease> {
    const sentAtMs = this.deps.clock.nowMs();
    const checkedMs = LOCK_OPTIONS.argument('ttlMs', ttlMs);
    const { answer } = await this.write({ type: 'grantLease', ttlMs: checkedMs, nowMs: 0 }, options);
    const run: RunCommand = (command, timeoutMs) => this.runIdempotent(command, timeoutMs);
    return new MetadataLease({ clock: this.deps.clock, run }, answer.lease, checkedMs, sentAtMs);
  }

  /**
   * Watches changes of the selected keys, from now on or from a given revision. A watch goes on at another director
   * when a connection or a director is lost.
   *
   * ```ts
   * for await (const { type, key, entry } of metadata.watch({ prefix: 'config/' })) console.log(type, key, entry?.text());
   * ```
   */
  watch(keys: KeySelector, options: WatchKeysOptions = {}): MetadataWatch {
    return new MetadataWatch(this.deps, keyRangeOf(keys), options, this.call?.signal);
  }

  /**
   * Makes the states before a revision unreadable. Reads and watches that need them get `KV_COMPACTED`. Directors
   * compact old history without being asked.
   */
  async compact(revision: number, options: MetadataCallOptions = {}): Promise<void> {
    await this.write({ type: 'compact', revision: READ_OPTIONS.argument('revision', revision) }, options);
  }

  /**
   * Waits for a lock and acquires it. A lock has one holder at a time, and those who wait get it in the order in which
   * they asked. Its keys are `flotilla/locks/NAME/...`.
   *
   * ```ts
   * await using lock = await metadata.lock('nightly', { ttlMs: 5_000 });
   * await work(lock.fencingToken, lock.lost);
   * ```
   *
   * @throws RpcError `DEADLINE` after `timeoutMs`, `LOCK_LOST` when the lease ended while waiting
   */
  async lock(name: string, options: LockOptions = {}): Promise<MetadataLock> {
    const place = await this.queueUp(options, (checked) => acquire(this.queue(LOCKS, name), checked, this.deps.clock));
    return new MetadataLock(name, place);
  }

  /** Acquires a lock if it is free; otherwise returns `undefined`. */
  async tryLock(name: string, options: Omit<LockOptions, 'timeoutMs'> = {}): Promise<MetadataLock | undefined> {
    const place = await this.queueUp(options, (checked) => tryAcquire(this.queue(LOCKS, name), checked));
    return place === undefined ? undefined : new MetadataLock(name, place);
  }

  /** An election among processes of the application. Its keys are `flotilla/elections/NAME/...`. */
  election(name: string): MetadataElection {
    return new MetadataElection(this, this.deps.clock, name, prefixOf(ELECTIONS, name));
  }

  /** Ends the session and the watches. Leases are not revoked, but expire. Idempotent. */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private async shutDown(): Promise<void> {
    if (this.call !== undefined) return;
    const { sessions, lowSessions } = this.host;
    await Promise.all([sessions.close(CLOSE_TIMEOUT_MS), lowSessions.close(CLOSE_TIMEOUT_MS)]);
    await this.deps.backend.close();
  }

  /** The timeout of a request, within that of the outer call. */
  private timeoutOf({ timeoutMs = TIMEOUT_MS }: MetadataCallOptions): number {
    return Math.min(timeoutMs, Math.max(this.call?.remainingMs() ?? Number.POSITIVE_INFINITY, Number.EPSILON));
  }

  private signalOf({ signal }: MetadataCallOptions): AbortSource | undefined {
    return eitherSignal(signal, this.call?.signal);
  }

  /** Runs `join` with a signal that the end of the outer call aborts too. */
  private async queueUp<Place>(options: LockOptions, join: (options: LockOptions) => Promise<Place>): Promise<Place> {
    const checked = LOCK_OPTIONS.read(options);
    const { signal, unlink } = linkSignals(checked.signal, this.call?.signal);
    try {
      return await join({ ...checked, signal });
    } finally {
      unlink();
    }
  }

  private queue(kind: string, name: string): LockQueue {
    return new LockQueue(this, prefixOf(kind, name));
  }

  private async read(range: KeyRange, options: RangeKeysOptions, countOnly: boolean): Promise<ReplyTo<RangeOp>> {
    const { revision = 0, keysOnly = false, consistency = 'default' } = options;
    const limit = limitOf(options.limit);
    const [timeoutMs, signal] = [this.timeoutOf(options), this.signalOf(options)];
    const command: RangeOp = { type: 'range', range, limit, revision, keysOnly, countOnly };
    return runCommand(this.host, { command, retry: 'idempotent', consistency, priority: 'normal', timeoutMs, signal });
  }

  private write<Command extends KvCommand>(command: Command, options: WriteOptions): Promise<ReplyTo<Command>> {
    return runCommand(this.host, this.writeRequestOf(command, WRITE_OPTIONS.read(options)));
  }

  private writeRequestOf<Command extends KvCommand>(command: Command, options: WriteOptions): CommandRequest<Command> {
    const { exactlyOnce = true, priority = 'normal' } = options;
    const retry = exactlyOnce ? 'inSession' : 'ifNotExecuted';
    return {
      command,
      retry,
      consistency: undefined,
      priority,
      timeoutMs: this.timeoutOf(options),
      signal: this.signalOf(options),
    };
  }

  /** For leases, which would be lost if their renewals waited behind other writes. */
  private runIdempotent<Command extends KvCommand>(command: Command, timeoutMs: number): Promise<ReplyTo<Command>> {
    const common = { retry: 'idempotent', priority: 'high', consistency: undefined, signal: undefined } as const;
    return runCommand(this.host, { command, timeoutMs, ...common });
  }
}

async function* entriesOf(pages: AsyncIterable<RangeResult>): AsyncGenerator<MetadataEntry, void, undefined> {
  for await (const { items } of pages) yield* items;
}

function putResultOf({ answer, revision }: ReplyTo<PutOp>): PutResult {
  return { revision, previous: entryOf(answer.previous) };
}

/**
 * The name is encoded and ends with a slash, so that no prefix begins with another: `a` and `a/b` are different locks.
 */
function prefixOf(kind: string, name: string): string {
  return `${kind}${encodeURIComponent(checkedKey(name))}/`;
}

const LOCKS = 'flotilla/locks/';
const ELECTIONS = 'flotilla/elections/';
const TIMEOUT_MS = 10_000;
const CLOSE_TIMEOUT_MS = 1_000;
const PAGE_KEYS = 1_000;
