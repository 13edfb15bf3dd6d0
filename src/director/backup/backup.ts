import { createHash } from 'node:crypto';
import { type Clock, FlotillaError, unsupportedFormat } from '../../base/index.js';
import {
  type Checksum,
  checkLatest,
  JOB_KEYS,
  KvMachine,
  LIMIT_KEYS,
  type MetadataStore,
  OWNER_KEYS,
  RESERVED_PREFIX,
} from '../../metadata/index.js';
import { VERSION } from '../../node/index.js';
import { nextIteration } from '../../system/index.js';
import { ACCESS_KEYS } from '../access/records.js';
import { METADATA_GROUP } from '../groups/director-groups.js';
import { inBackground } from './in-background.js';

/**
 * The header of a backup. A backup consists of one line of text (`flotilla-backup 1 {json}`), a snapshot of a metadata
 * machine, and the SHA-256 of both. It contains the users' data, the rules and the deny list, but not the other records
 * of the cluster (members, registrations, keys), because a new cluster creates its own.
 *
 * A backup with custom state machines has format 2. Their snapshots follow that of the metadata, and then a table with
 * the group id (2 bytes) and size (6 bytes) of each, big-endian. The SHA-256 covers these too.
 */
export interface BackupHeader {
  readonly clusterId: string;
  /** The revision of the metadata when the backup was made. */
  readonly revision: number;
  /** The version of Flotilla that made the backup. Missing in backups of command level 1. */
  readonly release?: string | undefined;
  /** The number of custom state machines in the backup. Missing if there are none. */
  readonly groupCount?: number | undefined;
}

/** The snapshot of one of the user's groups. */
export interface GroupSnapshot {
  readonly id: number;
  readonly chunks: AsyncIterable<Uint8Array>;
}

/** Yields the bytes of a backup that contains everything acknowledged before the call. @throws RpcError `NO_LEADER` */
export async function* takeBackup(
  metadata: MetadataStore,
  clusterId: string,
  clock: Clock,
  groups: readonly GroupSnapshot[] = [],
): AsyncGenerator<Uint8Array> {
  await metadata.group.readBarrier('linearizable');
  const { machine } = metadata;
  const header: BackupHeader = { clusterId, revision: machine.revision, release: VERSION };
  yield* sealBackup(header, inBackground(clock, machine.latest(isUsers), 'making'), groups);
}

/** Yields the bytes of a backup with this header, snapshot of the metadata, and groups. */
export async function* sealBackup(
  header: BackupHeader,
  snapshot: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  groups: readonly GroupSnapshot[] = [],
): AsyncGenerator<Uint8Array, void, undefined> {
  const hash = createHash('sha256');
  const counted = (bytes: Uint8Array): Uint8Array => {
    hash.update(bytes);
    return bytes;
  };
  const groupCount = groups.length === 0 ? undefined : groups.length;
  const format = groupCount === undefined ? FORMAT : FORMAT_WITH_GROUPS;
  yield counted(Buffer.from(`${MAGIC}${format} ${JSON.stringify({ ...header, groupCount })}\n`));
  for await (const chunk of snapshot) yield counted(Buffer.from(chunk));
  const table = Buffer.alloc(groups.length * ROW_BYTES);
  for (const [row, { id, chunks }] of groups.entries()) {
    let sizeBytes = 0;
    for await (const chunk of chunks) {
      sizeBytes += chunk.length;
      yield counted(Buffer.from(chunk));
    }
    table.writeUInt16BE(id, row * ROW_BYTES);
    table.writeUIntBE(sizeBytes, row * ROW_BYTES + ID_BYTES, SIZE_BYTES);
  }
  if (table.length > 0) yield counted(table);
  yield hash.digest();
}

/** Whether a file starts like a backup of any format version. */
export function isBackup(head: Buffer): boolean {
  return head.toString('latin1', 0, MAGIC.length) === MAGIC;
}

export interface OpenedBackup {
  readonly header: BackupHeader;
  readonly checksum: string;
  /** The snapshot of the metadata. */
  readonly snapshot: Buffer;
  /** The snapshots of the user's groups, by group id. */
  readonly groups: ReadonlyMap<number, Buffer>;
}

