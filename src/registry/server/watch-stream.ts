import { type Clock, pause, RpcError } from '../../base/index.js';
import type { WatchMessage, WatchRequest } from '../messages.js';
import { recordBytes } from '../record-bytes.js';
import type { RegistryChange } from '../worker-record.js';
import type { DirectorDirectory } from './director-directory.js';
import type { LeaderContact } from './leader-contact.js';
import type { LostWorkers } from './lost-workers.js';
import type { RegistryStore, RegistryWatch } from './registry-store.js';
import type { WorkerLiveness } from './worker-liveness.js';

/** What all watches of a director share. */
export interface WatchSource {
  readonly store: RegistryStore;
  readonly clock: Clock;
  /** The longest time, in milliseconds, without a message to the client from this director. */
  readonly heartbeatMs: number;
  /** Number of open watches. */
  readonly watchers: { count: number };
  /** The directors that are advertised to clients. Default: none. */
  readonly directors?: Pick<DirectorDirectory, 'addresses' | 'onChange'> | undefined;
  /** The workers that gossip considers suspected or failed. Default: none. */
  readonly liveness?: Pick<WorkerLiveness, 'unhealthy' | 'onChange'> | undefined;
  /** The workers whose leases have expired. Default: none. */
  readonly lost?: Pick<LostWorkers, 'lapsed'> | undefined;
  /** Whether this director is in contact with the leader. Default: always. */
  readonly contact?: Pick<LeaderContact, 'lost' | 'onLost' | 'graceMs'> | undefined;
}

export interface RegistryWatchOptions extends WatchSource {
  /**
   * After how many milliseconds without changes the watch sends the client its revision. Default `heartbeatMs`. It may
   * be longer when the connection shows that this director is alive.
   */
  readonly reportMs?: number | undefined;
  readonly settledInMs: number;
  /** Resolves when the client may read the history. One client can request that a thousand times concurrently. */
  readonly waitForReadSlice: () => Promise<void> | undefined;
  readonly request: WatchRequest;
  readonly signal: AbortSignal;
}

/**
 * Yields the messages of one client's watch: first what the client has missed, as changes if the history reaches back
 * that far and as a snapshot otherwise; then every change, and a heartbeat when there is none. A client that reads too
 * slowly gets a snapshot instead of a growing backlog.
 *
 * The watch begins when this director's copy is up to date, so that no client sees an older state than before. That
 * requires a leader. Without one, a client without any state gets the copy as it is; then the watch ends with an error.
 *
 * @throws RpcError `NO_LEADER` when this director has lost contact with the leader, because another one may have it
 */
export async function* watchRegistry(options: RegistryWatchOptions): AsyncGenerator<WatchMessage, void, undefined> {
  const { store, request, signal, watchers } = options;
  const feed = new ChangeFeed(options);
  watchers.count += 1;
  try {
    const rejection = await catchUp(options);
    if (rejection !== undefined && (request.epoch !== undefined || knowsNoWorker(options))) throw rejection;
    if (request.revision !== undefined && request.revision < store.revision) await options.waitForReadSlice();
    if (request.epoch === store.epoch && request.revision !== undefined && feed.follow(request.revision)) {
      yield { type: 'resumed', ...startOf(options, request.revision) };
    } else yield* feed.snapshot();
    if (rejection !== undefined) throw rejection;
    while (!signal.aborted) {
      await feed.wait();
      if (signal.aborted) return;
      checkContact(options.contact);
      const message = feed.next();
      if (message === 'compacted') yield* feed.snapshot();
      else yield message;
    }
  } finally {
    watchers.count -= 1;
    feed.close();
  }
}

/** @throws RpcError `NO_LEADER` when this director has lost contact with the leader */
export function checkContact(contact: Pick<LeaderContact, 'lost' | 'graceMs'> | undefined): void {
  if (contact?.lost !== true) return;
  throw RpcError.of('NO_LEADER', `this director has had no leader for more than ${contact.graceMs} ms`);
}

/** The field in which messages list all directors, if they are known. */
export function directorsField(directors: Pick<DirectorDirectory, 'addresses'> | undefined): {
  readonly directors?: readonly string[];
} {
  if (directors === undefined || directors.addresses.length === 0) return {};
  return { directors: directors.addresses.slice(0, DIRECTORS_MAX) };
}

function knowsNoWorker({ store, lost }: WatchSource): boolean {
  return store.snapshot().workers.length === 0 && (lost?.lapsed().length ?? 0) === 0;
}

/** Brings this director's copy up to date. Returns the error if that is impossible. */
async function catchUp({ store, contact, heartbeatMs }: RegistryWatchOptions): Promise<RpcError | undefined> {
  try {
    checkContact(contact);
    await store.sync(SYNC_HEARTBEATS * heartbeatMs);
    return undefined;
  } catch (thrown) {
    return RpcError.from(thrown);
  }
}

/** Collects the changes that one client has not been sent yet. */
class ChangeFeed {
  private readonly options: RegistryWatchOptions;
  /** Aborted when there is something to send, which ends `wait`. */
  private wakeUp = new AbortController();
  private readonly unsubscribes: readonly (() => void)[];
  private unsent: RegistryChange[] = [];
  private overflowed = false;
  private directorsChanged = false;
  private livenessChanged: boolean;
  private watch: RegistryWatch | undefined;

