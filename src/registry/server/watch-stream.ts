import { type Clock, DeadlineTimer, RpcError } from '../../base/index.js';
import type { EncodedWatchMessage, WatchRequest } from '../messages.js';
import { recordBytes } from '../record-bytes.js';
import { ChangeLog } from './change-log.js';
import type { DirectorDirectory } from './director-directory.js';
import type { LeaderContact } from './leader-contact.js';
import type { LostWorkers } from './lost-workers.js';
import type { LoggedChange } from './registered-workers.js';
import type { RegistryStore } from './registry-store.js';
import { CompactEncoder, PLAIN_ENCODER, type WatchEncoder } from './watch-encoder.js';
import { WatchRounds } from './watch-rounds.js';
import type { WorkerLiveness } from './worker-liveness.js';

/** What all watches of a director share. */
export interface WatchSource {
  readonly store: Pick<RegistryStore, 'epoch' | 'revision' | 'log' | 'snapshot' | 'sync' | 'watch'>;
  readonly clock: Clock;
  /** The longest time, in milliseconds, without a message to the client from this director. */
  readonly heartbeatMs: number;
  /** Number of open watches. */
  readonly watchers: { count: number };
  /** The directors that are advertised to clients. Default: none. */
  readonly directors?: Pick<DirectorDirectory, 'addresses' | 'onChange'> | undefined;
  /** The workers that gossip considers suspected or failed. Default: none. */
  readonly liveness?: Pick<WorkerLiveness, 'unhealthy' | 'revision' | 'changesAfter' | 'onChange'> | undefined;
  /** The workers whose leases have expired. Default: none. */
  readonly lost?: Pick<LostWorkers, 'lapsed'> | undefined;
  /** Returns the fingerprints on the cluster's deny list. Default: none. */
  readonly denied?: (() => readonly string[]) | undefined;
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
  /** The source's {@link watchRounds}. */
  readonly rounds: WatchRounds;
  /** Resolves when the watch may do about `ms` of work. A thousand watches can request that concurrently. */
  readonly waitForReadSlice: (ms: number) => Promise<void> | undefined;
  readonly request: WatchRequest;
  readonly signal: AbortSignal;
}

type Messages = AsyncGenerator<EncodedWatchMessage, void, undefined>;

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
export async function* watchRegistry(options: RegistryWatchOptions): Messages {
  const { store, request, signal, watchers } = options;
  const feed = new ChangeFeed(options);
  watchers.count += 1;
  try {
    const rejection = await catchUp(options);
    if (rejection !== undefined && (request.epoch !== undefined || knowsNoWorker(options))) throw rejection;
    await options.waitForReadSlice(START_MS);
    const fingerprints = options.denied?.() ?? [];
    if (request.denyList === true && fingerprints.length > 0) yield { type: 'denied', fingerprints };
    if (request.epoch === store.epoch && request.revision !== undefined && feed.resume(request.revision)) {
      yield { type: 'resumed', ...startOf(options, request.revision) };
    } else yield* feed.snapshot();
    if (rejection !== undefined) throw rejection;
    while (!signal.aborted) {
      await feed.wait();
      if (signal.aborted) return;
      checkContact(options.contact);
      const message = await feed.next();
      if (message === 'compacted') yield* feed.snapshot();
      else yield message;
    }
  } finally {
    watchers.count -= 1;
    feed.close();
  }
}

/** The source for clients that need no workers: a registry that stays empty, with an epoch of its own. */
export function withoutWorkers(source: WatchSource): WatchSource {
  const position = { epoch: '', revision: 0 };
  const store: WatchSource['store'] = {
    ...position,
    log: new ChangeLog<LoggedChange>(),
    snapshot: () => ({ ...position, workers: [] }),
    sync: (timeoutMs) => source.store.sync(timeoutMs),
    watch: () => ({ type: 'watching', stop: () => undefined }),
  };
  return { ...source, store, liveness: undefined, lost: undefined };
}

