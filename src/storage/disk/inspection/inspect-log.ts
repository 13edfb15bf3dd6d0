import { readdir, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { FlotillaError } from '../../../base/index.js';
import { systemCrc32 } from '../../../system/index.js';
import { segmentSequence } from '../../wal/segment-header.js';
import { type DataDirUser, dataDirUser } from '../data-dir-lock.js';
import { diskError } from '../errors.js';
import { ReadOnlyDirectory } from '../files/node-file-system.js';
import { JOURNAL } from '../replay-journal.js';
import { type GroupDirectories, type GroupInspection, inspectGroup } from './inspect-group.js';

/** The result of {@link inspectLog}. */
export interface LogInspection {
  readonly directory: string;
  /** The process that uses the directory, if any. The last write of the log may then be unfinished. */
  readonly user: DataDirUser | undefined;
  readonly groups: readonly GroupInspection[];
  /** The last writes may be in the journal, and not in the logs yet. The next start of the node adds them, or `repairLog`. */
  readonly hasJournal: boolean;
}

/**
 * Describes the logs and snapshots of a director, also when they are damaged. It only reads, so the node may be
 * running.
 *
 * @param dir the data directory of a director, the directory of one of its groups, or the log directory of a group
 * @throws FlotillaError `FILE_UNUSABLE` when there is no log, `FORMAT_UNSUPPORTED` when another version of Flotilla wrote
 * it, `DISK_FAILED` when it cannot be read
 */
export async function inspectLog(dir: string): Promise<LogInspection> {
  const { root, groups } = await findGroups(dir);
  try {
    const found: GroupInspection[] = [];
    for (const group of groups) found.push(await inspectGroup(group, systemCrc32));
    const hasJournal = (await namesIn(join(root, JOURNAL))).some((name) => segmentSequence(name) !== undefined);
    return { directory: root, user: await dataDirUser(new ReadOnlyDirectory(root)), groups: found, hasJournal };
  } catch (error) {
    throw diskError(error, root);
  }
}

/** The groups in a directory, and the data directory that they belong to. */
export async function findGroups(
  dir: string,
): Promise<{ readonly root: string; readonly groups: readonly GroupDirectories[] }> {
  const path = resolve(dir);
  const numbers = (await namesIn(join(path, 'groups'))).filter((name) => /^\d+$/.test(name)).map(Number);
  if (numbers.length > 0) {
    const groups = numbers.sort((a, b) => a - b).map((group) => directoriesOf(join(path, 'groups', String(group))));
    return { root: path, groups };
  }
  const names = await namesIn(path);
  if (names.includes('log') || names.includes('snapshots'))
    return { root: rootOf(path), groups: [directoriesOf(path)] };
  if (names.some((name) => segmentSequence(name) !== undefined)) return await findGroups(dirname(path));
  const found = await stat(path).catch(() => undefined);
  throw new FlotillaError(
    'FILE_UNUSABLE',
    found === undefined
      ? `${dir} does not exist; name the --data directory of a director`
      : `${dir} holds no log; name the --data directory of a director, or one of its groups (DIR/groups/0)`,
  );
}

function directoriesOf(path: string): GroupDirectories {
  const log = new ReadOnlyDirectory(join(path, 'log'));
  const snapshots = new ReadOnlyDirectory(join(path, 'snapshots'));
  return { path, log, snapshots, group: isInGroups(path) ? Number(basename(path)) : undefined };
}

/** The data directory of a group. For a copy of a group outside a data directory, it is the copy itself. */
function rootOf(group: string): string {
  return isInGroups(group) ? dirname(dirname(group)) : group;
}

function isInGroups(path: string): boolean {
  return basename(dirname(path)) === 'groups' && /^\d+$/.test(basename(path));
}

async function namesIn(path: string): Promise<string[]> {
  return await readdir(path).catch(() => []);
}
