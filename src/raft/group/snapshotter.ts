import { FlotillaError, type NodeId, RpcError } from '../../base/index.js';
import type { InstallSnapshot } from '../core/message.js';
import type { LogIndex, SnapshotMeta } from '../log-entry.js';
import { SPACE_LEVEL } from '../log-store.js';
import type { Applier } from './applier.js';
import type { GroupHost, RaftGroupParts } from './parts.js';

/**
 * Takes a snapshot whenever the log has grown enough, sends snapshots to members that need one, and deletes the log
 * entries that they cover. It keeps two snapshots, and the log since the older one. So a restart succeeds even when the
 * newest one is damaged.
 *
 * While the disk is full, it takes snapshots more often, because the log may then release the space of its older
 * entries, and it keeps only the newest one.
 */
export class Snapshotter {
  private readonly host: GroupHost;
  private readonly parts: RaftGroupParts;
  private readonly applier: Applier;
  /** The snapshots that are kept, oldest first. */
  private kept: SnapshotMeta[];
  /** The size of the last snapshot that this member took. */
  private newestBytes = 0;
  /** Entries and payload bytes applied since the last snapshot. */
  private entriesSince = 0;
  private bytesSince = 0;
  /** Payload bytes applied since the start. */
  private bytes = 0;
  /** The value of `bytes` at some earlier entries, to find the entry that lies `keepBytes` back. */
  private marks: { readonly index: LogIndex; readonly bytes: number }[] = [];
  private taking: Promise<SnapshotMeta> | undefined;
  /** Entries up to this one may be removed from memory. */
  private memoryIndex = 0;
  /** Entries up to this one have been removed. */
  private compactedIndex: LogIndex;
  /** The deletion of old files that is in progress. */
  private cleaning: Promise<void> = Promise.resolve();
  /** No snapshot is taken before this time. */
  private retryMs = 0;
  /** The last snapshot could not be stored, so another one is due after the pause. */
  private hasFailed = false;
  /** Transfers for which no stored snapshot was readable. They begin again when there is a new one. */
  private unreadable: InstallSnapshot[] = [];
  /** The number of transfers in progress by the index of the snapshot. Those snapshots are not deleted. */
  private readonly sending = new Map<LogIndex, number>();

  constructor(host: GroupHost, parts: RaftGroupParts, applier: Applier, newest: SnapshotMeta | undefined) {
    this.host = host;
    this.parts = parts;
    this.applier = applier;
    this.kept = newest === undefined ? [] : [newest];
    this.compactedIndex = host.core.compact(0 as LogIndex);
  }

  get newestIndex(): LogIndex {
    return this.kept.at(-1)?.index ?? (0 as LogIndex);
  }

  /** The time at which a failed snapshot is retried. */
  get dueMs(): number {
    const isWaiting = this.hasFailed && this.taking === undefined && this.applier.isBetweenEntries;
    return isWaiting ? this.retryMs : Number.POSITIVE_INFINITY;
  }

  /** Resolves when no snapshot is being taken and no file is being deleted. */
  async settled(): Promise<void> {
    await this.taking?.catch(() => undefined);
    await this.cleaning;
  }

  entryApplied(index: LogIndex, bytes: number): void {
    const { keepBytes } = this.host.options.snapshot;
    this.entriesSince += 1;
    this.bytesSince += bytes;
    this.bytes += bytes;
    if (this.bytes - (this.marks.at(-1)?.bytes ?? 0) < keepBytes / MARKS) return;
    this.marks.push({ index, bytes: this.bytes });
    if (this.marks.length > 2 * MARKS) this.marks.splice(0, MARKS);
  }

  /** Takes a snapshot when one is due, and continues to remove entries from memory. */
  run(nowMs: number): void {
    this.boundMemory();
    this.compactSome();
    if (!this.isDue()) return;
    if (this.taking !== undefined || !this.applier.isBetweenEntries || nowMs < this.retryMs) return;
    this.takeSnapshot().catch((error: unknown) => {
      // Other members may wait for the snapshot, and there may soon be disk space again.
      const tookMs = this.host.nowMs() - nowMs;
      this.retryMs = this.host.nowMs() + Math.min(RETRY_MS, Math.max(RETRY_MS_MIN, PAUSE_SHARE * tookMs));
      this.host.logger.warn({ group: this.parts.id, error: String(error) }, 'a snapshot could not be stored');
      this.host.wake();
    });
  }