/** Creates the rounds that all watches of a source share. They follow it for as long as it is open. */
export function watchRounds({ store, clock, directors, liveness, contact }: WatchSource): WatchRounds {
  const rounds = new WatchRounds(clock);
  store.watch(store.revision, rounds.notify);
  directors?.onChange(rounds.notify);
  liveness?.onChange(rounds.notify);
  contact?.onLost(rounds.notify);
  return rounds;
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

/** Tracks what one client has been sent, and builds its next message. */
class ChangeFeed {
  private readonly options: RegistryWatchOptions;
  private readonly encoder: WatchEncoder;
  private readonly reportTimer: DeadlineTimer;
  private sentRevision = 0;
  private sentDirectors: readonly string[] | undefined;
  /** `undefined` while the client needs complete lists: it may suspect workers that this director considers alive. */
  private sentLiveness: number | undefined;
  private endWait: (() => void) | undefined;
  private readonly wake = (): void => this.endWait?.();

  constructor(options: RegistryWatchOptions) {
    this.options = options;
    this.encoder = options.request.compact === true ? new CompactEncoder() : PLAIN_ENCODER;
    this.sentDirectors = options.directors?.addresses;
    this.reportTimer = new DeadlineTimer(options.clock, this.wake);
    options.signal.addEventListener('abort', this.wake);
  }

  /** Continues after `revision`. Returns false when the history does not include it. */
  resume(revision: number): boolean {
    const { store } = this.options;
    this.sentRevision = revision;
    return revision <= store.revision && revision >= store.log.oldestRevision;
  }

  /** The lapsed workers and the whole registry, in messages of limited size. The feed continues after their revision. */
  async *snapshot(): Messages {
    const { store, lost, waitForReadSlice } = this.options;
    await waitForReadSlice(SNAPSHOT_START_MS);
    const { workers, revision } = store.snapshot();
    this.sentRevision = revision;
    this.sentLiveness = undefined;
    const start = startOf(this.options, revision);
    const lapsed = lost?.lapsed() ?? [];
    for (let at = 0; at < lapsed.length;) {
      const { part, bytes } = partAt(lapsed, at, ({ worker }) => recordBytes(worker));
      at += part.length;
      await this.waitToSend(bytes);
      yield this.encoder.snapshot({ type: 'snapshot', ...start, workers: [], lapsed: part, more: true });
    }
    let at = 0;
    do {
      const { part, bytes } = partAt(workers, at, recordBytes);
      at += part.length;
      await this.waitToSend(bytes);
      yield this.encoder.snapshot({ type: 'snapshot', ...start, workers: part, more: at < workers.length });
    } while (at < workers.length);
  }

  /** Resolves when the watch must end or has something to send. After a while without changes, that is the revision. */
  async wait(): Promise<void> {
    const { clock, heartbeatMs, reportMs = heartbeatMs, rounds, contact, signal } = this.options;
    const reportAtMs = clock.nowMs() + reportMs;
    while (!signal.aborted && contact?.lost !== true && !this.hasUnsent && clock.nowMs() < reportAtMs) {
      this.reportTimer.fireBy(reportAtMs);
      rounds.add(this.wake);
      await new Promise<void>((resolve) => {
        this.endWait = resolve;
      });
    }
  }

  /** The next message. Its content is chosen synchronously, so that it never refers to changes that are still unsent. */
  next(): EncodedWatchMessage | Promise<EncodedWatchMessage> | 'compacted' {
    const { store, directors, liveness } = this.options;
    // Reading the revision may add changes to the log.
    const { revision } = store;
    const unsent = store.log.after(this.sentRevision);
    if (unsent === undefined) return 'compacted';
    if (unsent.length > 0) return this.nextChanges(unsent);
    if (directors?.addresses !== this.sentDirectors) {
      this.sentDirectors = directors?.addresses;
      return { type: 'directors', directors: directorsField(directors).directors ?? [] };
    }
    if (liveness !== undefined && liveness.revision !== this.sentLiveness) return this.nextLiveness(liveness);
    return { type: 'heartbeat', revision };
  }

  close(): void {
    this.reportTimer.stop();
    this.options.rounds.delete(this.wake);
    this.options.signal.removeEventListener('abort', this.wake);
  }

  private get hasUnsent(): boolean {
    const { store, directors, liveness } = this.options;
    return (
      store.log.revision > this.sentRevision ||
      directors?.addresses !== this.sentDirectors ||
      liveness?.revision !== this.sentLiveness
    );
  }

  private async nextChanges(unsent: readonly LoggedChange[]): Promise<EncodedWatchMessage> {
    const { part, bytes } = partAt(unsent, 0, changeBytes);
    this.sentRevision = (part.at(-1) as LoggedChange).revision;
    // A client continues after a revision, so it needs all changes of that revision.
    const changes = unsent.filter(({ revision }) => revision <= this.sentRevision);
    await this.waitToSend(bytes + (changes.length - part.length) * REMOVAL_BYTES);
    return this.encoder.changes(changes);
  }

  private async nextLiveness(liveness: NonNullable<WatchSource['liveness']>): Promise<EncodedWatchMessage> {
    const known = this.options.request.compact === true ? this.sentLiveness : undefined;
    const changes = known === undefined ? undefined : liveness.changesAfter(known);
    const lists = changes ?? liveness.unhealthy;
    this.sentLiveness = liveness.revision;
    await this.waitToSend((lists.suspected.length + lists.failed.length + (changes?.alive.length ?? 0)) * ID_BYTES);
    return changes === undefined ? { type: 'liveness', ...lists } : { type: 'livenessChanges', ...changes };
  }

  /** Small messages do not wait behind the large reads of other clients. */
  private waitToSend(bytes: number): Promise<void> | undefined {
    return bytes > SMALL_BYTES ? this.options.waitForReadSlice(bytes / BYTES_PER_MS) : undefined;
  }
}

/** The items from `start` up to and including the one that fills a message, and their size. */
function partAt<Item>(items: readonly Item[], start: number, bytesOf: (item: Item) => number) {
  const endMax = Math.min(items.length, start + MESSAGE_ITEMS_MAX);
  let end = start;
  let bytes = 0;
  for (; end < endMax && bytes < MESSAGE_BYTES; end += 1) bytes += bytesOf(items[end] as Item);
  return { part: items.slice(start, end), bytes };
}

function changeBytes({ change }: LoggedChange): number {
  return change.type === 'put' ? recordBytes(change.worker) : REMOVAL_BYTES;
}

function startOf({ store, settledInMs, heartbeatMs, directors }: RegistryWatchOptions, revision: number) {
  return { epoch: store.epoch, revision, settledInMs, heartbeatMs, ...directorsField(directors) };
}

/** A message ends with the record that reaches this size. With the largest record it stays below the message limit. */
const MESSAGE_BYTES = 1024 * 1024;
/** Maximum number of workers or changes in a message. */
const MESSAGE_ITEMS_MAX = 500;
/** Approximate sizes, rounded up as in `recordBytes`. */
const REMOVAL_BYTES = 256;
const ID_BYTES = 128;
/** Approximate rate at which records are encoded for a client. */
const BYTES_PER_MS = 128 * 1024;
const SMALL_BYTES = 16 * 1024;
/** The costs that the scheduler charges for the first messages of a watch, and for listing the workers of a snapshot. */
const START_MS = 0.25;
const SNAPSHOT_START_MS = 0.5;
/** Maximum number of directors that a message may name. */
const DIRECTORS_MAX = 64;
/** For how many heartbeats a watch waits for a leader before it begins. Clients give up after a longer silence. */
const SYNC_HEARTBEATS = 4;
