import { type Clock, Tally } from '../../base/index.js';
import { JOB_KEYS } from '../../metadata/index.js';
import { fromBytes, type JobRef, type StampedRef, toBytes } from '../protocol/messages.js';
import { hasEnded, type JobSettings } from '../protocol/status.js';
import { abandonedAtMsOf, ChildIndex, isInOpenFamily, isNeeded } from './child-index.js';
import { FamilyStore } from './family-store.js';
import { digestOf } from './input-digest.js';
import { DEFAULT_SETTINGS, JobEntry, JobQueue } from './job-queue.js';
import type { Journal, Write } from './journal.js';
import {
  type Account,
  accountOf,
  INLINE_BYTES_MAX,
  inputKey,
  type JobRecord,
  linkOf,
  ownerOf,
  RECORD_PREFIX,
  recordKey,
  refOf,
  SETTINGS_PREFIX,
  type StoredParent,
  sizeOf,
  stampOf,
  submitterOf,
} from './record.js';
import { decodeRecord, encodeRecord } from './record-codec.js';
import { RequestCopies } from './request-copies.js';
import type { RetentionLimits } from './retention.js';

/** All jobs. Every change goes through it, which keeps the store, the indexes and the quota consistent. */
export class JobTable {
  readonly journal: Journal;
  readonly queues = new Map<string, JobQueue>();
  /** The queues in which a job may have become able to start. */
  readonly touched = new Set<JobQueue>();
  readonly children = new ChildIndex(
    (parent) => this.onChildrenChange?.(parent),
    (child) => this.release(child),
  );
  readonly families: FamilyStore;
  readonly copies = new RequestCopies();
  /** Called when a job gets its first unfinished descendant, and when the last one ends. */
  onChildrenChange: ((parent: JobEntry) => void) | undefined;
  bytes = 0;
  /** A child counts for the submitter of its root. */
  readonly bytesBySubmitter = new Tally();
  /** By submitter, a space, and the gateway's user. */
  readonly bytesByUser = new Tally();
  readonly queuesByCreator = new Tally();
  /** The part of `bytes` for jobs whose result exceeded their submitter's share. */
  private overQuotaBytes = 0;
  private readonly overQuotaBytesBySubmitter = new Tally();
  private readonly clock: Clock;
  private readonly listeners = new Map<JobEntry, Set<(entry: JobEntry) => void>>();

  constructor(journal: Journal, clock: Clock) {
    this.journal = journal;
    this.clock = clock;
    this.families = new FamilyStore(this, clock);
  }

  /** Builds the indexes from the store. */
  async load(onRunning: (entry: JobEntry, record: JobRecord) => void): Promise<void> {
    const { restoredRevision, restoredAtMs } = this.journal;
    const links = new Map<JobEntry, StoredParent>();
    await this.journal.scan(RECORD_PREFIX, ({ key, value, modRevision }) => {
      const record = decodeRecord(value);
      const isDue = record.state === 'delayed' && record.atMs <= this.clock.wallMs();
      const entry = this.index(refOf(key, RECORD_PREFIX), isDue ? { ...record, state: 'waiting' } : record, value);
      // Suppose that a job waits during a backup, runs, and is restored on a director whose clock is behind. Only its
      // revision shows that it is old. A delayed job is defined by the wall clock, so only that can tell that it was not due
      // yet. A clock that was behind the job's submission was wrong, and tells nothing.
      const wasInDelay = record.submittedAtMs <= restoredAtMs && restoredAtMs <= record.atMs;
      const mayHaveBeenDue = record.state !== 'delayed' || record.claim !== undefined || !wasInDelay;
      entry.mayHaveRunSinceBackup = modRevision < restoredRevision && mayHaveBeenDue;
      if (record.state === 'running') onRunning(entry, record);
      const link = linkOf(record);
      if (link !== undefined) links.set(entry, link);
    });
    await this.families.load(links);
    await this.loadSettings();
  }

  find({ method, id }: JobRef): JobEntry | undefined {
    return this.queues.get(method)?.entries.get(id);
  }

  /**
   * Suppose that a child is removed before its parent has read the result, and somebody submits another job with its id.
   * The stamp keeps the parent from taking that job for its child.
   */
  findStamped(ref: StampedRef): JobEntry | undefined {
    const entry = this.find(ref);
    return entry === undefined || ref.stamp === undefined || ref.stamp === stampOf(entry) ? entry : undefined;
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
    this.touched.add(queue);
    return entry;
  }

  /** Applies `changes` to the job's record, and stores it together with `writes`. */
  update(entry: JobEntry, record: JobRecord, changes: Partial<JobRecord>, writes: readonly Write[] = []): void {
    const deletions = changes.message === undefined ? [] : inputDeletion(entry, record);
    if (changes.state === 'succeeded') record.inputDigest = digestOf(record, this.messageOf(entry, record));
    // Another parent may have another account.
    if ('parent' in changes) this.resize(entry, record, 0);
    Object.assign(record, changes);
    const isOver = hasEnded(record.state);
    if (isOver) record.claim = undefined;
    const encoded = encodeRecord(record);
    this.journal.set([recordKey(entry), encoded], ...deletions, ...writes);
    entry.mayHaveRunSinceBackup = false;
    this.resize(entry, record, sizeOf(entry, record, encoded));
    this.reindex(entry, record);
    this.children.onStateChange(entry);
    if (!isOver) return;
    this.countOverQuota(entry, record, 1);
    entry.rejectedBy = undefined;
    entry.queue.outcomes.add(record.state, 1);
    this.notify(entry);
  }

