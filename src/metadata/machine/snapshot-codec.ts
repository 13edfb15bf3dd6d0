import { ByteWriter, FlotillaError, LIMITS, MalformedBytes } from '../../base/index.js';
import type { Lease } from './lease-table.js';
import { RecordReader, type RecordSink, type SnapshotHead, type VersionItem } from './record-reader.js';
import type { StoredReply } from './reply-window.js';
import { writeRecords } from './snapshot-records.js';
import { KvState } from './state.js';

/** CRC-32, for example `zlib.crc32`. */
export type Checksum = (bytes: Uint8Array) => number;

/**
 * Encodes a snapshot as chunks of `u32 payload bytes · u32 CRC of the payload · payload` (little-endian). A payload is
 * a number of whole records; see `snapshot-records.ts`. A chunk ends as soon as it reaches a fixed size, so that equal
 * states have equal bytes. All chunks share one buffer: each is valid until the next one is requested.
 *
 * With `keeps` the snapshot has only the keys for which that returns true, without history. Its chunks are smaller, so
 * that each takes less than a millisecond.
 */
export function* encodeSnapshot(
  state: KvState,
  checksum: Checksum,
  keeps?: (key: string) => boolean,
): Generator<Uint8Array> {
  for (const chunk of chunks(state, keeps)) {
    const payload = chunk.subarray(CHUNK_HEAD_BYTES);
    chunk.writeUInt32LE(payload.length, 0);
    chunk.writeUInt32LE(checksum(payload), 4);
    yield chunk;
  }
}

/** Decodes a snapshot whose bytes may be split anywhere. @throws FlotillaError `SNAPSHOT_CORRUPT`, `FORMAT_UNSUPPORTED` */
export async function decodeSnapshot(parts: AsyncIterable<Uint8Array>, checksum: Checksum): Promise<KvState> {
  const loader = new StateLoader();
  await readSnapshot(parts, checksum, loader);
  return loader.state;
}

/**
 * Verifies a snapshot that {@link encodeSnapshot} has written with `keeps`. It needs little memory, regardless of the
 * snapshot's size.
 *
 * @throws FlotillaError `SNAPSHOT_CORRUPT`, `FORMAT_UNSUPPORTED`
 */
export async function checkLatest(parts: AsyncIterable<Uint8Array>, checksum: Checksum): Promise<void> {
  await readSnapshot(parts, checksum, new LatestChecker());
}

async function readSnapshot(parts: AsyncIterable<Uint8Array>, checksum: Checksum, sink: RecordSink): Promise<void> {
  const reader = new RecordReader(sink);
  try {
    let waiting = Buffer.alloc(0);
    for await (const part of parts) {
      waiting = waiting.length === 0 ? Buffer.from(part) : Buffer.concat([waiting, part]);
      waiting = waiting.subarray(readChunks(waiting, reader, checksum));
    }
    if (waiting.length > 0) throw new MalformedBytes('the last chunk is incomplete');
    reader.finish();
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw new FlotillaError('SNAPSHOT_CORRUPT', `the snapshot cannot be restored: ${error.message}`);
  }
}

/**
 * A non-cryptographic hash (16 hexadecimal digits) with which members compare their states. Computing it reads the
 * whole state.
 */
export function hashState(state: KvState): string {
  let high = 0x811c_9dc5;
  let low = 0x9e37_79b9;
  for (const chunk of chunks(state)) {
    for (let at = CHUNK_HEAD_BYTES; at < chunk.length; at += 1) {
      const byte = chunk[at] as number;
      high = Math.imul(high ^ byte, 0x0100_0193);
      low = Math.imul((low ^ byte) + (high >>> 16), 0x85eb_ca6b);
    }
  }
  return hex(high) + hex(low);
}

/** The chunks with space reserved for their headers. Each is valid until the next one is requested. */
function* chunks(state: KvState, keeps?: (key: string) => boolean): Generator<Buffer> {
  const fullBytes = CHUNK_HEAD_BYTES + (keeps === undefined ? LIMITS.kvSnapshotChunkBytes : SMALL_CHUNK_BYTES);
  const writer = new ByteWriter(Math.min(fullBytes, 2 * state.store.bytes) + HEADROOM_BYTES);
  writer.append(CHUNK_HEAD);
  for (const _ of writeRecords(state, writer, fullBytes, keeps)) {
    yield writer.view();
    writer.restart();
    writer.append(CHUNK_HEAD);
  }
  if (writer.length > CHUNK_HEAD_BYTES) yield writer.view();
}

/** Reads the whole chunks at the beginning of `bytes`, and returns their total size. */
function readChunks(bytes: Buffer, reader: RecordReader, checksum: Checksum): number {
  let at = 0;
  while (at + CHUNK_HEAD_BYTES <= bytes.length) {
    const size = bytes.readUInt32LE(at);
    if (size > CHUNK_BYTES_MAX) throw new MalformedBytes('a chunk is too large');
    const end = at + CHUNK_HEAD_BYTES + size;
    if (end > bytes.length) break;
    const payload = bytes.subarray(at + CHUNK_HEAD_BYTES, end);
    if (checksum(payload) !== bytes.readUInt32LE(at + 4)) throw new MalformedBytes('a checksum is wrong');
    reader.read(payload);
    at = end;
  }
  return at;
}

function hex(value: number): string {
  return (value >>> 0).toString(16).padStart(8, '0');
}

