import { statfsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FlotillaError, isRecord } from '../base/index.js';
import type { NodeRuntime } from '../node/index.js';
import {
  DataDirLock,
  type DataDirLockOptions,
  DiskLogStore,
  DiskSnapshotStore,
  type FileSystem,
  JOURNAL,
  JsonRecord,
  NodeFileSystem,
  replayJournal,
} from '../storage/disk/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../storage/index.js';
import { systemCrc32 } from '../system/index.js';
import { type BackupHeader, bufferSource, inParts, openBackup, tryBackup } from './backup/backup.js';
import { type DirectorStorage, type DiskSpace, volatileStorage } from './storage.js';

/**
 * Opens the data directory of a director, or storage in memory when no directory is given.
 *
 * @throws FlotillaError `DATA_DIR_LOCKED`, `DISK_FULL`, `DISK_FAILED`
 */
export async function openStorage(
  dataDir: string | undefined,
  runtime: NodeRuntime,
  { segmentBytes }: { readonly segmentBytes: number },
): Promise<DirectorStorage> {
  if (dataDir !== undefined) {
    const directory = (name: string) =>
      NodeFileSystem.at(join(dataDir, name), name === '' ? '/' : join(dataDir, 'groups'));
    return await openDiskStorage({ directory }, runtime, segmentBytes);
  }
  return volatileStorage(() => ({ store: new MemoryLogStore(), snapshots: new MemorySnapshotStore() }));
}

/**
 * Prepares an empty data directory, so that a new cluster is bootstrapped from a backup. Do this with the same file for
 * every director of `peers`.
 *
 * @throws FlotillaError `BACKUP_CORRUPT`, `SNAPSHOT_CORRUPT`, `FORMAT_UNSUPPORTED`, `DATA_DIR_FOREIGN` when it belongs
 *   to a cluster already, `DATA_DIR_LOCKED`
 */
export async function restoreBackup(backup: Buffer, dataDir: string): Promise<BackupHeader> {
  const header = await tryBackup(bufferSource(backup), systemCrc32);
  await writeInitialBackup([backup], dataDir);
  return header;
}

/**
 * Like {@link restoreBackup}, for the parts of a verified backup. A failure leaves no part of it in the directory.
 *
 * @throws FlotillaError `DATA_DIR_FOREIGN`, `DATA_DIR_LOCKED`, `FILE_UNUSABLE`
 */
export async function writeInitialBackup(
  parts: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  dataDir: string,
): Promise<void> {
  const temporary = join(dataDir, `${INITIAL_BACKUP}.tmp`);
  const files = await NodeFileSystem.at(dataDir);
  const lock = await DataDirLock.acquire(files);
  try {
    const record = (await new JsonRecord(files, RECORD).read()) as { readonly cluster?: unknown } | undefined;
    if (record?.cluster !== undefined) {
      throw new FlotillaError('DATA_DIR_FOREIGN', `${dataDir} belongs to a cluster; restore into an empty directory`);
    }
    await writeFile(temporary, parts, { mode: 0o600, flush: true }).catch(async (error: NodeJS.ErrnoException) => {
      await rm(temporary, { force: true });
      if (error.syscall === undefined) throw error;
      const message = `${temporary} cannot be written (${error.code}); free space or choose another directory`;
      throw new FlotillaError('FILE_UNUSABLE', message);
    });
    await files.rename(`${INITIAL_BACKUP}.tmp`, INITIAL_BACKUP);
    await files.syncDirectory();
  } finally {
    await lock.release();
  }
}

/** The location of a data directory, on a real or simulated disk. */
export interface DataDirectory {
  /** Opens one of its directories, which is created if it does not exist. The name of the data directory itself is ''. */
  directory(name: string): Promise<FileSystem>;
  /** Default: the clock and the processes of the system. */
  readonly lock?: DataDirLockOptions;
}

/**
 * Opens the storage of a director on a disk. The data directory contains `node.json`, `LOCK`, `initial.backup`,
 * `resumption.json`, `groups/N/log` and `groups/N/snapshots`. A `journal` is replayed first.
 *
 * @throws as {@link openStorage}
 */
export async function openDiskStorage(
  location: DataDirectory,
  { clock, random, logger }: Pick<NodeRuntime, 'clock' | 'random' | 'logger'>,
  segmentBytes: number,
): Promise<DirectorStorage> {
  const files = await location.directory('');
  const lock = await DataDirLock.acquire(files, location.lock);
  try {
    const record = new JsonRecord(files, RECORD);
    const logOf = (group: number) => location.directory(`groups/${group}/log`);
    const found = await record.read();
    const hasJournalVersion = isRecord(found) && found.version === RECORD_VERSION_WITH_JOURNAL;
    const wasJournalTruncated =
      (hasJournalVersion || (await files.list()).includes(JOURNAL)) &&
      (await replayJournal({ files: await location.directory(JOURNAL), logOf, clock, logger }));
    if (hasJournalVersion) await record.write({ ...found, version: RECORD_VERSION });
    const resumption = new JsonRecord(files, RESUMPTION);
    return {
      record,
      resumption,
      group: async (id) => {
        const snapshots = await location.directory(`groups/${id}/snapshots`);
        const log = { files: await logOf(id), group: id, segmentBytes, wasJournalTruncated };
        return {
          store: new DiskLogStore({ clock, random, logger, ...log }),
          snapshots: new DiskSnapshotStore({ files: snapshots, group: id, logger }),
        };
      },
      initialState: async () => {
        if (!(await files.list()).includes(INITIAL_BACKUP)) return undefined;
        const { checksum, snapshot, groups: stored } = openBackup(await files.read(INITIAL_BACKUP));
        const groups = new Map([...stored].map(([id, bytes]) => [id, { snapshot: () => inParts(bytes) }]));
        return { checksum, chunks: () => inParts(snapshot), groups };
      },
      diskSpace: () => spaceOf(files.path),
      close: async () => {
        await record.settled();
        await resumption.settled();
        await lock.release();
      },
    };
  } catch (error) {
    await lock.release();
    throw error;
  }
}

/** `undefined` for simulated disks, which the operating system does not know. */
function spaceOf(path: string): DiskSpace | undefined {
  try {
    const { bavail, blocks, bsize } = statfsSync(path);
    return { freeBytes: bavail * bsize, sizeBytes: blocks * bsize };
  } catch {
    return undefined;
  }
}

const RECORD = 'node.json';
const RESUMPTION = 'resumption.json';
const RECORD_VERSION = 1;
/** Marks a directory whose journal may hold writes. */
const RECORD_VERSION_WITH_JOURNAL = 2;
const INITIAL_BACKUP = 'initial.backup';
