import { appendFile } from 'node:fs/promises';
import type { Logger } from '../../base/index.js';
import type { AuditEntry } from '../../node/index.js';

/**
 * Returns a function that appends one JSON line to a file for each entry, in order. Only the owner can read a new file. It
 * is opened for each line, so it can be rotated by renaming it.
 */
export function auditFile(file: string, logger: Logger): (entry: AuditEntry) => void {
  let last: Promise<void> = Promise.resolve();
  return (entry) => {
    last = last
      .then(() => appendFile(file, `${JSON.stringify(entry)}\n`, { mode: 0o600 }))
      .catch((error: unknown) => logger.error({ file, error, audit: entry }, 'audit log not written'));
  };
}