/** Rebuilds a state from the records of a snapshot. */
class StateLoader implements RecordSink {
  /** It is complete after {@link finish}. */
  readonly state = new KvState();
  /** For each key in order: its name, its number in the store, and the lease of its last version. */
  private readonly names: string[] = [];
  private readonly keys: number[] = [];
  private readonly leases: number[] = [];
  /** The revision of the last change. Before the first change it is the reclaimed revision. */
  private revision = 0;
  /** The number of the key of the last change. */
  private changed = -1;

  head({ revision, compactRevision, reclaimedRevision, clockMs, nextLeaseId }: SnapshotHead): void {
    const { store, leases } = this.state;
    store.revision = revision;
    store.compactRevision = compactRevision;
    store.reclaimedRevision = reclaimedRevision;
    this.revision = reclaimedRevision;
    leases.clockMs = clockMs;
    leases.nextId = nextLeaseId;
  }

  key(name: string, revision: number, item: VersionItem | undefined): void {
    const { store } = this.state;
    const last = this.names.at(-1);
    // Snapshots of older versions order the keys by UTF-16 code units, so only a key that appears twice is an error.
    if (last !== undefined && name <= last && this.names.includes(name))
      throw new MalformedBytes('a key appears twice');
    const key = store.loadKey(name);
    this.names.push(name);
    this.keys.push(key);
    this.leases.push(NO_VERSION);
    if (revision > store.reclaimedRevision) throw new MalformedBytes('a key begins with a revision of the changes');
    if (revision === 0) return;
    // A deletion before the first change would have been removed together with its key.
    if (item === undefined) throw new MalformedBytes('a key begins with a deletion');
    store.load(key, revision, item);
    this.leases[this.leases.length - 1] = item.lease;
  }

  change(number: number, revision: number, item: VersionItem | undefined): void {
    const { store } = this.state;
    const key = this.keys[number];
    if (key === undefined) throw new MalformedBytes('the key of a change is missing');
    const isNext = revision === this.revision + 1;
    const isSame = revision === this.revision && number > this.changed && store.changes.length > 0;
    if (!isNext && !isSame) throw new MalformedBytes('the changes of a revision are missing or out of order');
    this.revision = revision;
    this.changed = number;
    store.changes.push(store.load(key, revision, item));
    this.leases[number] = item?.lease ?? 0;
  }

  lease(lease: Lease): void {
    this.state.leases.add(lease);
  }

  session(id: number, floor: number): void {
    this.state.sessions.load(id, floor);
  }

  reply(session: number, sequence: number, reply: StoredReply): void {
    const own = reply instanceof Uint8Array ? Uint8Array.prototype.slice.call(reply) : reply;
    if (!this.state.sessions.loadReply(session, sequence, own)) throw new MalformedBytes('a reply has no session');
  }

  finish(): void {
    const { store, leases } = this.state;
    if (this.revision !== store.revision) throw new MalformedBytes('the changes of the last revisions are missing');
    this.leases.forEach((lease, at) => {
      if (lease === NO_VERSION) throw new MalformedBytes('a key has no versions');
      leases.attach(lease, this.names[at] as string);
    });
  }
}

/**
 * Verifies a snapshot without history as `StateLoader` does, but keeps nothing of it except the ids of sessions. It
 * rejects everything that `StateLoader` rejects, and also out-of-order keys, which is how it detects duplicates.
 */
class LatestChecker implements RecordSink {
  private revision = 0;
  private last: string | undefined;
  /** The floor of each session: the number of the last command whose reply the client has received. */
  private readonly floors = new Map<number, number>();

  head({ revision, reclaimedRevision }: SnapshotHead): void {
    if (reclaimedRevision !== revision) throw new MalformedBytes('the snapshot has a history');
    this.revision = revision;
  }

  key(name: string, revision: number, item: VersionItem | undefined): void {
    if (this.last !== undefined && name <= this.last) throw new MalformedBytes('the keys are out of order');
    this.last = name;
    if (revision === 0 || item === undefined) throw new MalformedBytes('a key has no version');
    if (revision > this.revision) throw new MalformedBytes('a key has a revision that does not exist');
  }

  change(): void {
    throw new MalformedBytes('the snapshot has a history');
  }

  lease(): void {
    // Any lease is valid.
  }

  session(id: number, floor: number): void {
    this.floors.set(id, floor);
  }

  reply(session: number, sequence: number): void {
    const floor = this.floors.get(session);
    const isWanted = floor !== undefined && sequence > floor && sequence <= floor + LIMITS.kvSessionCommandsMax;
    if (!isWanted) throw new MalformedBytes('a reply has no session');
  }

  finish(): void {
    // Nothing is left to check.
  }
}

const CHUNK_HEAD_BYTES = 8;
const SMALL_CHUNK_BYTES = 32 * 1024;
const CHUNK_HEAD = new Uint8Array(CHUNK_HEAD_BYTES);
/** Space for the record that fills a chunk. The buffer grows for a larger one. */
const HEADROOM_BYTES = 8 * 1024;
/** A chunk ends with the record that fills it. The largest record is a value or a stored reply. */
const CHUNK_BYTES_MAX = LIMITS.kvSnapshotChunkBytes + LIMITS.messageBytesDefault;

/** Placeholder for the lease of a key that has no version yet. */
const NO_VERSION = -1;
