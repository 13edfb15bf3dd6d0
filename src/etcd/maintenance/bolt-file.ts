import { type Clock, WorkSlices } from '../../base/index.js';

/**
 * Writes a bbolt database file (https://github.com/etcd-io/bbolt), in which etcd keeps its data. All numbers are little-endian.
 *
 * ```
 *   file      meta page · meta page · empty list of free pages · pages of the buckets · page with the buckets
 *   page      u64 number · u16 kind · u16 count · u32 further pages that belong to it · elements · their keys and values
 *   leaf      element: u32 1 for a bucket · u32 distance to its key · u32 size of the key · u32 size of the value
 *   branch    element: u32 distance to its key · u32 size of the key · u64 page with this key and those that follow
 *   bucket    value in the last page: u64 its root page · u64 0; for an empty one an empty leaf follows, and the root is 0
 * ```
 */
export class BoltFile {
  private readonly pages: Buffer[] = [];
  private readonly buckets: BoltEntry[] = [];
  private readonly slices: WorkSlices;
  private nextPage = FIRST_PAGE;

  constructor(clock: Clock) {
    this.slices = new WorkSlices(clock);
  }

  /** Adds a bucket. Both the buckets and the entries of each must be sorted by key. */
  async add(name: string, entries: readonly BoltEntry[]): Promise<void> {
    const value = Buffer.alloc(entries.length === 0 ? 2 * BUCKET_BYTES : BUCKET_BYTES);
    if (entries.length === 0) value.writeUInt16LE(KIND.leaf, BUCKET_BYTES + 8);
    else value.writeBigUInt64LE(BigInt(await this.tree(entries)), 0);
    this.buckets.push({ key: Buffer.from(name), value, isBucket: true });
  }

  /** Returns the parts of the file. Its length is a multiple of 4,096 bytes. */
  async finish(): Promise<readonly Buffer[]> {
    const root = await this.tree(this.buckets);
    const free = Buffer.alloc(PAGE_BYTES);
    writeHead(free, { page: 2, kind: KIND.free, count: 0 });
    return [this.meta(0, root), this.meta(1, root), free, ...this.pages];
  }

  /** Writes the entries as a tree, and returns the number of its root page. */
  private async tree(entries: readonly BoltEntry[]): Promise<number> {
    let level = await this.level(entries, KIND.leaf);
    while (level.length > 1) level = await this.level(level, KIND.branch);
    return Number(level[0]?.value.readBigUInt64LE() ?? 0);
  }

  /** Writes one level of a tree. Returns an entry for each page: its first key and its number. */
  private async level(entries: readonly BoltEntry[], kind: number): Promise<BoltEntry[]> {
    const written: BoltEntry[] = [];
    for (let from = 0; from < entries.length;) {
      let [to, bytes] = [from, HEAD_BYTES];
      for (; to < entries.length; to += 1) {
        const { key, value } = entries[to] as BoltEntry;
        const size = ELEMENT_BYTES + key.length + (kind === KIND.leaf ? value.length : 0);
        if (to > from && bytes + size > PAGE_BYTES) break;
        bytes += size;
      }
      const number = Buffer.alloc(8);
      number.writeBigUInt64LE(BigInt(this.page(entries.slice(from, to), kind, bytes)));
      written.push({ key: (entries[from] as BoltEntry).key, value: number });
      from = to;
      if (this.slices.isOver) await this.slices.next();
    }
    return written;
  }

  private page(entries: readonly BoltEntry[], kind: number, bytes: number): number {
    const page = this.nextPage;
    const pages = Math.ceil(bytes / PAGE_BYTES);
    this.nextPage += pages;
    const buffer = Buffer.alloc(pages * PAGE_BYTES);
    writeHead(buffer, { page, kind, count: entries.length, more: pages - 1 });
    let dataAt = HEAD_BYTES + entries.length * ELEMENT_BYTES;
    for (const [index, { key, value, isBucket }] of entries.entries()) {
      const at = HEAD_BYTES + index * ELEMENT_BYTES;
      if (kind === KIND.leaf) {
        const sizes = [isBucket === true ? 1 : 0, dataAt - at, key.length, value.length];
        for (const [field, size] of sizes.entries()) buffer.writeUInt32LE(size, at + field * 4);
        buffer.set(value, dataAt + key.length);
      } else {
        buffer.writeUInt32LE(dataAt - at, at);
        buffer.writeUInt32LE(key.length, at + 4);
        buffer.set(value, at + 8);
      }
      buffer.set(key, dataAt);
      dataAt += key.length + (kind === KIND.leaf ? value.length : 0);
    }
    this.pages.push(buffer);
    return page;
  }

  /** A meta page: magic, version, page size, flags, root, sequence, free list, end, transaction, checksum. */
  private meta(page: number, root: number): Buffer {
    const buffer = Buffer.alloc(PAGE_BYTES);
    writeHead(buffer, { page, kind: KIND.meta, count: 0 });
    const meta = buffer.subarray(HEAD_BYTES, HEAD_BYTES + META_BYTES);
    for (const [at, value] of [MAGIC, VERSION, PAGE_BYTES, 0].entries()) meta.writeUInt32LE(value, at * 4);
    for (const [at, value] of [root, 0, 2, this.nextPage, page].entries()) {
      meta.writeBigUInt64LE(BigInt(value), 16 + at * 8);
    }
    buffer.writeBigUInt64LE(fnv1a(meta), HEAD_BYTES + META_BYTES);
    return buffer;
  }
}

export interface BoltEntry {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly isBucket?: boolean;
}

function writeHead(
  buffer: Buffer,
  { page, kind, count, more = 0 }: { page: number; kind: number; count: number; more?: number },
): void {
  buffer.writeBigUInt64LE(BigInt(page), 0);
  buffer.writeUInt16LE(kind, 8);
  buffer.writeUInt16LE(count, 10);
  buffer.writeUInt32LE(more, 12);
}

/** FNV-1a with 64 bits. */
export function fnv1a(bytes: Buffer): bigint {
  let hash = 0xcbf2_9ce4_8422_2325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100_0000_01b3n);
  return hash;
}

const PAGE_BYTES = 4_096;
export const HEAD_BYTES = 16;
export const ELEMENT_BYTES = 16;
export const BUCKET_BYTES = 16;
export const META_BYTES = 56;
const FIRST_PAGE = 3;
export const KIND = { branch: 1, leaf: 2, meta: 4, free: 16 } as const;
export const MAGIC = 0xed0c_daed;
export const VERSION = 2;
