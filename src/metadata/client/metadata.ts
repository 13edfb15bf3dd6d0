import {
  type AbortSource,
  type Clock,
  eitherSignal,
  type Logger,
  linkSignals,
  operationError,
  processHealth,
  type Random,
  RpcError,
} from '../../base/index.js';
import type { WritePriority } from '../../raft/index.js';
import { type CallContext, failedStream } from '../../rpc/index.js';
import type { MetadataBackend } from '../backend.js';
import type { DeleteOp, KvCommand, PutOp, RangeOp, TxnCommand } from '../protocol/command.js';
import { omitsResults } from '../protocol/executed-command.js';
import { isSingleKey, type KeyRange, type KeyValue } from '../protocol/key-value.js';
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
import type { LeaseHost } from './held-key.js';
import { Histories, NEW_HISTORY } from './history.js';
import { checkedKey, type KeySelector, keyOf, keyRangeOf } from './keys.js';
import { MetadataLease } from './lease.js';
import { MetadataMirror } from './mirror.js';
import { OmittedResults } from './omitted-results.js';
import { DELETE_OPTIONS, LOCK_OPTIONS, limitOf, PUT_OPTIONS, READ_OPTIONS, WRITE_OPTIONS } from './options.js';
import { MetadataElection } from './recipes/election.js';
import { HeldLeases } from './recipes/held-leases.js';
import { acquire, type LockOptions, MetadataLock, tryAcquire } from './recipes/lock.js';
import { LockQueue } from './recipes/lock-queue.js';
import { CommandBatcher } from './requests/command-batcher.js';
import { type CommandHost, type CommandRequest, runCommand } from './requests/command-call.js';
import type { ReplyTo, RunCommand } from './requests/command-reply.js';
import { KeyOrder, type Ticket } from './requests/key-order.js';
import { SessionManager } from './requests/session-manager.js';
import { WriteQueue } from './requests/write-queue.js';
import { type TakeHost, takeRange } from './take-range.js';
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
  /** @internal The option `rpc.loadShedding`. */
  readonly loadShedding?: boolean | undefined;
  /** @internal Called for each write that fails because it was shed. */
  readonly onShed?: (() => void) | undefined;
}

/** The RPC whose handler is using the store. */
export type OuterCall = Pick<CallContext, 'remainingMs' | 'signal'>;

/**
 * The cluster's metadata store: an ordered map from keys (text) to values (bytes), replicated by the directors. It has
 * a single revision, which every change increments. Clients (`client.metadata`) and directors (`director.metadata`)
 * have the same API.
 *
 * Writes are executed exactly once: if the leader or a connection is lost, a write is retried within the client's
 * session until it times out. If the outcome is still unknown then, the error has `maybeExecuted` set. Writes to a key
 * apply in the order of their calls. Reads are linearizable unless they request weaker consistency.
 *
 * Values and options are read when the call is made. An invalid, misspelt or misplaced option fails with `KV_INVALID`.
 *
 * Keys are limited to 4 KiB and values to 2,000 KiB. Keys that begin with U+0000 are reserved for the cluster. Every
 * director holds the whole store in memory, so use it for configuration, coordination and small records.
 *
 * @throws RpcError from its calls: `NO_LEADER`, `NOT_CONNECTED`, `CONNECT_FAILED`, `PROPOSAL_LOST` (not executed),
 *   `PROPOSAL_UNKNOWN`, `KV_SESSION_EXPIRED`, `DEADLINE` (see `maybeExecuted`), `DISK_FULL`, `PROPOSALS_FULL`,
 *   `KV_INVALID`, `KV_TOO_LARGE`, `KV_RESERVED`, `KV_FULL`, `KV_LEASE_UNKNOWN`, `KV_COMPACTED`, `KV_REVISION_FUTURE`,
 *   `OVERLOADED`, `CANCELLED_BY_CALLER`, `CLOSED`
 */
export class Metadata implements MetadataApi, AsyncDisposable {
  /** @internal */
  readonly heldLeases: HeldLeases;
  private readonly deps: MetadataDependencies;
  private readonly host: CommandHost;
  /** Never bound to an RPC, because leases outlive the call that has created them. */
  private readonly leaseHost: LeaseHost;
  /** The RPC that this view is bound to. */
  private readonly call: OuterCall | undefined;
  private closing: Promise<void> | undefined;