  /** Whether a snapshot is needed. A failed one is retried in a later engine run. */
  isDue(): boolean {
    // A full disk may need the space of the log entries that a snapshot would cover, even when nothing more is applied.
    if (this.host.core.isSnapshotWanted) return true;
    if (this.hasFailed || this.unreadable.length > 0 || (this.isDiskFull && this.entriesSince > 0)) return true;
    const { logBytes, logEntries } = this.host.options.snapshot;
    // Members apply the same entries at the same time. Their disks should not all be busy with snapshots at the same
    // time.
    const bytes = this.bytesSince / (1 + (this.parts.member % STAGGERED) * STAGGER);
    if (bytes < logBytes && this.entriesSince < logEntries) return false;
    // Otherwise a large state would be written again after every small part of the log.
    return bytes >= SNAPSHOT_SHARE * this.newestBytes;
  }

  /**
   * Takes a snapshot now, or waits for the one in progress.
   *
   * @throws FlotillaError of the store; RpcError `NO_LEADER`
   */
  takeSnapshot(): Promise<SnapshotMeta> {
    this.taking ??= this.save().finally(() => {
      this.taking = undefined;
    });
    return this.taking;
  }

  /**
   * A snapshot of the leader is on the disk. Installing it needs a log write, for which a full disk may have no space until
   * the entries and snapshots that it covers are deleted. A restart begins from it, so they are not needed.
   */
  received(): void {
    if (!this.isDiskFull) return;
    const { snapshots, store } = this.parts;
    this.cleaning = this.cleaning
      .then(async () => {
        const newest = (await snapshots.latest())?.meta.index ?? 0;
        const { appliedIndex } = this.applier;
        // A later snapshot may be waiting to be restored.
        await snapshots.prune(Math.min(newest, appliedIndex + 1, ...this.sending.keys()) as LogIndex);
        await store.compact(Math.min(newest, appliedIndex) as LogIndex);
      })
      .catch((error: unknown) => this.onCleanUpFailed(error));
  }

  /** The state machine was restored from a snapshot of the leader. */
  restored(meta: SnapshotMeta): void {
    this.host.counters.snapshotsInstalled += 1;
    this.marks = [];
    this.keep(meta);
    this.cleanUp(meta.index);
  }

  /** Sends a snapshot to the member that the core's message names. */
  send(to: NodeId | undefined, message: InstallSnapshot): void {
    const { id, member, snapshots, network } = this.parts;
    const { index } = message.meta;
    if (to === undefined) return;
    this.sending.set(index, (this.sending.get(index) ?? 0) + 1);
    network.sendSnapshot(to, id, member, message, snapshots).then(
      () => this.sent(message, true),
      (error: unknown) => {
        this.host.logger.warn({ group: id, to, error: String(error) }, 'a snapshot could not be sent');
        if (error instanceof FlotillaError) this.replaceUnreadable(message);
        else this.sent(message, false);
      },
    );
  }

  /** The disk has damaged the stored snapshots. The state in memory is intact, so another one is taken from it. */
  private replaceUnreadable(message: InstallSnapshot): void {
    if (message.meta.index < this.newestIndex) {
      this.sent(message, false); // there is a newer one by now
      return;
    }
    this.unreadable.push(message);
    this.host.wake();
  }

  private sent({ to, meta }: InstallSnapshot, isDelivered: boolean): void {
    const others = (this.sending.get(meta.index) ?? 1) - 1;
    if (others > 0) this.sending.set(meta.index, others);
    else this.sending.delete(meta.index);
    if (isDelivered) this.host.counters.snapshotsSent += 1;
    this.host.core.snapshotSent(to, isDelivered, this.host.nowMs());
    this.host.wake();
  }

  private async save(): Promise<SnapshotMeta> {
    const { host, parts, applier } = this;
    const index = applier.appliedIndex;
    const last = this.kept.at(-1);
    if (last?.index === index && this.unreadable.length === 0) return last;
    const meta = applier.isBetweenEntries ? host.core.snapshotMeta(index) : undefined;
    if (meta === undefined)
      throw RpcError.of('NO_LEADER', 'a snapshot from the leader is being restored, or a large entry is being applied');
    const startedMs = host.nowMs();
    this.entriesSince = 0;
    this.bytesSince = 0;
    try {
      const { sizeBytes } = await parts.snapshots.save(meta, parts.machine.snapshot());
      this.newestBytes = sizeBytes;
      this.hasFailed = false;
      host.durations.snapshot.record(host.nowMs() - startedMs);
    } catch (error) {
      if (error instanceof FlotillaError && error.code === 'DISK_FAILED') host.fail(error);
      if (error instanceof FlotillaError && error.code === 'DISK_FULL') {
        await parts.store.freeSpace?.();
        await this.dropOlder();
      }
      this.hasFailed = true;
      throw error;
    }
    host.counters.snapshotsTaken += 1;
    host.core.snapshotSaved(meta);
    this.keep(meta);
    for (const message of this.unreadable.splice(0)) this.sent(message, false);
    this.cleanUp(this.compactableIndex(meta));
    if (this.isDiskFull) {
      await this.dropOlder();
      this.retryMs = host.nowMs() + Math.max(RETRY_MS, PAUSE_SHARE * (host.nowMs() - startedMs));
    }
    return meta;
  }

