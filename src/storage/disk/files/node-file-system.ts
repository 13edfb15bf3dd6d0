import { constants, fsync, write } from 'node:fs';
import { type FileHandle, link, mkdir, open, readdir, readFile, rename, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { nextTick, syncFile, syncFileData, syncNameOf } from '../../../system/index.js';
import { isMissing } from '../errors.js';
import type { DiskFile, Done, FileSystem, ReadableDirectory, ReadableFile } from './file-system.js';

/** A directory on the real disk that is only read. A directory that does not exist counts as empty. */
export class ReadOnlyDirectory implements ReadableDirectory {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  async list(): Promise<readonly string[]> {
    try {
      return (await readdir(this.path)).sort();
    } catch (error) {
      if (isMissing(error)) return [];
      throw error;
    }
  }

  read(name: string): Promise<Buffer> {
    return readFile(join(this.path, name));
  }

  async openToRead(name: string): Promise<ReadableFile> {
    return new NodeFile(await open(join(this.path, name), 'r'), undefined);
  }
}

/**
 * A directory on the real disk.
 *
 * On Linux, durable writes use a second file descriptor with `O_DSYNC`, so that one thread-pool task writes and
 * flushes. A batch of 16 KiB takes 0.10 ms in this way, and 0.13 ms with a write and `fdatasync`. A dedicated worker
 * thread is no faster and costs a message in each direction.
 *
 * Elsewhere a write is followed by `fdatasync`. On macOS, `O_DSYNC` leaves the data in the drive's cache, while libuv
 * implements `fdatasync` as `F_FULLFSYNC`, which flushes it. On Windows it calls `FlushFileBuffers`.
 */
export class NodeFileSystem extends ReadOnlyDirectory implements FileSystem {
  /**
   * Creates the directory if it does not exist, with access for its owner only. Makes its path durable, from the directory
   * `top` on, even if it exists: the process that created it may have crashed before its fsync.
   */
  static async at(path: string, top = '/'): Promise<NodeFileSystem> {
    await mkdir(path, { recursive: true, mode: 0o700 });
    await syncNameOf(path, top);
    return new NodeFileSystem(path);
  }

  /** Fails if the directory has been removed. */
  override async list(): Promise<readonly string[]> {
    return (await readdir(this.path)).sort();
  }

  open(name: string): Promise<DiskFile> {
    return this.openWith(name, 'r+');
  }

  create(name: string): Promise<DiskFile> {
    return this.openWith(name, 'w+');
  }

  async rename(from: string, to: string): Promise<void> {
    await rename(join(this.path, from), join(this.path, to));
  }

  async link(from: string, to: string): Promise<void> {
    await link(join(this.path, from), join(this.path, to));
  }

  async remove(name: string): Promise<void> {
    await unlink(join(this.path, name)).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
    });
  }

  async syncDirectory(): Promise<void> {
    // Windows has no fsync for directories.
    if (process.platform === 'win32') return;
    const directory = await open(this.path, 'r');
    try {
      await syncFile(directory);
    } finally {
      await directory.close();
    }
  }

  private async openWith(name: string, flags: 'r+' | 'w+'): Promise<DiskFile> {
    const path = join(this.path, name);
    const handle = await open(path, flags, 0o600);
    if (process.platform !== 'linux') return new NodeFile(handle, undefined);
    try {
      return new NodeFile(handle, await open(path, constants.O_RDWR | constants.O_DSYNC));
    } catch (error) {
      await handle.close();
      throw error;
    }
  }
}

class NodeFile implements DiskFile {
  private readonly handle: FileHandle;
  /** The same file with `O_DSYNC`; `undefined` where that flag is not used. */
  private readonly durable: FileHandle | undefined;

  constructor(handle: FileHandle, durable: FileHandle | undefined) {
    this.handle = handle;
    this.durable = durable;
  }

  write(bytes: Uint8Array, position: number, done: Done): void {
    writeAll(this.handle, bytes, position, done);
  }

  writeDurably(bytes: Uint8Array, position: number, done: Done): void {
    if (this.durable !== undefined) {
      writeAll(this.durable, bytes, position, done);
      return;
    }
    writeAll(this.handle, bytes, position, (error) => {
      if (error === undefined) syncFileData(this.handle).then(() => done(undefined), done);
      else done(error);
    });
  }

  sync(done: Done): void {
    fsync(this.handle.fd, (error) => done(error ?? undefined));
  }

  async read(position: number, size: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(size);
    return bytes.subarray(0, await this.readInto(bytes, position));
  }

  async readInto(bytes: Uint8Array, position: number): Promise<number> {
    let filled = 0;
    while (filled < bytes.length) {
      const { bytesRead } = await this.handle.read(bytes, filled, bytes.length - filled, position + filled);
      if (bytesRead === 0) break;
      filled += bytesRead;
    }
    return filled;
  }

  async sizeBytes(): Promise<number> {
    return (await this.handle.stat()).size;
  }

  async truncate(sizeBytes: number): Promise<void> {
    await this.handle.truncate(sizeBytes);
  }

  async close(): Promise<void> {
    await this.durable?.close();
    await this.handle.close();
  }
}

/** Writes all bytes, also when a call writes only some of them, as happens on a disk that is nearly full. */
function writeAll(handle: FileHandle, bytes: Uint8Array, position: number, done: Done): void {
  if (handle.fd < 0) {
    nextTick(done, Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' }));
    return;
  }
  write(handle.fd, bytes, 0, bytes.length, position, (error, written) => {
    if (error !== null) done(error);
    else if (written === bytes.length) done(undefined);
    else writeAll(handle, bytes.subarray(written), position + written, done);
  });
}