/**
 * Verifies a whole backup and returns its parts.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `FORMAT_UNSUPPORTED`
 */
export function openBackup(bytes: Buffer): OpenedBackup {
  const line = readLine(bytes);
  const content = bytes.subarray(0, Math.max(0, bytes.length - HASH_BYTES));
  const hash = createHash('sha256').update(content).digest();
  const header = checkedHeader(line, content.length, hash.equals(bytes.subarray(content.length)));
  const tableAt = tableOffset(header, content.length);
  const { metadataEnd, ranges } = readTable(content.subarray(tableAt), line.end + 1, tableAt);
  const groups = new Map(ranges.map(({ id, from, to }) => [id, content.subarray(from, to)]));
  return { header, checksum: hash.toString('hex'), snapshot: content.subarray(line.end + 1, metadataEnd), groups };
}

/** A backup that is read in parts, so that it need not fit in memory. */
export interface BackupSource {
  readonly sizeBytes: number;
  /** The bytes from `from` (inclusive) to `to` (exclusive). Each part is valid until the next one is requested. */
  read(from: number, to: number): AsyncIterable<Uint8Array>;
}

/**
 * Verifies a backup by loading its metadata, exactly as a restore would.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `FORMAT_UNSUPPORTED`, `SNAPSHOT_CORRUPT`
 */
export async function tryBackup(source: BackupSource, checksum: Checksum): Promise<BackupHeader> {
  return await verify(source, (snapshot) => new KvMachine(checksum).restore(snapshot));
}

/**
 * Verifies a backup written by this version as strictly as {@link tryBackup}, but without loading it, which would
 * double the memory used by the metadata.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `FORMAT_UNSUPPORTED`, `SNAPSHOT_CORRUPT`
 */
export async function checkBackup(source: BackupSource, checksum: Checksum): Promise<BackupHeader> {
  return await verify(source, (snapshot) => checkLatest(snapshot, checksum));
}

async function verify(
  source: BackupSource,
  read: (snapshot: AsyncIterable<Uint8Array>) => Promise<void>,
): Promise<BackupHeader> {
  const { sizeBytes } = source;
  const line = readLine(await bytesOf(source, 0, Math.min(sizeBytes, HEADER_BYTES_MAX)));
  const contentBytes = Math.max(0, sizeBytes - HASH_BYTES);
  const hash = createHash('sha256');
  for await (const part of source.read(0, contentBytes)) hash.update(part);
  const isWhole = hash.digest().equals(await bytesOf(source, contentBytes, sizeBytes));
  const header = checkedHeader(line, contentBytes, isWhole);
  const tableAt = tableOffset(header, contentBytes);
  const { metadataEnd } = readTable(await bytesOf(source, tableAt, contentBytes), line.end + 1, tableAt);
  await read(source.read(line.end + 1, metadataEnd));
  return header;
}

/** A backup in memory. */
export function bufferSource(bytes: Buffer): BackupSource {
  return {
    sizeBytes: bytes.length,
    read: async function* (from, to) {
      for (let at = from; at < to; at += PART_BYTES) {
        yield bytes.subarray(at, Math.min(to, at + PART_BYTES));
        await nextIteration(); // Yield to the event loop.
      }
    },
  };
}

/** Splits a snapshot into small parts, because its readers copy each. */
export async function* inParts(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += PART_BYTES) yield bytes.subarray(at, at + PART_BYTES);
}

async function bytesOf(source: BackupSource, from: number, to: number): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(source.read(from, to), (part) => Buffer.from(part)));
}

/**
 * Verifies a whole backup and returns its header.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `FORMAT_UNSUPPORTED`
 */
export function verifyBackup(bytes: Buffer): BackupHeader {
  return openBackup(bytes).header;
}

/** The first line of a backup. */
interface FirstLine {
  /** Offset of its end. */
  readonly end: number;
  readonly json: string;
}

