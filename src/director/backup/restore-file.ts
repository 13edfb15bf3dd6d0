import { FlotillaError } from '../../base/index.js';
import type { FileBytes, ImportedSnapshot } from '../../etcd/index.js';
import { VERSION } from '../../node/index.js';
import { systemCrc32 } from '../../system/index.js';
import { type BackupHeader, bufferSource, isBackup, sealBackup, tryBackup } from './backup.js';

/** The verified data from which a new cluster is bootstrapped. */
export interface Restorable {
  readonly header: BackupHeader;
  /** What an etcd snapshot contained; missing for a backup. */
  readonly etcd?: Omit<ImportedSnapshot, 'state'>;
  /** The bytes of a backup. Each part is valid until the next one is requested. */
  readonly parts: Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
}

export type RestoreProgress = (step: string, doneBytes: number, totalBytes: number) => void;

/**
 * Verifies a backup, or converts an etcd snapshot into one. The etcd code is loaded only in that case.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `SNAPSHOT_CORRUPT`, `FORMAT_UNSUPPORTED`, `IMPORT_UNSUPPORTED`
 */
export async function readRestorable(file: FileBytes, onProgress: RestoreProgress): Promise<Restorable> {
  const head = file.read(0, Math.min(file.sizeBytes, HEAD_BYTES));
  if (isBackup(head)) {
    const backup = file.read(0, file.sizeBytes);
    return { header: await tryBackup(bufferSource(backup), systemCrc32), parts: [backup] };
  }
  if (!head.subarray(BOLT_MAGIC_AT).equals(BOLT_MAGIC)) {
    throw new FlotillaError('BACKUP_CORRUPT', `the file cannot be restored: ${describeUnknownFormat(head)}`);
  }
  const { importSnapshot } = await import('../../etcd/index.js');
  const { state, ...etcd } = importSnapshot(file, VERSION, onProgress);
  const header = { clusterId: 'etcd', revision: state.revision, release: VERSION };
  function* chunks(): Generator<Uint8Array> {
    let doneBytes = 0;
    for (const chunk of state.snapshot(systemCrc32)) {
      onProgress('writing', Math.min(doneBytes, state.bytes), state.bytes);
      doneBytes += chunk.length;
      yield chunk;
    }
  }
  return { header, etcd, parts: sealBackup(header, chunks()) };
}

function describeUnknownFormat(head: Buffer): string {
  if (head.length === 0) return 'it is empty; give a backup or an etcd snapshot';
  if (COMPRESSED.some((magic) => head.toString('hex').startsWith(magic))) return 'it is compressed; unpack it first';
  return 'it does not begin like a backup or an etcd snapshot; give what `flotilla backup` or `etcdctl snapshot save` wrote';
}

/** The magic number of bbolt, etcd's database format. */
const BOLT_MAGIC = Buffer.from('edda0ced', 'hex');
const BOLT_MAGIC_AT = 16;
const HEAD_BYTES = BOLT_MAGIC_AT + BOLT_MAGIC.length;
/** The first bytes of gzip, zip, zstd, xz and bzip2. */
const COMPRESSED = ['1f8b', '504b0304', '28b52ffd', 'fd377a58', '425a68'];
