import { createHash } from 'node:crypto';
import { openBackup } from '../../../src/director/backup/backup.js';
import { decoded } from '../engine/decoded.js';

export function seeds(): Uint8Array[] {
  return [
    Buffer.from('flotilla-backup 1 {"clusterId":"cluster","revision":3}\nsnapshot'),
    Buffer.from('flotilla-backup 2 {"clusterId":"cluster","revision":3,"groupCount":1}\nsnapshot5\0\x01\0\0\0\0\0\x01'),
  ];
}

/** Backups can be changed by hand, and get a valid hash then. `metadata-snapshot` tests what follows the header. */
export function fuzz(data: Buffer): void {
  decoded(['BACKUP_CORRUPT', 'FORMAT_UNSUPPORTED'], () => openBackup(data));
  const sealed = Buffer.concat([data, createHash('sha256').update(data).digest()]);
  const backup = decoded(['BACKUP_CORRUPT', 'FORMAT_UNSUPPORTED'], () => openBackup(sealed));
  if (backup === undefined) return;
  const { clusterId, revision } = backup.header;
  if (typeof clusterId !== 'string' || !Number.isSafeInteger(revision)) throw new Error('the header is not valid');
}
