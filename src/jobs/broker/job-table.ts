import { Tally } from '../../base/index.js';
import { USER_HEADER } from '../../rpc/index.js';
import { fromBytes, type JobRef, toBytes } from '../protocol/messages.js';
import { hasEnded, type JobSettings } from '../protocol/status.js';
import { ChildIndex } from './child-index.js';
import { DEFAULT_SETTINGS, JobEntry, JobQueue } from './job-queue.js';
import type { Journal, Write } from './journal.js';
import {
  inputKey,
  type JobRecord,
  RECORD_PREFIX,
  recordKey,
  refOf,
  SETTINGS_PREFIX,
  sizeOf,
  submitterOf,
} from './record.js';
import { decodeRecord, encodeRecord } from './record-codec.js';

/** All jobs. Every change goes through it, which keeps the store, the indexes and the quota consistent. */
export class JobTable {
  readonly journal: Journal;
  readonly queues = new Map<string, JobQueue>();
  /** The queues in which a job may have become able to start. */
  readonly touched = new Set<JobQueue>();
  readonly children = new ChildIndex((parent) => this.reindexParent(parent));
  /** Called when a job gets its first unfinished descendant, and when the last one ends. */
  onChildrenChange: ((parent: JobRef) => void) | undefined;
  bytes = 0;
  readonly bytesBySubmitter = new Tally();
  /** By submitter, a space, and the gateway's user. */
  readonly bytesByUser = new Tally();
  readonly queuesByCreator = new Tally();
  /** The part of `bytes` for jobs whose result exceeded their submitter's share. */
  private overQuotaBytes = 0;
  private readonly overQuotaBytesBySubmitter = new Tally();
  private readonly listeners = new Map<JobEntry, Set<(entry: JobEntry) => void>>();

  constructor(journal: Journal) {
    this.journal = journal;
  }

  /** Builds the indexes from the store. */
  async load(onRunning: (entry: JobEntry, record: JobRecord) => void): Promise<void> {
    const { restoredRevision, restoredAtMs } = this.journal;
    await this.journal.scan(RECORD_PREFIX, ({ key, value, modRevision }) => {
      const record = decodeRecord(value);
      const entry = this.index(refOf(key, RECORD_PREFIX), record, value);
      // Suppose that a job waits during a backup, runs, and is restored on a director whose clock is behind. Only its
      // revision shows that it is old. A delayed job is defined by the wall clock, so nothing else can tell if it was due.
      const wasDue = record.state !== 'delayed' || record.claim !== undefined || record.atMs < restoredAtMs;
      entry.mayHaveRunSinceBackup = modRevision < restoredRevision && wasDue;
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
    if (queue.entries.size > 0 || queue.ready.hasKeysInUse || queue.settings !== DEFAULT_SETTINGS) return;
    this.queues.delete(queue.method);
    this.queuesByCreator.add(queue.creator, -1);
  }

  /** What the other submitters use of the quota. */
  bytesOfOthers(submitter: string): number {
    const own = this.bytesBySubmitter.of(submitter) - this.overQuotaBytesBySubmitter.of(submitter);
    return this.bytes - this.overQuotaBytes - own;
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
    const entry = new JobEntry(queue, ref.id, record);
    queue.entries.set(ref.id, entry);
    queue.lastSequence = Math.max(queue.lastSequence, record.sequence);
    queue.index(entry, record);
    this.resize(entry, record, sizeOf(ref, record, encoded));
    this.countOverQuota(entry, record, 1);
    this.indexChild(entry, record);
    this.touched.add(queue);
    return entry;
  }

  /** Applies `changes` to the job's record, and stores it together with `writes`. */
  update(entry: JobEntry, record: JobRecord, changes: Partial<JobRecord>, writes: readonly Write[] = []): void {
    const deletions = changes.message === undefined ? [] : inputDeletion(entry, record);
    if (record.parent !== undefined && 'parent' in changes) this.children.delete(record.parent, entry);
    Object.assign(record, changes);
    const isOver = hasEnded(record.state);
    if (isOver) record.claim = undefined;
    const encoded = encodeRecord(record);
    this.journal.set([recordKey(entry), encoded], ...deletions, ...writes);
    entry.mayHaveRunSinceBackup = false;
    this.resize(entry, record, sizeOf(entry, record, encoded));
    this.reindex(entry, record);
    this.indexChild(entry, record);
    if (!isOver) return;
    this.countOverQuota(entry, record, 1);
    entry.rejectedBy = undefined;
    entry.queue.outcomes.add(record.state, 1);
    this.notify(entry);
  }

  /** Makes a delayed job wait for a worker, which needs no write. */
  promote(entry: JobEntry): void {
    this.reindex(entry, Object.assign(this.read(entry), { state: 'waiting' as const }));
  }

  /** Deletes a job that has ended. */
  remove(entry: JobEntry): void {
    const record = this.read(entry);
    this.journal.set([recordKey(entry), undefined], ...inputDeletion(entry, record));
    this.countOverQuota(entry, record, -1);
    this.resize(entry, record, 0);
    entry.queue.unindex(entry, record);
    entry.queue.entries.delete(entry.id);
    if (record.parent !== undefined) this.children.delete(record.parent, entry);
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

  private indexChild(entry: JobEntry, { parent, state }: JobRecord): void {
    if (parent === undefined) return;
    if (hasEnded(state) && !this.children.has(entry)) this.children.delete(parent, entry);
    else this.children.add(parent, entry);
  }

  /** A child that has failed stays in the index while its own children run, so that a cancellation reaches those. */
  private reindexParent(parent: JobRef): void {
    const entry = this.find(parent);
    if (entry !== undefined && hasEnded(entry.state)) this.indexChild(entry, this.read(entry));
    this.onChildrenChange?.(parent);
  }

  /** Only a succeeded job can be over the quota, so its size no longer changes. */
  private countOverQuota(entry: JobEntry, record: JobRecord, by: 1 | -1): void {
    if (!record.isOverQuota) return;
    this.overQuotaBytes += by * entry.bytes;
    this.overQuotaBytesBySubmitter.add(submitterOf(record), by * entry.bytes);
    entry.queue.overQuota.add(submitterOf(record), by);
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

function inputDeletion(job: JobRef, { message }: JobRecord): Write[] {
  return typeof message === 'number' ? [[inputKey(job), undefined]] : [];
}
