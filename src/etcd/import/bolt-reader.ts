import { MalformedBytes } from '../../base/index.js';
import {
  type BoltEntry,
  BUCKET_BYTES,
  ELEMENT_BYTES,
  fnv1a,
  HEAD_BYTES,
  KIND,
  MAGIC,
  META_BYTES,
  VERSION,
} from '../maintenance/bolt-file.js';
import { decodeMessage } from '../protobuf/decode.js';
import type { Message, Schema } from '../protobuf/schema.js';

/** A file that is read in parts, so that it need not be in memory. */
export interface FileBytes {
  readonly sizeBytes: number;
  /** Returns bytes that stay valid. The range is within the file. */
  read(at: number, length: number): Buffer;
}

/**
 * Reads a bbolt database file, whose format `BoltFile` describes. Pages have no checksums, so their structure is verified, and a
 * walk takes time in proportion to the size of the file, whatever it contains. Everything throws `MalformedBytes`.
 */
export class BoltReader {
  /** Size of the pages that were read so far. */
  readBytes = 0;
  private readonly file: FileBytes;
  private readonly meta: Meta;
  private readonly buckets = new Map<string, Buffer>();

  constructor(file: FileBytes) {
    this.file = file;
    const first = readMeta(file, 0);
    // bbolt falls back to the other meta page if one is damaged. That may be the older state, so it is an error here.
    const second = readMeta(file, first.pageBytes);
    this.meta = second.transaction > first.transaction ? second : first;
    if (this.sizeBytes > file.sizeBytes) {
      throw new MalformedBytes(`it is truncated: it has ${file.sizeBytes} of at least ${this.sizeBytes} bytes`);
    }
    for (const { key, value, isBucket } of this.walk(this.page(this.meta.root))) {
      if (isBucket === true) this.buckets.set(key.toString('latin1'), value);
    }
  }

  /** Size of all pages, including the free ones. */
  get sizeBytes(): number {
    return this.meta.pages * this.meta.pageBytes;
  }

  has(bucket: string): boolean {
    return this.buckets.has(bucket);
  }

  /** The entries of a bucket in key order; none if it is missing. Read each bucket only once. */
  *entries(bucket: string): Generator<BoltEntry> {
    const value = this.buckets.get(bucket);
    if (value === undefined) return;
    if (value.length < BUCKET_BYTES) throw damaged(`the bucket ${bucket} has no root`);
    const root = Number(value.readBigUInt64LE(0));
    let last: Buffer | undefined;
    for (const entry of this.walk(root === 0 ? value.subarray(BUCKET_BYTES) : this.page(root))) {
      if (last !== undefined && last.compare(entry.key) >= 0) throw damaged(`the bucket ${bucket} is out of order`);
      last = entry.key;
      yield entry;
    }
  }

  private *walk(page: Buffer, depth = 0): Generator<BoltEntry> {
    if (page.length < HEAD_BYTES || depth > DEPTH_MAX) throw damaged('its pages do not form a tree');
    const [kind, count] = [page.readUInt16LE(8), page.readUInt16LE(10)];
    if (kind !== KIND.leaf && kind !== KIND.branch) throw damaged('a page is neither a leaf nor a branch');
    const elementsEnd = HEAD_BYTES + count * ELEMENT_BYTES;
    if (elementsEnd > page.length) throw damaged('a page has more elements than fit');
    let end = elementsEnd;
    for (let at = HEAD_BYTES; at < elementsEnd; at += ELEMENT_BYTES) {
      if (kind === KIND.branch) {
        yield* this.walk(this.page(Number(page.readBigUInt64LE(at + 8))), depth + 1);
        continue;
      }
      const keyAt = at + page.readUInt32LE(at + 4);
      if (keyAt < end) throw damaged('the entries of a page overlap');
      const valueAt = keyAt + page.readUInt32LE(at + 8);
      end = valueAt + page.readUInt32LE(at + 12);
      if (end > page.length) throw damaged('an entry goes beyond its page');
      const isBucket = page.readUInt32LE(at) === 1;
      yield { key: page.subarray(keyAt, valueAt), value: page.subarray(valueAt, end), isBucket };
    }
  }

  private page(number: number): Buffer {
    const { pages, pageBytes } = this.meta;
    if (number >= pages) throw damaged(`page ${number} does not exist`);
    const first = this.file.read(number * pageBytes, pageBytes);
    const count = 1 + first.readUInt32LE(12);
    const isWhole = number + count <= pages && count * pageBytes <= NODE_BYTES_MAX;
    if (!isWhole || Number(first.readBigUInt64LE(0)) !== number) throw damaged(`page ${number} has a wrong header`);
    this.readBytes += count * pageBytes;
    if (this.readBytes > this.sizeBytes) throw damaged('its pages do not form a tree');
    return count === 1 ? first : this.file.read(number * pageBytes, count * pageBytes);
  }
}

interface Meta {
  readonly pageBytes: number;
  readonly root: number;
  readonly pages: number;
  readonly transaction: bigint;
}

function readMeta(file: FileBytes, at: number): Meta {
  if (at + HEAD_BYTES + META_BYTES + 8 > file.sizeBytes) {
    throw new MalformedBytes(`it is truncated: it has only ${file.sizeBytes} bytes`);
  }
  const meta = file.read(at + HEAD_BYTES, META_BYTES + 8);
  const isIntact =
    meta.readUInt32LE(0) === MAGIC && fnv1a(meta.subarray(0, META_BYTES)) === meta.readBigUInt64LE(META_BYTES);
  if (!isIntact) throw damaged('a meta page has a wrong checksum');
  const [version, pageBytes] = [meta.readUInt32LE(4), meta.readUInt32LE(8)];
  if (version !== VERSION)
    throw new MalformedBytes(`it has version ${version} of bbolt's format instead of ${VERSION}`);
  if (pageBytes < PAGE_BYTES_MIN) throw damaged(`its pages have ${pageBytes} bytes`);
  const [root, pages] = [Number(meta.readBigUInt64LE(16)), Number(meta.readBigUInt64LE(40))];
  return { pageBytes, root, pages, transaction: meta.readBigUInt64LE(48) };
}

/** Decodes the value of an entry, which `what` names in the error. */
export function decodeEntry<S extends Schema>(schema: S, { value }: BoltEntry, what: string): Message<S> {
  try {
    return decodeMessage(schema, value);
  } catch (error) {
    throw error instanceof MalformedBytes ? damaged(`${what} cannot be read (${error.message})`) : error;
  }
}

export function damaged(what: string): MalformedBytes {
  return new MalformedBytes(`it is damaged: ${what}`);
}

const PAGE_BYTES_MIN = 512;
/** A page with its overflow pages holds a few values at most. */
const NODE_BYTES_MAX = 2 ** 30;
const DEPTH_MAX = 64;