/** @throws FlotillaError `BACKUP_CORRUPT`, `FORMAT_UNSUPPORTED` */
function readLine(bytes: Buffer): FirstLine {
  const end = bytes.subarray(0, HEADER_BYTES_MAX).indexOf('\n');
  const line = bytes.subarray(0, Math.max(0, end)).toString('utf8');
  const [, format, json = ''] = /^flotilla-backup (\d+) (.*)$/.exec(line) ?? [];
  if (format === undefined) throw corrupt('it does not begin like a backup');
  if (Number(format) !== FORMAT && Number(format) !== FORMAT_WITH_GROUPS) {
    throw unsupportedFormat('the backup', Number(format), FORMAT_WITH_GROUPS, parseHeader(json)?.release);
  }
  return { end, json };
}

/** @throws FlotillaError `BACKUP_CORRUPT` */
function checkedHeader({ end, json }: FirstLine, contentBytes: number, isWhole: boolean): BackupHeader {
  if (contentBytes <= end || !isWhole) throw corrupt('its checksum is wrong: it is damaged or truncated');
  const header = parseHeader(json);
  if (header === undefined) throw corrupt('its first line cannot be read');
  return header;
}

/** @throws FlotillaError `BACKUP_CORRUPT` */
function tableOffset({ groupCount = 0 }: BackupHeader, contentBytes: number): number {
  const isValid = Number.isInteger(groupCount) && groupCount >= 0 && groupCount * ROW_BYTES <= contentBytes;
  if (!isValid) throw corrupt('its number of groups is wrong');
  return contentBytes - groupCount * ROW_BYTES;
}

/** Where the snapshots of a backup are, as offsets in the file. */
interface Layout {
  readonly metadataEnd: number;
  readonly ranges: readonly { readonly id: number; readonly from: number; readonly to: number }[];
}

/** Reads the table backwards, because the last group ends where it begins. @throws FlotillaError `BACKUP_CORRUPT` */
function readTable(table: Buffer, metadataAt: number, tableAt: number): Layout {
  const ranges: Layout['ranges'][number][] = [];
  const ids = new Set<number>([METADATA_GROUP]);
  let to = tableAt;
  for (let at = table.length - ROW_BYTES; at >= 0; at -= ROW_BYTES) {
    const id = table.readUInt16BE(at);
    const from = to - table.readUIntBE(at + ID_BYTES, SIZE_BYTES);
    if (ids.has(id) || from < metadataAt) throw corrupt(`its entry for group ${id} is wrong`);
    ids.add(id);
    ranges.push({ id, from, to });
    to = from;
  }
  return { metadataEnd: to, ranges };
}

function parseHeader(text: string): BackupHeader | undefined {
  try {
    const header = JSON.parse(text) as BackupHeader | null;
    const isValid = typeof header?.clusterId === 'string' && Number.isSafeInteger(header.revision);
    return isValid ? header : undefined;
  } catch {
    return undefined;
  }
}

/** Whether a key belongs in a backup: all user keys, and the reserved keys in `KEPT`. */
function isUsers(key: string): boolean {
  return !key.startsWith(RESERVED_PREFIX) || KEPT.some(({ from, to }) => key >= from && key < to);
}

function corrupt(what: string): FlotillaError {
  return new FlotillaError('BACKUP_CORRUPT', `the backup cannot be used: ${what}; use another one`);
}

const IMPORTED_KEYS = { from: `${RESERVED_PREFIX}imported/`, to: `${RESERVED_PREFIX}imported0` };
/** The reserved keys that a new cluster gets: the rules, the deny list, etcd's accounts, key limits, the IDs and owners of leases, and jobs. */
const KEPT = [ACCESS_KEYS.rules, ACCESS_KEYS.denied, ACCESS_KEYS.etcd, LIMIT_KEYS, IMPORTED_KEYS, OWNER_KEYS, JOB_KEYS];
const MAGIC = 'flotilla-backup ';
const FORMAT = 1;
const FORMAT_WITH_GROUPS = 2;
const ID_BYTES = 2;
const SIZE_BYTES = 6;
const ROW_BYTES = ID_BYTES + SIZE_BYTES;
const HEADER_BYTES_MAX = 4_096;
const HASH_BYTES = 32;
const PART_BYTES = 1_048_576;
