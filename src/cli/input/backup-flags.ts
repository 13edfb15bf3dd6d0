import type { Command } from 'commander';
import type { Duration, Options } from '../../config/index.js';
import { durationText, wholeNumber } from './flags.js';

/** Flags for the group `backup` of the options. They take precedence over those of the file `--config`. */
export interface BackupFlags {
  readonly backupFolder?: string;
  readonly backupCommand?: string;
  readonly backupInterval?: Duration;
  readonly backupKeep?: number;
  readonly backupKeepFor?: Duration;
}

export function addBackupFlags(command: Command): Command {
  return command
    .option(
      '--backup-folder <DIR>',
      'make scheduled backups of the metadata in this folder, and verify each; give it to all directors (default: none)',
    )
    .option(
      '--backup-command <COMMAND>',
      'run this in a shell for each scheduled backup, with its path as FLOTILLA_BACKUP (default: none)',
    )
    .option('--backup-interval <TIME>', 'time between two scheduled backups, such as 30m (default: 6h)', durationText)
    .option(
      '--backup-keep <COUNT>',
      'number of backups that stay in the folder (default: 28)',
      wholeNumber(1, 1_000_000),
    )
    .option('--backup-keep-for <TIME>', 'remove older ones, such as 720h (default: any age stays)', durationText);
}

export function backupOptions(flags: BackupFlags): Options {
  const { backupFolder: folder, backupCommand: command, backupInterval: intervalMs } = flags;
  const { backupKeep: keepCount, backupKeepFor: keepMs } = flags;
  const given = Object.entries({ folder, command, intervalMs, keepCount, keepMs }).filter(
    ([, value]) => value !== undefined,
  );
  return given.length === 0 ? {} : { backup: Object.fromEntries(given) };
}
