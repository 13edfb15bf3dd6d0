import { FlotillaError } from '../../../src/base/index.js';
import type { Effects } from '../../../src/raft/core/effects.js';
import { logIndex } from '../../../src/raft/core/ids.js';
import type { RaftCore } from '../../../src/raft/core/raft-core.js';
import type { LogIndex, MemberId, SnapshotMeta } from '../../../src/raft/index.js';
import type { SimHost } from './sim-host.js';
import type { SimKv } from './sim-kv.js';
import type { SimStorage } from './sim-storage.js';

/** The state machine side of one incarnation of a member. */
export interface Applied {
  readonly id: MemberId;
  readonly core: RaftCore;
  readonly kv: SimKv;
  readonly storage: SimStorage;
  /** Whether the process is still running. */
  isAlive(): boolean;
  pump(): void;
}

type Apply = Effects['apply'];

/** Hashing the whole state is expensive, so it happens only at this entry interval and for each snapshot. */
const HASH_EVERY = 64;
const LOG_BYTES_MAX = 3_000;

/** Applies committed entries, restores and saves snapshots, and compacts the log that they cover. */
export class SimApplier {
  private readonly member: Applied;
  private readonly host: SimHost;
  private queue: Apply[] = [];
  private isRestoring = false;
  private isSaving = false;

  constructor(member: Applied, host: SimHost) {
    this.member = member;
    this.host = host;
  }

  add(apply: Apply): void {
    if (apply.snapshot !== undefined || apply.entries.length > 0) this.queue.push(apply);
    this.applyNext();
    if (this.member.core.isSnapshotWanted) this.snapshot(0);
  }

  /** Takes a snapshot of the current state. Memory retains a few more entries than the disk needs. */
  snapshot(keep: number): void {
    if (!this.isSaving && !this.isRestoring) this.host.events.track(this.save(keep));
  }

  private applyNext(): void {
    while (!this.isRestoring) {
      const next = this.queue.shift();
      if (next === undefined) return;
      if (next.snapshot === undefined) this.applyEntries(next);
      else this.host.events.track(this.restore(next, next.snapshot));
    }
  }

  private applyEntries({ entries }: Apply): void {
    const { id, kv, core } = this.member;
    for (const entry of entries) {
      kv.apply(entry);
      this.host.checks.applied(id, entry);
      if (entry.index % HASH_EVERY === 0) this.checkState(entry.index);
    }
    const last = entries.at(-1);
    if (last === undefined) return;
    core.applied(last.index);
    // Some members keep little of the log in memory, whether or not a snapshot covers the rest.
    if (id % 2 === 0 && core.logBytes > LOG_BYTES_MAX) core.compact(core.surplusIndex(LOG_BYTES_MAX));
  }

  private async restore(apply: Apply, meta: SnapshotMeta): Promise<void> {
    const { kv, core, storage } = this.member;
    this.isRestoring = true;
    await kv.machine.restore(storage.snapshots.read(meta));
    if (!this.member.isAlive()) return;
    this.isRestoring = false;
    kv.restored(meta.index);
    this.checkState(meta.index);
    storage.noteSnapshot(meta.index);
    core.applied(meta.index);
    this.applyEntries(apply);
    this.applyNext();
    this.member.pump();
  }

  private async save(keep: number): Promise<void> {
    const { core, kv, storage } = this.member;
    const meta = core.snapshotMeta(logIndex(kv.index));
    if (meta === undefined || meta.index <= storage.newestSnapshot) return;
    this.isSaving = true;
    this.checkState(meta.index);
    const saved = await storage.snapshots.save(meta, kv.machine.snapshot()).catch(onlyOfDisk);
    if (!this.member.isAlive()) return;
    this.isSaving = false;
    if (saved === undefined) return;
    this.host.counts.snapshotsSaved += 1;
    core.snapshotSaved(meta);
    const older = storage.noteSnapshot(meta.index);
    await storage.snapshots.prune(logIndex(older)).catch(onlyOfDisk);
    if (this.member.isAlive()) await this.compact(logIndex(older), keep);
  }

  /** The older snapshot must remain usable as a fallback, so the log reaches back to it. */
  private async compact(older: LogIndex, keep: number): Promise<void> {
    const { core, storage } = this.member;
    if (older > 0) this.host.counts.compactions += 1;
    core.compact(logIndex(Math.max(0, older - keep)));
    await storage.log.compact(older).catch(onlyOfDisk);
  }

  private checkState(index: number): void {
    const { id, kv } = this.member;
    this.host.checks.state(id, index, kv.machine.stateHash());
  }
}

/** A disk error only means that there is no snapshot. Any other error is a bug. */
function onlyOfDisk(error: unknown): undefined {
  const isOfDisk = error instanceof FlotillaError && /^DISK_/.test(error.code);
  const isEio = error instanceof Error && /^(EIO|ENOSPC)/.test(error.message);
  if (!isOfDisk && !isEio) throw error;
}