  /** @param within the underlying store and the RPC to bind this view to; see {@link within} @hidden */
  constructor(deps: MetadataDependencies, within?: { readonly store: Metadata; readonly call: OuterCall | undefined }) {
    const { backend, clock, random, logger, loadShedding, onShed } = deps;
    this.deps = deps;
    this.call = within?.call;
    this.heldLeases = within?.store.heldLeases ?? new HeldLeases(clock);
    if (within !== undefined) {
      this.host = within.store.host;
      this.leaseHost = within.store.leaseHost;
      return;
    }
    const run: RunCommand = (command, timeoutMs) => this.runIdempotent(command, timeoutMs);
    const histories = new Histories();
    this.leaseHost = {
      clock,
      histories,
      run,
      read: (key, timeoutMs) => this.range(key, { consistency: 'linearizable', keysOnly: true, timeoutMs }),
      watch: (key, options) => this.watch(key, options),
    };
    const newSessions = () => new SessionManager({ backend, clock, logger, run });
    const newQueue = () => new WriteQueue(clock, backend);
    const sessionless = { high: newQueue(), normal: newQueue(), low: newQueue() };
    const newBatcher = (priority: WritePriority) => new CommandBatcher(backend, priority);
    this.host = {
      backend,
      clock,
      random,
      histories,
      order: new KeyOrder(),
      batchers: { high: newBatcher('high'), normal: newBatcher('normal'), low: newBatcher('low') },
      sessions: newSessions(),
      lowSessions: newSessions(),
      sessionless,
      loadShedding,
      onShed,
    };
    backend.onNewHistory?.(() => {
      this.host.sessions.drop();
      this.host.lowSessions.drop();
      histories.startNew();
      for (const batcher of Object.values(this.host.batchers))
        batcher.withdraw(RpcError.of('NOT_CONNECTED', NEW_HISTORY));
    });
  }

  /** @internal */
  get clock(): Clock {
    return this.deps.clock;
  }

  /**
   * Returns a view of the store for use in an RPC handler. Its operations inherit the deadline and cancellation of that
   * call. Leases, locks and leaderships last until they are released. The view does not need to be closed.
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
      const checked = PUT_OPTIONS.read(options);
      const { returnPrevious = false } = checked;
      const lease = leaseIdOf(checked.lease);
      const command = { type: 'put', key: keyOf(key), value: bytesOfValue(value), lease, returnPrevious } as const;
      return runCommand(this.host, this.writeRequestOf(command, checked), putResultOf);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Deletes a key, or all selected keys. Below feature level 5, a call can delete at most 10,000 keys. */
  async delete(keys: KeySelector, options: DeleteOptions = {}): Promise<DeleteResult> {
    const checked = DELETE_OPTIONS.read(options);
    const { returnPrevious = false } = checked;
    const range = keyRangeOf(keys);
    const { answer, revision } = await (returnPrevious && !isSingleKey(range)
      ? this.take(range, checked)
      : this.writeWithResults({ type: 'delete', range, returnPrevious }, checked));
    return { revision, deleted: answer.deleted, previous: answer.previous.map((item) => new MetadataEntry(item)) };
  }

  /** Reads the selected entries in key order, at one revision: all of them, or the first `limit`. */
  async range(keys: KeySelector, options: RangeKeysOptions = {}): Promise<RangeResult> {
    return withEntries(await this.readAll(keyRangeOf(keys), READ_OPTIONS.read(options)));
  }

  private async readAll(range: KeyRange, checked: RangeKeysOptions): Promise<Page> {
    const deadlineMs = this.clock.nowMs() + this.timeoutOf(checked);
    for (;;) {
      try {
        const pages = await Array.fromAsync(this.readPages(range, checked, deadlineMs));
        return { ...(pages.at(-1) as Page), items: pages.flatMap(({ items }) => items) };
      } catch (error) {
        // The revision of the first page was compacted, or the next director has not reached it. A caller that named none takes any.
        const { reason } = RpcError.from(error);
        if (checked.revision || (reason !== 'KV_COMPACTED' && reason !== 'KV_REVISION_FUTURE')) throw error;
      }
    }
  }

  /** Counts the selected keys. */
  async count(keys: KeySelector, options: ReadOptions = {}): Promise<number> {
    return await this.countRange(keyRangeOf(keys), READ_OPTIONS.read(options));
  }

