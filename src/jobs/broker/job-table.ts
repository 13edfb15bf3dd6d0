import { Tally } from '../../base/index.js';
import { USER_HEADER } from '../../rpc/index.js';
import { fromBytes, type JobRef, toBytes } from '../protocol/messages.js';
import { hasEnded, type JobSettings } from '../protocol/status.js';
import { DEFAULT_SETTINGS, JobEntry, JobQueue } from './job-queue.js';
import type { Journal } from './journal.js';
import {
  decodeRecord,
  encodeRecord,
  inputKey,
  type JobRecord,
  RECORD_PREFIX,
  recordKey,
  refOf,
  SETTINGS_PREFIX,
  sizeOf,
  submitterOf,
} from './record.js';

/** All jobs. Every change goes through it, which keeps the store, the indexes and the quota consistent. */
export class JobTable {
  readonly journal: Journal;
  readonly queues = new Map<string, JobQueue>();
  /** The queues in which a job may have become able to start. */
  readonly touched = new Set<JobQueue>();
  bytes = 0;
  readonly bytesBySubmitter = new Tally();
  /** By submitter, a space, and the gateway's user. */
  readonly bytesByUser = new Tally();
  readonly queuesByCreator = new Tally();
  private readonly listeners = new Map<JobEntry, Set<(entry: JobEntry) => void>>();

  constructor(journal: Journal) {
    this.journal = journal;
  }

  /** Builds the indexes from the store. */
  async load(onRunning: (entry: JobEntry, record: JobRecord) => void): Promise<void> {
    await this.journal.scan(RECORD_PREFIX, ({ key, value }) => {
      const record = decodeRecord(value);
      const entry = this.index(refOf(key), record, value);
      if (record.state === 'running') onRunning(entry, record);
    });
    await this.journal.scan(SETTINGS_PREFIX, ({ key, value }) => {
      this.queueOf(key.slice(SETTINGS_PREFIX.length), '').configure(fromBytes(value) as JobSettings);
    });
  }

  find({ method, id }: JobRef): JobEntry | undefined {
    return this.queues.get(method)?.entries.get(id);
  }

  queueOf(method: string, creator: string): JobQueue {
    let queue = this.queues.get(method);
    if (queue === undefined) {
      queue = new JobQueue(method, creator);
      this.queues.set(method, queue);
      this.queuesByCreator.add(creator, 1);
    }
    return queue;
  }

  dropIfUnused(queue: JobQueue): void {
    if (queue.entries.size > 0 || queue.settings !== DEFAULT_SETTINGS) return;
    this.queues.delete(queue.method);
    this.queuesByCreator.add(queue.creator, -1);
  }

  read(entry: JobEntry): JobRecord {
    return decodeRecord(this.journal.get(recordKey(entry)) as Uint8Array);
  }

  /** The input, or the result of a succeeded job. */
  messageOf(entry: JobEntry, { message }: JobRecord): Uint8Array {
    return typeof message === 'number' ? (this.journal.get(inputKey(entry)) as Uint8Array) : message;
  }

  /** Adds a job that is already in the store or the journal. */
  index(ref: JobRef, record: JobRecord, encoded: Uint8Array): JobEntry {
    const queue = this.queueOf(ref.method, submitterOf(record));
    const entry = new JobEntry(queue, ref.id, record.sequence);
    queue.entries.set(ref.id, entry);
    queue.lastSequence = Math.max(queue.lastSequence, record.sequence);
    queue.index(entry, record);
    this.resize(entry, record, sizeOf(ref, record, encoded));
    this.touched.add(queue);
    return entry;
  }

  /** Applies `changes` to the job's record, and stores it. */
  update(entry: JobEntry, record: JobRecord, changes: Partial<JobRecord>): void {
    const dropsInput = typeof record.message === 'number' && changes.message !== undefined;
    const isOver = hasEnded(Object.assign(record, changes).state);
    if (isOver) record.claim = undefined;
    const encoded = encodeRecord(record);
    this.journal.set([recordKey(entry), encoded], dropsInput ? [inputKey(entry), undefined] : undefined);
    this.resize(entry, record, sizeOf(entry, record, encoded));
    this.reindex(entry, record);
    if (!isOver) return;
    entry.queue.outcomes.add(record.state, 1);
    this.notify(entry);
  }

  /** Makes a delayed job wait for a worker, which needs no write. */
  promote(entry: JobEntry): void {
    this.reindex(entry, Object.assign(this.read(entry), { state: 'waiting' as const }));
  }

  remove(entry: JobEntry): void {
    const record = this.read(entry);
    this.journal.set(
      [recordKey(entry), undefined],
      typeof record.message === 'number' ? [inputKey(entry), undefined] : undefined,
    );
    this.resize(entry, record, 0);
    entry.queue.unindex(entry, record);
    entry.queue.entries.delete(entry.id);
  }

  configure(queue: JobQueue, changes: Partial<JobSettings>): void {
    queue.configure(changes);
    const { method, settings } = queue;
    this.journal.set([
      SETTINGS_PREFIX + method,
      settings === DEFAULT_SETTINGS ? undefined : toBytes(settings, 'settings'),
    ]);
    this.touched.add(queue);
  }

  /** Calls `listener` when one of the jobs ends or has progress. Returns a function that removes it. */
  listen(entries: readonly JobEntry[], listener: (entry: JobEntry) => void): () => void {
    const { listeners } = this;
    for (const entry of entries)
      listeners.set(entry, (listeners.get(entry) ?? new Set<typeof listener>()).add(listener));
    return () => {
      for (const entry of entries) {
        const own = listeners.get(entry);
        if (own?.delete(listener) && own.size === 0) listeners.delete(entry);
      }
    };
  }

  notify(entry: JobEntry): void {
    for (const listener of this.listeners.get(entry) ?? []) listener(entry);
  }

  private reindex(entry: JobEntry, record: JobRecord): void {
    entry.queue.unindex(entry, record);
    entry.queue.index(entry, record);
    this.touched.add(entry.queue);
  }

  private resize(entry: JobEntry, record: JobRecord, bytes: number): void {
    const growth = bytes - entry.bytes;
    entry.bytes = bytes;
    entry.queue.bytes += growth;
    this.bytes += growth;
    this.bytesBySubmitter.add(submitterOf(record), growth);
    const user = record.headers?.[USER_HEADER];
    if (user !== undefined) this.bytesByUser.add(`${submitterOf(record)} ${user}`, growth);
  }
}
