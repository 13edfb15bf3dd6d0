import type { ByteWriter } from '../../../base/index.js';
import { cellsAt, intsAt, NO_ROW, RowPages } from './row-pages.js';
import { NO_ADDRESS, ValueArena, type ValueOwner } from './value-arena.js';

/**
 * The versions of all keys. A version is the state of a key at a revision: a value, or a deletion (`isLive` is false,
 * and all its numbers except the revision are 0). It is a row, which never changes except for the links to the previous
 * and the next version of the same key.
 *
 * ```
 *   cells   0 create revision · 1 revision · 2 version · 3 lease · 4 address of the value
 *   ints    10 key · 11 size of the value · 12 older version · 13 newer version
 * ```
 */
export class VersionTable implements ValueOwner {
  private rows = new RowPages();
  private values = new ValueArena(this);

  /**
   * Adds the version of `key` at `modRevision`. It is a deletion until it gets a value. `older` is the key's previous
   * version; `NO_ROW` for none.
   */
  add(key: number, older: number, modRevision: number): number {
    const row = this.rows.allocate();
    const { cells, ints } = this.rows.writable(row);
    const cell = cellsAt(row);
    cells[cell + CREATED] = 0;
    cells[cell + MODIFIED] = modRevision;
    cells[cell + VERSION] = 0;
    cells[cell + LEASE] = 0;
    cells[cell + ADDRESS] = NO_ADDRESS;
    const int = intsAt(row);
    ints[int + KEY] = key;
    ints[int + SIZE] = 0;
    ints[int + OLDER] = older;
    ints[int + NEWER] = NO_ROW;
    if (older !== NO_ROW) this.rows.writable(older).ints[intsAt(older) + NEWER] = row;
    return row;
  }

  /** Sets the numbers of a new version that has a value. {@link setBytes} has to follow. */
  setNumbers(row: number, createRevision: number, version: number, lease: number): void {
    const { cells } = this.rows.writable(row);
    const cell = cellsAt(row);
    cells[cell + CREATED] = createRevision;
    cells[cell + VERSION] = version;
    cells[cell + LEASE] = lease;
  }

  /** Sets the value of a new version to a copy of `bytes` from `from` up to `to`. */
  setBytes(row: number, bytes: Uint8Array, from: number, to: number): void {
    const address = this.values.add(row, bytes, from, to);
    const { cells, ints } = this.rows.writable(row);
    cells[cellsAt(row) + ADDRESS] = address;
    ints[intsAt(row) + SIZE] = to - from;
  }

  release(row: number): void {
    const address = this.addressOf(row);
    const size = this.sizeOf(row);
    this.rows.writable(row).cells[cellsAt(row) + ADDRESS] = NO_ADDRESS;
    this.rows.release(row);
    if (address !== NO_ADDRESS) this.values.release(address, size);
  }

  isLive(row: number): boolean {
    return this.addressOf(row) !== NO_ADDRESS;
  }

  createRevisionOf(row: number): number {
    return this.rows.page(row).cells[cellsAt(row) + CREATED] as number;
  }

  modRevisionOf(row: number): number {
    return this.rows.page(row).cells[cellsAt(row) + MODIFIED] as number;
  }

  versionOf(row: number): number {
    return this.rows.page(row).cells[cellsAt(row) + VERSION] as number;
  }

  leaseOf(row: number): number {
    return this.rows.page(row).cells[cellsAt(row) + LEASE] as number;
  }

  keyOf(row: number): number {
    return this.rows.page(row).ints[intsAt(row) + KEY] as number;
  }

  /** Length of the value in bytes. */
  sizeOf(row: number): number {
    return this.rows.page(row).ints[intsAt(row) + SIZE] as number;
  }

  /** The previous version of the same key. The result is undefined for the key's oldest version. */
  olderThan(row: number): number {
    return this.rows.page(row).ints[intsAt(row) + OLDER] as number;
  }

  /** The next version of the same key; `NO_ROW` for the newest. In a copy, the result is undefined for the newest. */
  newerThan(row: number): number {
    return this.rows.page(row).ints[intsAt(row) + NEWER] as number;
  }

  /** The value as an array that stays valid. */
  valueOf(row: number): Uint8Array {
    return this.values.read(this.addressOf(row), this.sizeOf(row));
  }

  /** Writes a flag, which is 0 for a deletion, and after a 1 the create revision, version, lease and value. */
  write(row: number, writer: ByteWriter): void {
    const { cells, ints } = this.rows.page(row);
    const cell = cellsAt(row);
    const address = cells[cell + ADDRESS] as number;
    writer.byte(address === NO_ADDRESS ? 0 : 1);
    if (address === NO_ADDRESS) return;
    writer.uint(cells[cell + CREATED] as number);
    writer.uint(cells[cell + VERSION] as number);
    writer.uint(cells[cell + LEASE] as number);
    writer.data(this.values.view(address, ints[intsAt(row) + SIZE] as number));
  }

  /** A read-only point-in-time copy. */
  copy(): VersionTable {
    const copy = new VersionTable();
    copy.rows = this.rows.copy();
    copy.values = this.values.copy();
    return copy;
  }

  /** Size of the memory of all versions and values in bytes. */
  get bytes(): number {
    return this.rows.bytes + this.values.heldBytes;
  }

  /** Above this size, the memory of deleted values is freed more aggressively, which costs CPU time. */
  set pressureBytes(bytes: number) {
    this.values.pressureBytes = bytes;
  }

  private addressOf(row: number): number {
    return this.rows.page(row).cells[cellsAt(row) + ADDRESS] as number;
  }

  onMoved(row: number, address: number): void {
    this.rows.writable(row).cells[cellsAt(row) + ADDRESS] = address;
  }
}

const CREATED = 0;
const MODIFIED = 1;
const VERSION = 2;
const LEASE = 3;
const ADDRESS = 4;
const KEY = 10;
const SIZE = 11;
const OLDER = 12;
const NEWER = 13;
