import { constants, fdatasync, fsync, write } from 'node:fs';
import { type FileHandle, link, mkdir, open, readdir, readFile, rename, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isMissing } from '../errors.js';
import type { DiskFile, Done, FileSystem, ReadableFile } from './file-system.js';

/**
 * A directory on the real disk.
 *
 * Durable writes use a second file descriptor with `O_DSYNC`, so that one step of the thread pool writes and syncs. In
 * a measurement, a batch of 16 KiB took 0.10 ms in this way, and 0.13 ms with a write and `fdatasync`. A worker thread
 * of our own was no faster and cost a message in each direction. Where the flag does not exist, both calls are made.
 */
export class NodeFileSystem implements FileSystem {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  /** Creates the directory if it does not exist, with access for its owner only. */
  static async at(path: string): Promise<NodeFileSystem> {
    await mkdir(path, { recursive: true, mode: 0o700 });
    return new NodeFileSystem(path);
  }

  async list(): Promise<readonly string[]> {
    return (await readdir(this.path)).sort();
  }

  read(name: string): Promise<Buffer> {
    return readFile(join(this.path, name));
  }

  open(name: string): Promise<DiskFile> {
    return this.openWith(name, 'r+');
  }

  async openToRead(name: string): Promise<ReadableFile> {
    return new NodeFile(await open(join(this.path, name), 'r'), undefined);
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
    // Windows does not need this and does not allow it.
    if (process.platform === 'win32') return;
    const directory = await open(this.path, 'r');
    try {
      await directory.sync();
    } finally {
      await directory.close();
    }
  }

  private async openWith(name: string, flags: 'r+' | 'w+'): Promise<DiskFile> {
    const path = join(this.path, name);
    const handle = await open(path, flags, 0o600);
    if (DSYNC === undefined) return new NodeFile(handle, undefined);
    try {
      return new NodeFile(handle, await open(path, constants.O_RDWR | DSYNC));
    } catch (error) {
      await handle.close();
      throw error;
    }
  }
}

class NodeFile implements DiskFile {
  private readonly handle: FileHandle;
  /** The same file with `O_DSYNC`; `undefined` where that flag does not exist. */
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
      if (error === undefined) fdatasync(this.handle.fd, (failure) => done(failure ?? undefined));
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

  readInto(bytes: Uint8Array, position: number): Promise<number> {
    return readAll(this.handle, bytes, position);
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
    process.nextTick(done, Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' }));
    return;
  }
  write(handle.fd, bytes, 0, bytes.length, position, (error, written) => {
    if (error !== null) done(error);
    else if (written === bytes.length) done(undefined);
    else writeAll(handle, bytes.subarray(written), position + written, done);
  });
}

/**
 * Fills `bytes`, also when a call reads only some of them. Resolves with the number of bytes before the end of the
 * file.
 */
export async function readAll(handle: FileHandle, bytes: Uint8Array, position: number): Promise<number> {
  let filled = 0;
  while (filled < bytes.length) {
    const { bytesRead } = await handle.read(bytes, filled, bytes.length - filled, position + filled);
    if (bytesRead === 0) break;
    filled += bytesRead;
  }
  return filled;
}

const DSYNC: number | undefined = constants.O_DSYNC;