  private async countRange(selected: KeyRange, checked: ReadOptions): Promise<number> {
    let range = selected;
    let { revision = 0 } = checked;
    for (let count = 0; ;) {
      const { answer, revision: latest } = await this.read(range, { ...checked, revision }, true);
      count += answer.count;
      const [last] = answer.items;
      if (last === undefined) return count;
      range = { from: `${last.key}\u0000`, to: range.to };
      revision ||= latest;
    }
  }

  /** Like {@link range}, but holds only one page in memory. `timeoutMs` applies to each page. */
  entries(keys: KeySelector, options: RangeKeysOptions = {}): AsyncGenerator<MetadataEntry, void, undefined> {
    return entriesOf(this.pages(keys, options));
  }

  /** The pages that {@link entries} reads. There is at least one, and all have the same `revision`. */
  pages(keys: KeySelector, options: RangeKeysOptions = {}): AsyncGenerator<RangeResult, void, undefined> {
    try {
      return pagesOf(this.readPages(keyRangeOf(keys), READ_OPTIONS.read(options)));
    } catch (error) {
      return failedStream(error);
    }
  }

  /** @param deadlineMs of all pages together, which are then as large as a reply. Default: each has its own timeout */
  private async *readPages(selected: KeyRange, options: RangeKeysOptions, deadlineMs?: number): AsyncGenerator<Page> {
    let range = selected;
    // 0 means no limit and the latest revision.
    let left = options.limit || Number.POSITIVE_INFINITY;
    let { revision } = options;
    for (;;) {
      const bounds =
        deadlineMs === undefined
          ? { limit: Math.min(left, PAGE_KEYS) }
          : { limit: left, timeoutMs: deadlineMs - this.clock.nowMs() };
      const reply = await this.read(range, { ...options, ...bounds, revision }, false);
      const { items, more } = reply.answer;
      revision ||= reply.revision;
      left -= items.length;
      const history = this.host.histories.current;
      yield { items, more, revision };
      const last = items.at(-1);
      if (last === undefined || !more || left <= 0) return;
      history.ended.throwIfAborted();
      range = { from: `${last.key}\u0000`, to: range.to };
    }
  }

  /**
   * Atomically executes `do` if all conditions of `if` hold, otherwise `else`.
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
    const { answer, revision } = await this.writeWithResults(txnCommandOf(transaction), WRITE_OPTIONS.read(options));
    return transactionResultOf(answer, revision);
  }

  /**
   * Grants a lease and keeps it alive until it is revoked. `put(key, value, { lease })` creates a key that is deleted
   * when the lease ends.
   *
   * @param ttlMs how long the keys outlive a client that has died: 100 to 604,800,000
   */
  async lease(ttlMs: number, options: WriteOptions = {}): Promise<MetadataLease> {
    const sentAtMs = processHealth(this.deps.clock).leaseClock.nowMs();
    const checkedMs = LOCK_OPTIONS.argument('ttlMs', ttlMs);
    const { answer } = await this.write({ type: 'grantLease', ttlMs: checkedMs, nowMs: 0 }, options);
    return new MetadataLease(this.leaseHost, answer.lease, checkedMs, sentAtMs);
  }

  /**
   * Watches the selected keys for changes, starting now or at a given revision. If a connection or director is lost,
   * the watch resumes on another director.
   *
   * ```ts
   * for await (const { type, key, entry } of metadata.watch({ prefix: 'config/' }))
   *   console.log(type, key, entry?.text());
   * ```
   */
  watch(keys: KeySelector, options: WatchKeysOptions = {}): MetadataWatch {
    return new MetadataWatch(this.host, keyRangeOf(keys), options, this.call?.signal);
  }

  /** Loads a local copy of the keys with a prefix. `timeoutMs` applies to each page, and `signal` only to the first load. */
  async mirror(prefix: string, options: MetadataCallOptions = {}): Promise<MetadataMirror> {
    if (typeof prefix !== 'string')
      throw operationError('KV_INVALID', "mirror takes a prefix as a string, such as 'config/'");
    const { timeoutMs, signal: opening } = READ_OPTIONS.read(options);
    // Like a lease, it outlives the call that has created it.
    const store = new Metadata(this.deps, { store: this, call: undefined });
    const pages = (signal?: AbortSignal) => store.pages({ prefix }, { consistency: 'linearizable', timeoutMs, signal });
    return await new MetadataMirror({ ...this.host, pages }, prefix).open(opening);
  }