  private get isDiskFull(): boolean {
    return (this.parts.store.spaceLevel ?? SPACE_LEVEL.ENOUGH) < SPACE_LEVEL.ENOUGH;
  }

  /** Deletes all snapshots but the newest, and the log before it, unless the newest one has been damaged since. */
  private async dropOlder(): Promise<void> {
    const newest = this.kept.at(-1);
    if (newest === undefined) return;
    const readable = await this.parts.snapshots.latest().catch(() => undefined);
    if (readable?.meta.index !== newest.index) return;
    this.kept = [newest];
    this.cleanUp(0);
    await this.cleaning;
  }

  private keep(meta: SnapshotMeta): void {
    this.kept = [...this.kept.filter(({ index }) => index < meta.index).slice(-1), meta];
  }

  /**
   * The index up to which entries may be removed from memory after the snapshot. Those that a slow member still needs
   * stay, as long as they are smaller than the snapshot that it would get instead.
   */
  private compactableIndex({ index }: SnapshotMeta): number {
    const { keepEntries, keepBytes } = this.host.options.snapshot;
    const mark = this.marks.findLast(({ bytes }) => this.bytes - bytes >= keepBytes);
    return Math.min(Math.max(0, index - keepEntries, mark?.index ?? 0), this.host.core.unneededIndex(this.newestBytes));
  }

  /**
   * The log may grow to several times the state before the next snapshot. Its older entries are only on the disk then.
   * A member that was away that long gets a new snapshot.
   */
  private boundMemory(): void {
    const { core, options } = this.host;
    const bytesMax = Math.max(options.snapshot.logBytes, this.newestBytes * MEMORY_SHARE);
    if (core.logBytes <= bytesMax || this.compactedIndex < this.memoryIndex) return;
    // Some more are removed than necessary, so that this happens rarely.
    this.memoryIndex = Math.max(this.memoryIndex, core.surplusIndex(bytesMax * MEMORY_KEPT_SHARE));
  }

  /** Removes entries up to `memoryIndex` from memory. Removing a million in one step would block the event loop. */
  private compactSome(): void {
    if (this.compactedIndex >= this.memoryIndex) return;
    const before = this.compactedIndex;
    const { host } = this;
    this.compactedIndex = host.core.compact(Math.min(this.memoryIndex, before + COMPACTED_PER_RUN) as LogIndex);
    if (this.compactedIndex > before) host.wake();
    else this.memoryIndex = before; // the others are still needed
  }

  /** Removes entries up to `memoryIndex` from memory, and from the disk those that the older snapshot covers. */
  private cleanUp(memoryIndex: number): void {
    const { parts } = this;
    this.memoryIndex = Math.max(this.memoryIndex, memoryIndex);
    this.compactSome();
    const oldest = this.kept[0]?.index ?? (0 as LogIndex);
    const needed = Math.min(oldest, ...this.sending.keys()) as LogIndex;
    this.cleaning = Promise.all([this.cleaning, parts.store.compact(oldest)])
      .then(() => parts.snapshots.prune(needed))
      .catch((error: unknown) => this.onCleanUpFailed(error));
  }

  private onCleanUpFailed(error: unknown): void {
    this.host.logger.warn(
      { group: this.parts.id, error: String(error) },
      'old log or snapshot files could not be removed',
    );
  }
}

/**
 * A snapshot waits until the log has this many bytes for each byte of the last snapshot. A larger value causes fewer
 * snapshots, a longer log and longer restarts.
 */
const SNAPSHOT_SHARE = 2;
/**
 * The fraction of the last snapshot's size that log entries in memory may have. Smaller states have
 * `snapshot.logBytes`.
 */
const MEMORY_SHARE = 0.25;
const MEMORY_KEPT_SHARE = 0.9;
/** Each of three members with consecutive ids takes its snapshot after 15 % more bytes than the one before. */
const STAGGER = 0.15;
const STAGGERED = 3;
/** The number of marks within `keepBytes`. */
const MARKS = 16;
const COMPACTED_PER_RUN = 20_000;
/** The longest pause after a snapshot could not be stored, for example on a full disk. */
const RETRY_MS = 5_000;
/** The pause when the failed attempt took no time. */
const RETRY_MS_MIN = 1_000;
/** While the disk is full, taking snapshots costs at most this fraction of the time: 1/20. */
const PAUSE_SHARE = 20;
