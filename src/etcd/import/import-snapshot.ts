import { createHash } from 'node:crypto';
import { FlotillaError, LIMITS, MalformedBytes } from '../../base/index.js';
import { COMMAND_LEVEL, levelPut, RESERVED_PREFIX, StateBuilder } from '../../metadata/index.js';
import { importedAuthRecords } from '../auth/imported.js';
import type { BoltEntry } from '../maintenance/bolt-file.js';
import { LEASE } from '../maintenance/snapshot.js';
import { KeyValue } from '../messages.js';
import { readAccounts } from './accounts.js';
import { BoltReader, damaged, decodeEntry, type FileBytes } from './bolt-reader.js';
import { LeaseIds } from './lease-ids.js';

export interface ImportedSnapshot {
  readonly state: StateBuilder;
  /** Numbers of the users' keys in the latest revision, and of the leases. */
  readonly keys: number;
  readonly leases: number;
  /** What the operator should know, one line each. */
  readonly notes: readonly string[];
}

/** Receives the step of an import, and how many bytes it has processed of at most `totalBytes`. */
export type ImportProgress = (step: 'verifying' | 'reading', doneBytes: number, totalBytes: number) => void;

/**
 * Reads what `etcdctl snapshot save` has written, or a member's `member/snap/db`, into the first state of a cluster. Equal files
 * give equal states. It needs the memory of that state, and keeps no part of the file.
 *
 * @param release this version of Flotilla
 * @throws FlotillaError `BACKUP_CORRUPT`, `IMPORT_UNSUPPORTED`
 */
export function importSnapshot(
  file: FileBytes,
  release: string,
  onProgress: ImportProgress = () => undefined,
): ImportedSnapshot {
  try {
    const database = new BoltReader(file);
    const hasChecksum = verifyChecksum(file, onProgress);
    if (!database.has('key') || !database.has('meta')) {
      throw new MalformedBytes('it is a bbolt database of another program: the buckets "key" and "meta" are missing');
    }
    const run = new Import(database);
    run.readHistory(() => onProgress('reading', database.readBytes, database.sizeBytes));
    return run.finish(release, hasChecksum ? [] : [COPIED_NOTE]);
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    const message = `the etcd snapshot cannot be used: ${error.message}; save another with \`etcdctl snapshot save\``;
    throw new FlotillaError('BACKUP_CORRUPT', message);
  }
}

/** A saved snapshot is the database followed by its SHA-256. Returns false for a database without one. */
function verifyChecksum(file: FileBytes, onProgress: ImportProgress): boolean {
  const hashBytes = file.sizeBytes % SECTOR_BYTES;
  if (hashBytes === 0) return false;
  if (hashBytes !== HASH_BYTES) throw new MalformedBytes('it is truncated, or has extra bytes at its end');
  const end = file.sizeBytes - HASH_BYTES;
  const hash = createHash('sha256');
  for (let at = 0; at < end; at += PART_BYTES) {
    onProgress('verifying', at, end);
    hash.update(file.read(at, Math.min(PART_BYTES, end - at)));
  }
  if (!hash.digest().equals(file.read(end, HASH_BYTES))) throw damaged('its SHA-256 is wrong');
  return true;
}

/** Reads the buckets of etcd's schema (`server/storage/schema`). */
class Import {
  private readonly database: BoltReader;
  private readonly state = new StateBuilder();
  private readonly leaseIds = new LeaseIds();
  private compactRevision = 0;

  constructor(database: BoltReader) {
    this.database = database;
    for (const { key, value } of database.entries('meta')) {
      // etcd completes a scheduled compaction when it starts.
      if (!COMPACTION_KEYS.includes(key.toString('latin1'))) continue;
      this.compactRevision = Math.max(this.compactRevision, revisionOf(value));
    }
  }

  readHistory(onProgress: () => void): void {
    const { database } = this;
    let reportedBytes = 0;
    for (const entry of database.entries('key')) {
      const revision = revisionOf(entry.key);
      if (revision > this.lastRevision + 1) throw damaged(`revision ${this.lastRevision + 1} is missing`);
      // `etcdutl snapshot restore --bump-revision` leaves an empty entry at the revision that it compacts.
      if (entry.value.length > 0 || revision > this.compactRevision) this.readChange(revision, entry);
      if (database.readBytes < reportedBytes + PART_BYTES) continue;
      reportedBytes = database.readBytes;
      onProgress();
    }
  }

  finish(release: string, notes: readonly string[]): ImportedSnapshot {
    const { state, lastRevision } = this;
    const leases = this.readLeases();
    const accounts = importedAuthRecords(readAccounts(this.database));
    // Lower levels have smaller values.
    const level = levelPut({ level: COMMAND_LEVEL, version: release });
    const records = [level, ...this.leaseIds.records(), ...accounts.records];
    for (const { key, value } of records) {
      state.change(key, lastRevision, { createRevision: lastRevision, version: 1, lease: 0, value });
    }
    state.dropHistory();
    this.checkSize();
    return { state, keys: state.keyCount - records.length, leases, notes: [...accounts.notes, ...notes] };
  }

