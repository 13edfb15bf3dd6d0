import type { Random } from '../../base/index.js';

/**
 * The content of one simulated file: the bytes that readers see, and those that survive a crash. `SimulatedDisk` adds
 * names, time and faults.
 */
export class SimulatedDiskFile {
  /** The content that readers see. */
  current: Buffer = Buffer.alloc(0);
  /** The content that is guaranteed to be on disk. */
  private durable: Buffer = Buffer.alloc(0);
  /** Changes that are not in `durable` yet, oldest first. */
  private pending: UnsyncedChange[] = [];

  get sizeBytes(): number {
    return this.current.length;
  }

  /** Writes a copy of `bytes`. The result can be passed to {@link makeDurable}. */
  write(bytes: Uint8Array, position: number): UnsyncedChange {
    const change: UnsyncedChange = { position, bytes: Buffer.from(bytes) };
    this.current = applyChange(this.current, change);
    this.pending.push(change);
    return change;
  }

  truncate(sizeBytes: number): UnsyncedChange {
    const change: UnsyncedChange = { position: sizeBytes, bytes: undefined };
    this.current = applyChange(this.current, change);
    this.pending.push(change);
    return change;
  }

  /** The changes that an fsync starting now would make durable. */
  changes(): readonly UnsyncedChange[] {
    return [...this.pending];
  }

  /** Makes the given changes survive a crash. */
  makeDurable(changes: readonly UnsyncedChange[]): void {
    const synced = new Set(changes);
    const older: UnsyncedChange[] = [];
    for (const change of this.pending) {
      if (synced.has(change)) {
        this.durable = applyChange(this.durable, change);
        for (const earlier of older) supersede(earlier, change);
      } else older.push(change);
    }
    this.pending = this.pending.filter((change) => !synced.has(change));
  }

  /**
   * Simulates a failed fsync of the given changes. Readers still see them, but later fsyncs do not write them, because
   * the kernel has marked their pages as clean (Rebello et al., USENIX ATC 2020).
   */
  forget(changes: readonly UnsyncedChange[]): void {
    const lost = new Set(changes);
    this.pending = this.pending.filter((change) => !lost.has(change));
  }

  /**
   * Simulates a power failure. Each change that is not durable is either kept, lost, or kept in only some of its
   * sectors.
   */
  crash(random: Random): void {
    for (const change of this.pending) {
      const outcome = random.int(3);
      if (outcome === 0) this.durable = applyChange(this.durable, change);
      else if (outcome === 1 && change.bytes !== undefined) this.tear(change.position, change.bytes, random);
    }
    this.pending = [];
    this.current = Buffer.from(this.durable);
  }

  /** Flips a bit on disk. Readers see it immediately. */
  flipBit(offset: number, bit: number): void {
    for (const content of [this.current, this.durable]) {
      if (offset < content.length) content[offset] = (content[offset] as number) ^ (1 << bit);
    }
  }

  /** Replaces bytes on disk. Readers see them immediately. The file must have no unsynced changes. */
  overwrite(bytes: Uint8Array, offset: number): void {
    for (const content of [this.current, this.durable]) content.set(bytes, offset);
  }

  private tear(position: number, bytes: Buffer, random: Random): void {
    let offset = 0;
    while (offset < bytes.length) {
      const leftInSector = SECTOR_BYTES - ((position + offset) % SECTOR_BYTES);
      const part = bytes.subarray(offset, offset + leftInSector);
      if (random.int(2) === 0) this.durable = applyChange(this.durable, { position: position + offset, bytes: part });
      offset += part.length;
    }
  }
}

export interface UnsyncedChange {
  /** Offset of the write, or the new size of the file for a truncation. */
  readonly position: number;
  /** `undefined` for a truncation. */
  readonly bytes: Buffer | undefined;
}

/**
 * Copies overlapping bytes of a newer write into an older one that is not synced yet. The kernel has only one copy of
 * each page, so when the older write reaches the disk later, it must write the newer bytes.
 */
function supersede(older: UnsyncedChange, newer: UnsyncedChange): void {
  if (older.bytes === undefined || newer.bytes === undefined) return;
  const from = Math.max(older.position, newer.position);
  const to = Math.min(older.position + older.bytes.length, newer.position + newer.bytes.length);
  if (from < to)
    older.bytes.set(newer.bytes.subarray(from - newer.position, to - newer.position), from - older.position);
}

/** Returns the content after a change. It changes `content` in place unless the size changes. */
function applyChange(content: Buffer, { position, bytes }: UnsyncedChange): Buffer {
  if (bytes === undefined) {
    const shorter = Buffer.alloc(position);
    content.copy(shorter, 0, 0, position);
    return shorter;
  }
  const end = position + bytes.length;
  if (end <= content.length) {
    content.set(bytes, position);
    return content;
  }
  const longer = Buffer.alloc(end);
  longer.set(content);
  longer.set(bytes, position);
  return longer;
}

/** A disk writes each sector completely or not at all. */
const SECTOR_BYTES = 512;
