import { mkdir, rename, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { FlotillaError, silentLogger } from '../../../base/index.js';
import { syncNameOf, systemClock } from '../../../system/index.js';
import { DataDirLock } from '../data-dir-lock.js';
import { diskError, isMissing } from '../errors.js';
import { withFile } from '../files/file-system.js';
import { NodeFileSystem } from '../files/node-file-system.js';
import { truncateTornTail } from '../log/recover-segments.js';
import { JOURNAL, replayJournal } from '../replay-journal.js';
import type { GroupInspection, LogProblem } from './inspect-group.js';
import { findGroups, inspectLog } from './inspect-log.js';

export interface RepairOptions {
  /**
   * Moves all data aside when a group is damaged. Its votes and acknowledged entries are then lost, so the director
   * must not continue as the same member. Default false, which leaves damaged data as it is.
   */
  readonly discardDamaged?: boolean;
}

/** The result of {@link repairLog}. */
export interface RepairReport {
  readonly directory: string;
  readonly groups: readonly GroupRepair[];
}

export interface GroupRepair {
  readonly group: number;
  readonly directory: string;
  /**
   * - `none`: The group needed no repair.
   * - `cut`: An unfinished write was truncated at the end of the log, as the node does when it starts.
   * - `discarded`: This group or another one was damaged. All data is now in `movedTo`.
   * - `refused`: The group is damaged and was left as it is.
   */
  readonly action: 'none' | 'cut' | 'discarded' | 'refused';
  readonly problems: readonly LogProblem[];
  readonly movedTo?: string;
}

/**
 * Repairs a log as far as this is safe, so that the node can start.
 *
 * @param dir as for `inspectLog`; the node must not be running
 * @throws FlotillaError `DATA_DIR_LOCKED` when the node is running, `LOG_CORRUPT` when the journal is damaged, `FORMAT_UNSUPPORTED` when another version of Flotilla
 * wrote the log, `FILE_UNUSABLE`, `DISK_FAILED`
 */
export async function repairLog(dir: string, options: RepairOptions = {}): Promise<RepairReport> {
  const { root } = await findGroups(dir);
  const lock = await DataDirLock.acquire(await NodeFileSystem.at(root));
  try {
    const found = await inspectLog(dir);
    const mayDiscard = options.discardDamaged === true;
    try {
      if (found.hasJournal) await completeLogs(root);
    } catch (error) {
      if (!mayDiscard || !(error instanceof FlotillaError) || error.code !== 'LOG_CORRUPT') throw error;
      return await discardAll(root, found.groups);
    }
    // What looked torn or damaged before the replay may be acknowledged writes that the journal has restored.
    const { groups } = found.hasJournal ? await inspectLog(dir) : found;
    const isDamaged = groups.some(({ problems }) => problems.some(({ kind }) => kind === 'damaged'));
    if (isDamaged && mayDiscard) return await discardAll(root, groups);
    const repairs: GroupRepair[] = [];
    for (const group of groups) repairs.push(await repairGroup(group));
    return { directory: root, groups: repairs };
  } catch (error) {
    throw diskError(error, root);
  } finally {
    await lock.release();
  }
}

/** Adds to the logs what only the journal has, as a start of the node does. */
async function completeLogs(root: string): Promise<void> {
  const files = await NodeFileSystem.at(join(root, JOURNAL));
  const logOf = (group: number) => NodeFileSystem.at(join(root, 'groups', String(group), 'log'));
  await replayJournal({ files, logOf, clock: systemClock, logger: silentLogger });
}

async function repairGroup({ group, directory, problems }: GroupInspection): Promise<GroupRepair> {
  if (problems.some(({ kind }) => kind === 'damaged')) return { group, directory, action: 'refused', problems };
  const torn = problems.filter(({ kind }) => kind === 'torn');
  for (const problem of torn) await cut(directory, problem);
  return { group, directory, action: torn.length > 0 ? 'cut' : 'none', problems };
}

async function cut(directory: string, { file, offset, endOffset = offset }: LogProblem): Promise<void> {
  const files = await NodeFileSystem.at(join(directory, 'log'));
  await withFile(files.open(basename(file)), (opened) => truncateTornTail(opened, { from: offset, to: endOffset }));
}

/**
 * Moves the data of all groups aside. If only a part were moved, the node could start with the rest and continue as a
 * member that has forgotten its votes and entries. The node's record of its memberships is moved first, for the same
 * reason: after a crash in between, the node must not find that record without the log.
 */
async function discardAll(root: string, groups: readonly GroupInspection[]): Promise<RepairReport> {
  const movedTo = await freshDirectory(root);
  for (const name of DATA_NAMES) await move(join(root, name), join(movedTo, name));
  return {
    directory: root,
    groups: groups.map(({ group, directory, problems }) => ({
      group,
      directory,
      problems,
      movedTo,
      action: 'discarded',
    })),
  };
}

async function freshDirectory(root: string): Promise<string> {
  for (let number = 1; ; number += 1) {
    const path = join(root, `discarded-${number}`);
    if ((await stat(path).catch(() => undefined)) !== undefined) continue;
    await mkdir(path, { mode: 0o700 });
    await syncNameOf(path);
    return path;
  }
}

/** Moves a file or directory durably, if it exists. */
async function move(from: string, to: string): Promise<void> {
  try {
    await rename(from, to);
  } catch (error) {
    if (isMissing(error)) return;
    throw error;
  }
  await syncNameOf(to);
  await syncNameOf(from);
}

/** Files and directories with data, in a data directory or in the directory of one group. */
const DATA_NAMES = ['node.json', JOURNAL, 'groups', 'log', 'snapshots'];
