import { mkdir, open, readdir, rename, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, FlotillaError, messageOf } from '../../base/index.js';
import { syncFile, syncFileData, syncNameOf, systemCrc32 } from '../../system/index.js';
import type { DiskSpace } from '../storage.js';
import { type BackupSource, checkBackup } from './backup.js';
import { inBackground } from './in-background.js';

export interface BackupFolderOptions {
  /** Created if it does not exist. */
  readonly path: string;
  /** Backups of other clusters in the same folder are left alone. */
  readonly clusterId: string;
  /** Number of backups to keep. */
  readonly keepCount: number;
  /** Older backups are removed; 0 disables the age limit. */
  readonly keepMs: number;
  readonly clock: Clock;
  /** Returns the free and total disk space. Default: query the operating system. */
  readonly spaceOf?: ((path: string) => Promise<DiskSpace>) | undefined;
}

export interface StoredBackup {
  readonly file: string;
  readonly sizeBytes: number;
  readonly revision: number;
}

/** The folder with the scheduled backups of one cluster: `flotilla-CLUSTER-20261224T060000Z.backup`. */
export class BackupFolder {
  private readonly options: BackupFolderOptions;
  private readonly pattern: RegExp;

  constructor(options: BackupFolderOptions) {
    this.options = options;
    this.pattern = new RegExp(`^flotilla-${shortId(options)}-(\\d{8}T\\d{6})Z\\.backup(\\.partial)?$`);
  }

  /**
   * Writes a backup, reads it back from disk, and verifies everything that a restore needs. Only then is the file
   * renamed to its final name. The write is aborted before the disk fills up.
   *
   * @throws FlotillaError `DISK_FULL`, `FILE_UNUSABLE`, `BACKUP_CORRUPT`, `SNAPSHOT_CORRUPT`, and any error from
   * `chunks`
   */
  async write(chunks: AsyncIterable<Uint8Array>): Promise<StoredBackup> {
    const { path, clock } = this.options;
    const time = new Date(clock.wallMs()).toISOString().replaceAll(/[-:]|\.\d+/g, '');
    const file = join(path, `flotilla-${shortId(this.options)}-${time}.backup`);
    const partial = `${file}.partial`;
    try {
      await this.usable(() => mkdir(path, { recursive: true, mode: 0o700 }));
      const sizeBytes = await this.fill(partial, chunks);
      const { revision } = await checkBackup(fileSource(partial, sizeBytes, clock), systemCrc32);
      await this.usable(() => rename(partial, file));
      await this.usable(() => syncNameOf(file, '/'));
      return { file, sizeBytes, revision };
    } catch (error) {
      await rm(partial, { force: true }).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Removes backups beyond the count or age limit, and partial files of interrupted attempts. The newest backup is
   * always kept.
   */
  async prune(): Promise<void> {
    const { path, keepCount, keepMs, clock } = this.options;
    const names = (await readdir(path).catch(() => [])).filter((name) => this.pattern.test(name)).sort();
    const whole = names.filter((name) => !name.endsWith('.partial')).reverse();
    const isOld = (name: string): boolean => keepMs > 0 && clock.wallMs() - this.timeOf(name) > keepMs;
    const surplus = whole.filter((name, at) => at > 0 && (at >= keepCount || isOld(name)));
    for (const name of [...surplus, ...names.filter((each) => each.endsWith('.partial'))]) {
      await this.usable(() => rm(join(path, name), { force: true }));
    }
  }

  private timeOf(name: string): number {
    const [, time = ''] = this.pattern.exec(name) ?? [];
    return Date.parse(time.replace(/(....)(..)(..)T(..)(..)(..)/, '$1-$2-$3T$4:$5:$6Z'));
  }

  private async fill(partial: string, chunks: AsyncIterable<Uint8Array>): Promise<number> {
    await this.assertFreeSpace();
    const file = await this.usable(() => open(partial, 'w', 0o600));
    let sizeBytes = 0;
    try {
      for await (const chunk of chunks) {
        await this.usable(() => file.writeFile(chunk));
        const isPast = (everyBytes: number): boolean => sizeBytes % everyBytes < chunk.length;
        sizeBytes += chunk.length;
        if (isPast(SYNC_BYTES)) await this.usable(() => syncFileData(file));
        if (isPast(CHECK_BYTES)) await this.assertFreeSpace();
      }
      await this.usable(() => syncFile(file));
      return sizeBytes;
    } finally {
      await file.close();
    }
  }

  /** @throws FlotillaError `DISK_FULL` */
  private async assertFreeSpace(): Promise<void> {
    const { path, spaceOf = systemSpace } = this.options;
    const { freeBytes, sizeBytes } = await this.usable(() => spaceOf(path));
    const neededBytes = Math.min(RESERVE_BYTES, sizeBytes * RESERVE_SHARE);
    if (freeBytes >= neededBytes + CHECK_BYTES) return;
    const free = `${Math.round(freeBytes / MiB)} MiB are free in ${path}, and ${Math.round(neededBytes / MiB)} MiB must stay free`;
    throw new FlotillaError(
      'DISK_FULL',
      `the backup does not fit: ${free}; free some space, or lower backup.keepCount`,
    );
  }

  /** @throws FlotillaError `FILE_UNUSABLE`, `DISK_FULL` */
  private async usable<T>(use: () => Promise<T>): Promise<T> {
    try {
      return await use();
    } catch (cause) {
      if (cause instanceof FlotillaError) throw cause;
      const isFull = (cause as NodeJS.ErrnoException).code === 'ENOSPC';
      const message = `backups cannot be written to ${this.options.path}: ${messageOf(cause)}`;
      throw new FlotillaError(isFull ? 'DISK_FULL' : 'FILE_UNUSABLE', message, { cause });
    }
  }
}

function shortId({ clusterId }: BackupFolderOptions): string {
  return clusterId.slice(0, 8);
}

async function systemSpace(path: string): Promise<DiskSpace> {
  const { bavail, blocks, bsize } = await statfs(path);
  return { freeBytes: bavail * bsize, sizeBytes: blocks * bsize };
}

/** A backup file, read one part at a time. Reading is throttled to leave most of the event loop to other work. */
function fileSource(path: string, sizeBytes: number, clock: Clock): BackupSource {
  return { sizeBytes, read: (from, to) => inBackground(clock, partsOf(path, from, to), 'using') };
}

async function* partsOf(path: string, from: number, to: number): AsyncGenerator<Uint8Array> {
  const file = await open(path);
  try {
    const memory = Buffer.allocUnsafe(PART_BYTES);
    for (let at = from; at < to;) {
      const { bytesRead } = await file.read(memory, 0, Math.min(PART_BYTES, to - at), at);
      if (bytesRead === 0) throw new FlotillaError('BACKUP_CORRUPT', `${path} became shorter while it was read`);
      at += bytesRead;
      yield memory.subarray(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}

const MiB = 1_048_576;
/** Bytes written between fsyncs. The Raft log often shares the disk, and its fsyncs wait for these. */
const SYNC_BYTES = 1 * MiB;
/** Bytes written between checks of the free space. */
const CHECK_BYTES = 16 * MiB;
/** The fraction of the disk that backups leave free, capped at `RESERVE_BYTES`. */
const RESERVE_SHARE = 0.05;
const RESERVE_BYTES = 1_024 * MiB;
const PART_BYTES = 65_536;
