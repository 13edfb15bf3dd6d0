import { type Prng, silentLogger } from '../../../src/base/index.js';
import type { Restored } from '../../../src/raft/core/effects.js';
import type { StateMachine, StoredLog, StoredSnapshot } from '../../../src/raft/index.js';
import { DiskLogStore, DiskSnapshotStore, type FileSystem } from '../../../src/storage/disk/index.js';
import { RECORD, RECORD_HEAD_BYTES, recordBytes, sealRecord } from '../../../src/storage/wal/record.js';
import { decodeSegmentHeader, segmentSequence } from '../../../src/storage/wal/segment-header.js';
import { scanSegment } from '../../../src/storage/wal/segment-scan.js';
import { systemCrc32 } from '../../../src/system/index.js';
import { SimulatedDisk } from '../../../src/testing/index.js';
import type { SimCounts } from './sim-counts.js';
import { earlierSegment } from './sim-leftovers.js';
import type { SimProcess } from './sim-process.js';

/**
 * Damage to a disk while its process is down.
 *
 * - `tail`: bits flip in a torn write. The log is truncated there and continues.
 * - `log`: a bit flips in data that a later record proves was durable. The log is rejected.
 * - `snapshot`: a bit flips in the newest snapshot. An older one is used, or the member fails to start.
 */
export type Damage = 'none' | 'tail' | 'log' | 'snapshot';

/** Detected at startup. */
export interface Found {
  readonly log: StoredLog;
  readonly snapshot: StoredSnapshot | undefined;
}

/** The disk of one member, with the production stores on files whose writes a crash can tear. */
export class SimStorage {
  readonly disk: SimulatedDisk;
  log!: DiskLogStore;
  snapshots!: DiskSnapshotStore;
  /** The damage to apply before the next start. */
  damage: Damage = 'none';
  /** Makes every operation take longer. */
  slowness = 1;
  /** While set, it replaces the usual duration of an operation. */
  slowFlushMs: (() => number) | undefined;
  /** Durable bits have flipped, so the disk may be rejected from now on. */
  wasHarmed = false;
  /** The log was damaged before its tail, so the current start must fail. */
  mustReject = false;
  /** The complete snapshots, oldest first. The older one is kept until the newer one is verified. */
  private kept: number[] = [];
  private isBootstrapped = false;
  private readonly process: SimProcess;
  private readonly random: Prng;
  private readonly counts: SimCounts;

  constructor(process: SimProcess, random: Prng, counts: SimCounts, latencyMs: () => number) {
    this.process = process;
    this.random = random;
    this.counts = counts;
    const durationMs = () => this.slowFlushMs?.() ?? this.slowness * latencyMs();
    this.disk = new SimulatedDisk({ clock: process, random, latencyMs: durationMs });
    // Few logs here grow enough to recycle a segment, so they all start in used files.
    for (let used = 1; used <= 2; used += 1) {
      const bytes = earlierSegment(SEGMENT_BYTES, random.int(2 ** 32));
      this.disk.place('log', `recycled-000000000000000${used}.tmp`, bytes);
    }
  }

  /** Applies the planned damage to the disk, before anything is opened. */
  async suffer(): Promise<void> {
    const { damage } = this;
    this.damage = 'none';
    this.mustReject = await this.harm(damage, this.disk.directory('log'), this.disk.directory('snapshots'));
  }

  /** Creates the unopened stores of a new incarnation. */
  make(): void {
    const { process: clock, random } = this;
    const files = this.disk.directory('log');
    const rename = files.rename.bind(files);
    files.rename = (from, to) => {
      if (from.startsWith('recycled-')) this.counts.recycledSegments += 1;
      return rename(from, to);
    };
    const logger = { ...silentLogger, warn: () => this.countCut() };
    this.log = new DiskLogStore({ files, group: 0, clock, random, logger, segmentBytes: SEGMENT_BYTES, retryMs: 50 });
    this.snapshots = new DiskSnapshotStore({ files: this.disk.directory('snapshots'), group: 0, logger: silentLogger });
  }

  /** Makes the bootstrap state durable, unless it already is. Afterwards the log is a fresh, unopened instance. */
  async found(initialState: Restored | undefined, empty: StateMachine): Promise<void> {
    if (initialState === undefined || this.isBootstrapped) return;
    const { hardState } = await this.log.open();
    if (hardState === undefined && initialState.snapshot !== undefined) {
      await this.snapshots.save(initialState.snapshot, empty.snapshot());
      await this.log.append(initialState);
    }
    await this.log.close();
    this.isBootstrapped = true;
    this.make();
  }