  constructor(options: RegistryWatchOptions) {
    this.options = options;
    const { signal, directors, contact, liveness } = options;
    // A client that comes from another director may suspect workers that this director considers alive.
    this.livenessChanged = liveness !== undefined;
    const onAbort = (): void => this.wake();
    signal.addEventListener('abort', onAbort);
    this.unsubscribes = [
      () => signal.removeEventListener('abort', onAbort),
      contact?.onLost(() => this.wake()) ?? (() => undefined),
      directors?.onChange(() => {
        this.directorsChanged = true;
        this.wake();
      }) ?? (() => undefined),
      liveness?.onChange(() => {
        this.livenessChanged = true;
        this.wake();
      }) ?? (() => undefined),
    ];
  }

  /** Begins to collect changes after `revision`. Returns false when the history does not reach back that far. */
  follow(revision: number): boolean {
    this.stop();
    this.watch = this.options.store.watch(revision, (change) => this.collect(change));
    return this.watch.type === 'watching';
  }

  /** The lapsed workers and the whole registry, in messages of limited size. Later changes are collected from then on. */
  *snapshot(): Generator<WatchMessage, void, undefined> {
    const { workers, revision } = this.options.store.snapshot();
    this.overflowed = false;
    this.follow(revision);
    const start = startOf(this.options, revision);
    const lapsed = this.options.lost?.lapsed() ?? [];
    for (let at = 0; at < lapsed.length; ) {
      const part = firstPart(lapsed.slice(at, at + SNAPSHOT_WORKERS_MAX), ({ worker }) => recordBytes(worker));
      at += part.length;
      yield { type: 'snapshot', ...start, workers: [], lapsed: part, more: true };
    }
    let at = 0;
    do {
      const part = firstPart(workers.slice(at, at + SNAPSHOT_WORKERS_MAX), recordBytes);
      at += part.length;
      yield { type: 'snapshot', ...start, workers: part, more: at < workers.length };
    } while (at < workers.length);
  }

  /** Resolves when there is something to send. After a while without changes, that is the revision. */
  async wait(): Promise<void> {
    const { clock, heartbeatMs, reportMs = heartbeatMs, signal } = this.options;
    if (signal.aborted || this.hasUnsent) return;
    this.wakeUp = new AbortController();
    await pause(clock, reportMs, this.wakeUp.signal);
  }

  private get hasUnsent(): boolean {
    return this.unsent.length > 0 || this.overflowed || this.directorsChanged || this.livenessChanged;
  }

  /** The next message. It is made synchronously, so that no heartbeat has a revision whose changes are still unsent. */
  next(): WatchMessage | 'compacted' {
    const { store, directors, liveness } = this.options;
    if (this.overflowed) return 'compacted';
    if (this.unsent.length > 0) return { type: 'changes', changes: this.unsent.splice(0, this.wholeRevisions()) };
    if (this.directorsChanged) {
      this.directorsChanged = false;
      return { type: 'directors', directors: directorsField(directors).directors ?? [] };
    }
    if (this.livenessChanged && liveness !== undefined) {
      this.livenessChanged = false;
      return { type: 'liveness', ...liveness.unhealthy };
    }
    const { revision } = store;
    // Reading the revision may have collected further changes, which have to be sent before it.
    return this.unsent.length > 0 ? this.next() : { type: 'heartbeat', revision };
  }

  close(): void {
    this.stop();
    for (const stop of this.unsubscribes) stop();
  }

  private stop(): void {
    if (this.watch?.type === 'watching') this.watch.stop();
    this.unsent = [];
  }

  private collect(change: RegistryChange): void {
    if (this.unsent.length >= UNSENT_CHANGES_MAX) {
      this.stop();
      this.overflowed = true;
    } else this.unsent.push(change);
    this.wake();
  }

  /**
   * How many changes to send in one message. A client continues after a revision, so it needs all changes of that
   * revision.
   */
  private wholeRevisions(): number {
    const { unsent } = this;
    let count = firstPart(unsent.slice(0, CHANGES_PER_MESSAGE_MAX), changeBytes).length;
    while (count < unsent.length && unsent[count]?.revision === unsent[count - 1]?.revision) count += 1;
    return count;
  }

  private wake(): void {
    this.wakeUp.abort();
  }
}

/** The items up to and including the one that fills a message. */
function firstPart<Item>(items: readonly Item[], bytesOf: (item: Item) => number): readonly Item[] {
  let count = 0;
  for (let bytes = 0; count < items.length && bytes < MESSAGE_BYTES; count += 1) bytes += bytesOf(items[count] as Item);
  return items.slice(0, count);
}

export function changeBytes(change: RegistryChange): number {
  return change.type === 'put' ? recordBytes(change.worker) : 0;
}

function startOf({ store, settledInMs, heartbeatMs, directors }: RegistryWatchOptions, revision: number) {
  return { epoch: store.epoch, revision, settledInMs, heartbeatMs, ...directorsField(directors) };
}

/** A message ends with the record that reaches this size. With the largest record it stays below the message limit. */
const MESSAGE_BYTES = 1024 * 1024;
/** Maximum number of workers in a message. */
const SNAPSHOT_WORKERS_MAX = 500;
const CHANGES_PER_MESSAGE_MAX = 500;
/** A client that is further behind gets a snapshot. */
const UNSENT_CHANGES_MAX = 4_096;
/** Maximum number of directors that a message may name. */
const DIRECTORS_MAX = 64;
/** For how many heartbeats a watch waits for a leader before it begins. Clients give up after a longer silence. */
const SYNC_HEARTBEATS = 4;
