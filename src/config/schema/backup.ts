/** Options of scheduled backups. */
import * as v from 'valibot';
import { duration, integer, text } from './field.js';

const MINUTE_MS = 60_000;
const YEAR_MS = 366 * 24 * 60 * MINUTE_MS;

export const backupSchema = v.strictObject({
  folder: v.optional(
    text(4_096, {
      what: 'Directory for scheduled backups, created if missing. Each backup is verified, and leaves 5 % of the disk free, or 1 GiB. Set it on all directors: one makes each backup, and another takes over if that fails.',
      defaultText: 'none',
    }),
    '',
  ),
  command: v.optional(
    text(4_096, {
      what: 'Shell command to run after each verified backup, for example to upload it. `FLOTILLA_BACKUP` holds the path. Without `backup.folder`, the file is deleted when the command exits.',
      defaultText: 'none',
    }),
    '',
  ),
  intervalMs: v.optional(
    duration({ min: 1_000, max: YEAR_MS }, { what: 'Interval between scheduled backups.' }),
    6 * 60 * MINUTE_MS,
  ),
  keepCount: v.optional(integer({ min: 1, max: 1_000_000 }, { what: 'Number of backups to keep.' }), 28),
  keepMs: v.optional(
    duration(
      { min: MINUTE_MS, max: 10 * YEAR_MS, zero: 'any age' },
      { what: 'Age at which backups are deleted. The newest is always kept.' },
    ),
    0,
  ),
});

export type BackupSettings = v.InferOutput<typeof backupSchema>;