  /**
   * * Opens the stores, after the bootstrap state was stored.
   *
   * @throws FlotillaError when the disk is damaged or fails
   */
  async open(initialState: Restored | undefined, empty: StateMachine): Promise<Found> {
    this.make();
    await this.found(initialState, empty);
    const log = await this.log.open();
    const snapshot = await this.snapshots.latest();
    this.kept = snapshot === undefined ? [] : [snapshot.meta.index];
    return { log, snapshot };
  }

  get newestSnapshot(): number {
    return this.kept.at(-1) ?? 0;
  }

  /**
   * Records a complete snapshot at `index`. Returns how far the log may be compacted, given that the older snapshot
   * still needs it.
   */
  noteSnapshot(index: number): number {
    if (index > (this.kept.at(-1) ?? -1)) this.kept.push(index);
    while (this.kept.length > 2) this.kept.shift();
    return this.kept.length === 2 ? (this.kept[0] as number) : 0;
  }

  private countCut(): void {
    this.counts.tornTails += 1;
  }

  private async harm(damage: Damage, log: FileSystem, snapshots: FileSystem): Promise<boolean> {
    if (damage === 'none') return false;
    if (damage === 'snapshot') {
      await this.harmSnapshot(snapshots);
      return false;
    }
    const names = (await log.list()).filter((name) => segmentSequence(name) !== undefined);
    const regions: { readonly name: string; readonly from: number; readonly to: number }[] = [];
    for (const name of names) {
      const isLast = name === names.at(-1);
      if (isLast && damage === 'tail') this.leaveUnfinished(name, await log.read(name));
      const bounds = boundsOf(await log.read(name));
      if (bounds === undefined) continue;
      if (damage === 'log') regions.push({ name, from: 0, to: isLast ? bounds.provenTo : bounds.end });
      else if (isLast)
        regions.push({
          name,
          from: bounds.end,
          to: Math.min(bounds.sizeBytes, Math.max(bounds.usedTo, bounds.end + GARBAGE_BYTES)),
        });
    }
    const open = regions.filter(({ from, to }) => to > from);
    const place = open[open.length - 1 - this.random.int(Math.min(2, open.length) || 1)];
    if (place === undefined) return false;
    for (let flips = damage === 'tail' ? 3 : 1; flips > 0; flips -= 1) this.flip('log', place);
    this.counts[damage === 'tail' ? 'damagedTails' : 'damagedLogs'] += 1;
    this.wasHarmed ||= damage === 'log';
    return damage === 'log';
  }

  /** Part of a record after the last one. */
  private leaveUnfinished(name: string, segment: Buffer): void {
    const header = decodeSegmentHeader(segment, systemCrc32);
    if (typeof header === 'string') return;
    const { end, chain } = scanSegment(segment, header, systemCrc32, () => undefined);
    const bytes = Buffer.alloc(recordBytes(GARBAGE_BYTES));
    if (end + bytes.length > segment.length) return;
    const fields = { type: RECORD.entries, bodyBytes: GARBAGE_BYTES, chain, synced: end, offset: end };
    sealRecord(bytes, 0, { ...fields, incarnation: header.incarnation }, systemCrc32);
    this.disk.overwrite('log', name, end, bytes.fill(1 + this.random.int(255), RECORD_HEAD_BYTES));
  }

  private async harmSnapshot(files: FileSystem): Promise<void> {
    const name = (await files.list()).filter((one) => one.endsWith('.snap')).at(-1);
    if (name === undefined) return;
    const { length } = await files.read(name);
    this.flip('snapshots', { name, from: 0, to: length });
    this.counts.damagedSnapshots += 1;
    this.wasHarmed = true;
  }

  private flip(directory: string, { name, from, to }: { name: string; from: number; to: number }): void {
    this.disk.corrupt(directory, name, from + this.random.int(to - from), this.random.int(8));
  }
}

/** The end of the records, the end of those proven durable, and the end of the headers of a torn write. */
function boundsOf(segment: Buffer): { end: number; provenTo: number; usedTo: number; sizeBytes: number } | undefined {
  const header = decodeSegmentHeader(segment, systemCrc32);
  if (typeof header === 'string') return undefined;
  const { end, syncedTo: provenTo, tornTo } = scanSegment(segment, header, systemCrc32, () => undefined);
  return { end, provenTo, usedTo: tornTo, sizeBytes: segment.length };
}

/** As small as possible, so that logs have several segments. */
const SEGMENT_BYTES = 64 * 1024;
/** What a torn write may have left. */
const GARBAGE_BYTES = 100;