  /**
   * Discards the history before a revision. Reads and watches that need it fail with `KV_COMPACTED`. Directors also
   * compact old history automatically.
   */
  async compact(revision: number, options: MetadataCallOptions = {}): Promise<void> {
    await this.write({ type: 'compact', revision: READ_OPTIONS.argument('revision', revision) }, options);
  }

  /**
   * Waits for a lock and acquires it. A lock has one holder at a time, and waiters acquire it in FIFO order. Its keys
   * are `flotilla/locks/NAME/...`.
   *
   * ```ts
   * await using lock = await metadata.lock('nightly', { ttlMs: 5_000 });
   * await work(lock.fencingToken, lock.lost);
   * ```
   *
   * @throws RpcError `DEADLINE` after `timeoutMs`, `LOCK_LOST` when its lease or key is lost while waiting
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
    return new MetadataElection(this, this.deps.clock, name, prefixOf(ELECTIONS, name), this.call?.signal);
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
    const { sessions, lowSessions, sessionless } = this.host;
    for (const queue of Object.values(sessionless)) queue.close();
    await Promise.all([sessions.close(CLOSE_TIMEOUT_MS), lowSessions.close(CLOSE_TIMEOUT_MS)]);
    await this.deps.backend.close();
  }

  /** The timeout of a request, capped by the deadline of the outer call. */
  private timeoutOf({ timeoutMs = TIMEOUT_MS }: MetadataCallOptions): number {
    return Math.min(timeoutMs, Math.max(this.call?.remainingMs() ?? Number.POSITIVE_INFINITY, Number.EPSILON));
  }

  private signalOf({ signal }: MetadataCallOptions): AbortSource | undefined {
    return eitherSignal(signal, this.call?.signal);
  }

  /** Runs `join` with a signal that is also aborted when the outer call ends. */
  private async queueUp<Acquired>(
    options: LockOptions,
    join: (options: LockOptions) => Promise<Acquired>,
  ): Promise<Acquired> {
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

  private async take(range: KeyRange, checked: WriteOptions): Promise<ReplyTo<DeleteOp>> {
    const ticket = this.host.order.enter({ type: 'delete', range, returnPrevious: true });
    const host: TakeHost = {
      clock: this.deps.clock,
      histories: this.host.histories,
      omitted: this.omittedResults(checked),
      read: (keys) => this.read(keys, readOptionsOf(checked), false),
      write: (command) => this.writeWithResults(command, checked, ticket),
    };
    try {
      return await takeRange(host, range, this.timeoutOf(checked));
    } finally {
      this.host.order.release(ticket);
    }
  }

  private async writeWithResults<Command extends DeleteOp | TxnCommand>(
    command: Command,
    checked: WriteOptions,
    ticket?: Ticket,
  ): Promise<ReplyTo<Command>> {
    const reply = await runCommand(this.host, { ...this.writeRequestOf(command, checked), ticket });
    return omitsResults(command, reply.answer) ? await this.omittedResults(checked).complete(command, reply) : reply;
  }

  private omittedResults(checked: WriteOptions): OmittedResults {
    const options = readOptionsOf(checked);
    return new OmittedResults({
      range: ({ range, limit, revision, keysOnly }) => this.readAll(range, { ...options, limit, revision, keysOnly }),
      count: (range, revision) => this.countRange(range, { ...options, revision }),
      pages: (range, revision) => this.readPages(range, { ...options, revision }),
    });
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

  /** High priority, because leases would be lost if their renewals waited behind other writes. */
  private runIdempotent<Command extends KvCommand>(command: Command, timeoutMs: number): Promise<ReplyTo<Command>> {
    const common = { retry: 'idempotent', priority: 'high', consistency: undefined, signal: undefined } as const;
    return runCommand(this.host, { command, timeoutMs, ...common });
  }
}

type Page = Omit<RangeResult, 'items'> & { readonly items: readonly KeyValue[] };

function withEntries(page: Page): RangeResult {
  return { ...page, items: page.items.map((item) => new MetadataEntry(item)) };
}

async function* pagesOf(pages: AsyncIterable<Page>): AsyncGenerator<RangeResult, void, undefined> {
  for await (const page of pages) yield withEntries(page);
}

async function* entriesOf(pages: AsyncIterable<RangeResult>): AsyncGenerator<MetadataEntry, void, undefined> {
  for await (const { items } of pages) yield* items;
}

/** The options of the reads that belong to a write. */
function readOptionsOf({ timeoutMs, signal }: WriteOptions): ReadOptions {
  return { timeoutMs, signal, consistency: 'linearizable' };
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