  /** An empty etcd has revision 1, and a compaction may have removed the changes of the last revisions. */
  private get lastRevision(): number {
    return Math.max(1, this.compactRevision, this.state.revision);
  }

  private readChange(revision: number, entry: BoltEntry): void {
    const stored = decodeEntry(KeyValue, entry, `a change of revision ${revision}`);
    const { key, value, version, create_revision: createRevision } = stored;
    const isDeletion = entry.key.length > REVISION_BYTES;
    const isPut = stored.mod_revision === revision && isWithin(createRevision, 1, revision) && isWithin(version, 1);
    if (key === '' || revision === 0 || !(isDeletion || isPut))
      throw damaged(`a change of revision ${revision} is invalid`);
    checkLimits(key, value);
    const item = isDeletion
      ? undefined
      : { createRevision, version, lease: this.leaseIds.importId(stored.lease), value };
    this.state.change(key, revision, item);
    this.checkSize();
  }

  private checkSize(): void {
    const { bytes, bytesMax } = this.state;
    if (bytes <= bytesMax) return;
    const what = `its keys and values exceed ${bytesMax / 2 ** 20} MiB`;
    throw unsupported(what, 'delete keys and compact the history');
  }

  /** As when etcd restarts, a lease begins again with its whole TTL, or with what remained at its last checkpoint. */
  private readLeases(): number {
    let count = 0;
    for (const entry of this.database.entries('lease')) {
      const { ID, TTL, RemainingTTL } = decodeEntry(LEASE, entry, 'a lease');
      const ttlMs = Math.max(TTL * 1_000, LIMITS.kvLeaseTtlMsMin);
      const isOwn = entry.key.length === 8 && entry.key.readBigInt64BE() === BigInt(ID);
      if (!isOwn || ID === 0 || ttlMs > LIMITS.kvCreatedLeaseTtlMsMax) throw damaged('a lease is invalid');
      count += 1;
      if (count > LEASES_MAX) throw unsupported(`it has more than ${LEASES_MAX} leases`, 'revoke leases');
      const expiresAtMs = RemainingTTL > 0 ? Math.min(RemainingTTL * 1_000, ttlMs) : ttlMs;
      this.state.lease({ id: this.leaseIds.importId(ID), ttlMs, expiresAtMs });
    }
    return count;
  }
}

/** A revision is stored as `u64 revision · "_" · u64 number of the change`, big-endian, with a "t" after it for a deletion. */
function revisionOf(bytes: Buffer): number {
  const hasLength = bytes.length === REVISION_BYTES || bytes.toString('latin1', REVISION_BYTES) === 't';
  if (!hasLength || bytes.toString('latin1', 8, 9) !== '_') throw damaged('a revision cannot be read');
  const revision = bytes.readBigUInt64BE(0);
  if (revision <= REVISION_MAX) return Number(revision);
  throw new FlotillaError('IMPORT_UNSUPPORTED', `${REJECTED}: its revision ${revision} is above ${REVISION_MAX}`);
}

function isWithin(value: number, min: number, max = Number.MAX_SAFE_INTEGER): boolean {
  return value >= min && value <= max;
}

function checkLimits(key: string, value: Uint8Array): void {
  const { kvKeyBytesMax, kvLargeValueBytesMax } = LIMITS;
  let what: string;
  if (key.startsWith(RESERVED_PREFIX)) what = "begins with a zero byte, which marks the cluster's own records";
  else if (key.length > kvKeyBytesMax) what = `has ${key.length} bytes, and the limit is ${kvKeyBytesMax}`;
  else if (value.length > kvLargeValueBytesMax)
    what = `has a value of ${value.length} bytes, and the limit is ${kvLargeValueBytesMax}`;
  else return;
  const name = JSON.stringify(Buffer.from(key.slice(0, NAMED_KEY_BYTES), 'latin1').toString());
  throw unsupported(`the key ${name} ${what}`, 'delete the key and compact the history');
}

function unsupported(what: string, remedy: string): FlotillaError {
  return new FlotillaError('IMPORT_UNSUPPORTED', `${REJECTED}: ${what}; ${remedy} in etcd, then save another snapshot`);
}

const REJECTED = 'the etcd snapshot cannot be imported';
const COPIED_NOTE = 'the file has no checksum; a copy of member/snap/db is complete only if etcd had shut down cleanly';
const COMPACTION_KEYS = ['finishedCompactRev', 'scheduledCompactRev'];
const LEASES_MAX = LIMITS.kvLeasesMax - LIMITS.kvClusterLeases;
/** Leaves as many revisions again below the largest safe integer. */
const REVISION_MAX = 2n ** 52n;
const REVISION_BYTES = 17;
const NAMED_KEY_BYTES = 200;
const SECTOR_BYTES = 512;
const HASH_BYTES = 32;
const PART_BYTES = 2 ** 20;