  /** Like {@link update} for an ended job that runs again, although its result may have replaced its input. */
  updateWithInput(entry: JobEntry, record: JobRecord, changes: Partial<JobRecord>, input: Uint8Array): void {
    this.countOverQuota(entry, record, -1);
    const isInline = input.length <= INLINE_BYTES_MAX;
    const all = { ...changes, message: isInline ? input : input.length, inputDigest: undefined, isOverQuota: false };
    this.update(entry, record, all, isInline ? [] : [[inputKey(entry), input]]);
  }

  /** Gives a succeeded job another parent, and moves it to that parent's account. */
  transfer(entry: JobEntry, record: JobRecord, parent: StoredParent): void {
    this.countOverQuota(entry, record, -1);
    this.resize(entry, record, 0);
    const encoded = encodeRecord(Object.assign(record, { parent, formerParent: undefined }));
    this.journal.set([recordKey(entry), encoded]);
    this.resize(entry, record, sizeOf(entry, record, encoded));
    this.countOverQuota(entry, record, 1);
  }

  /** Makes a delayed job wait for a worker, which needs no write. */
  promote(entry: JobEntry): void {
    this.reindex(entry, Object.assign(this.read(entry), { state: 'waiting' as const }));
  }

  /** Deletes a job that has ended. @param isRequested whether a client has removed it or its ancestor */
  remove(entry: JobEntry, isRequested: boolean): void {
    const { asParent } = entry;
    if (asParent !== undefined) {
      const isAbandoned = asParent.isOpen || isInOpenFamily(entry);
      asParent.wasRemoved = isRequested;
      asParent.abandonedAtMs = isAbandoned ? Math.floor(this.clock.wallMs()) : abandonedAtMsOf(entry);
      this.release(entry);
    }
    const record = this.read(entry);
    if (isRequested) this.copies.onRemoved(entry, record.requestId);
    this.journal.set(
      [recordKey(entry), undefined],
      ...inputDeletion(entry, record),
      ...this.families.writesForDeletion(entry),
    );
    this.countOverQuota(entry, record, -1);
    this.resize(entry, record, 0);
    entry.queue.unindex(entry, record);
    entry.queue.entries.delete(entry.id);
    this.families.onDeletion(entry);
  }

  configure(queue: JobQueue, changes: Partial<JobSettings>, ...writes: Write[]): void {
    queue.configure(changes);
    const stored = queue.settings === DEFAULT_SETTINGS ? undefined : toBytes(queue.settings, 'settings');
    this.journal.set([SETTINGS_PREFIX + queue.method, stored], ...writes);
    this.touched.add(queue);
  }

  /** Adds to what an account uses of the quota for a job. */
  charge({ queue }: JobEntry, [owner, user]: Account, bytes: number): void {
    queue.bytes += bytes;
    queue.bytesBySubmitter.add(owner, bytes);
    this.bytes += bytes;
    this.bytesBySubmitter.add(owner, bytes);
    if (user !== undefined) this.bytesByUser.add(`${owner} ${user}`, bytes);
  }

  /** Calls `listener` when one of the jobs ends or has progress. Returns a function that removes it. */
  listen(entries: readonly JobEntry[], listener: (entry: JobEntry) => void): () => void {
    const { listeners } = this;
    for (const entry of entries) listeners.getOrInsertComputed(entry, () => new Set()).add(listener);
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

  /** Lets a job and its descendants expire, unless they are still needed. */
  private release(job: JobEntry): void {
    // Grows during the loop.
    const family = new Set([job]);
    for (const member of family) {
      if (!isNeeded(member)) member.queue.release(member);
      this.touched.add(member.queue);
      for (const child of member.asParent?.children ?? []) family.add(child);
    }
  }

  private async loadSettings(): Promise<void> {
    await this.journal.scan(SETTINGS_PREFIX, ({ key, value }) => {
      this.queueOf(key.slice(SETTINGS_PREFIX.length), '').configure(fromBytes(value) as JobSettings);
    });
    await this.journal.scan(RULES_PREFIX, ({ key, value }) => {
      const queue = this.queueOf(key.slice(RULES_PREFIX.length), '');
      const limits = [queue.settings, ...(fromBytes(value) as RetentionLimits[])];
      const keepMs = Math.max(...limits.map((each) => each.keepMs));
      const keepCount = Math.max(...limits.map((each) => each.keepCount));
      this.configure(queue, { keepMs, keepCount }, [key, undefined]);
    });
  }

  /** Only a succeeded job can be over the quota, so its size no longer changes. */
  private countOverQuota(entry: JobEntry, record: JobRecord, by: 1 | -1): void {
    if (!record.isOverQuota) return;
    this.overQuotaBytes += by * entry.bytes;
    this.overQuotaBytesBySubmitter.add(ownerOf(record), by * entry.bytes);
    entry.queue.overQuota.add(ownerOf(record), by);
  }

  private resize(entry: JobEntry, record: JobRecord, bytes: number): void {
    this.charge(entry, accountOf(record), bytes - entry.bytes);
    entry.bytes = bytes;
  }
}

/**
 * The writers of job records 3 to 5 stored several limits for a method under this prefix, because a client could shorten only the
 * retention of the jobs that it might remove. The longest limits become the method's settings, so that no job is deleted early.
 */
const RULES_PREFIX = `${JOB_KEYS.from}r/`;

function inputDeletion(job: JobRef, { message }: JobRecord): Write[] {
  return typeof message === 'number' ? [[inputKey(job), undefined]] : [];
}
