import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import {
  type DiskFile,
  type Done,
  type FileSystem,
  NodeFileSystem,
  type ReadableFile,
} from '../../../../src/storage/disk/index.js';
import { DurableImage } from './durable-image.js';

/**
 * A director's data directory on the real disk that can simulate being full and tracks what was synced. After the
 * process has exited, `losePower` leaves only the synced data.
 */
export class TestDisk {
  readonly image: DurableImage;
  private readonly dataDir: string;
  private capacityBytes = Number.POSITIVE_INFINITY;
  private lies = false;

  constructor(dataDir: string) {
    this.dataDir = dataDir;
    this.image = new DurableImage(dataDir);
  }

  /**
   * From now on, reports appends as durable when they are not, as some real disks do. Writes at the start of a file stay
   * durable, because a director would detect a missing header and not start.
   */
  startLying(): void {
    this.lies = true;
  }

  /** Records a completed write. */
  wrote(inode: string, bytes: Uint8Array, position: number, isDurable: boolean): void {
    if (isDurable && (!this.lies || position === 0)) this.image.wroteDurably(inode, bytes, position);
    else this.image.wrote(inode, position, bytes.length);
  }

  /** Lets files grow by this many more bytes. `undefined` removes the limit. */
  setFreeSpace(bytes: number | undefined): void {
    this.capacityBytes = bytes === undefined ? Number.POSITIVE_INFINITY : usedBytes(this.dataDir) + bytes;
  }

  get isLimited(): boolean {
    return this.capacityBytes !== Number.POSITIVE_INFINITY;
  }

  async directory(name: string): Promise<FileSystem> {
    const files = await NodeFileSystem.at(join(this.dataDir, name));
    this.image.add(name);
    return new TestDirectory(files, name, this);
  }

  /** The error of a write that runs out of space. */
  refusal(growthBytes: number): Error | undefined {
    if (growthBytes <= 0 || usedBytes(this.dataDir) + growthBytes <= this.capacityBytes) return undefined;
    return Object.assign(new Error('ENOSPC: no space left on device, write'), { code: 'ENOSPC' });
  }
}

class TestDirectory implements FileSystem {
  readonly path: string;
  private readonly files: FileSystem;
  private readonly name: string;
  private readonly disk: TestDisk;

  constructor(files: FileSystem, name: string, disk: TestDisk) {
    this.path = files.path;
    this.files = files;
    this.name = name;
    this.disk = disk;
  }

  list(): Promise<readonly string[]> {
    return this.files.list();
  }

  read(name: string): Promise<Buffer> {
    return this.files.read(name);
  }

  async open(name: string): Promise<DiskFile> {
    return new TestFile(await this.files.open(name), this.disk, this.disk.image.opened(this.name, name));
  }

  openToRead(name: string): Promise<ReadableFile> {
    return this.files.openToRead(name);
  }

  async create(name: string): Promise<DiskFile> {
    const file = await this.files.create(name);
    const inode = this.disk.image.opened(this.name, name);
    this.disk.image.truncated(inode, 0);
    return new TestFile(file, this.disk, inode);
  }

  rename(from: string, to: string): Promise<void> {
    return this.files.rename(from, to);
  }

  link(from: string, to: string): Promise<void> {
    return this.files.link(from, to);
  }

  remove(name: string): Promise<void> {
    return this.files.remove(name);
  }

  async syncDirectory(): Promise<void> {
    const end = this.disk.image.beginDirectorySync(this.name);
    await this.files.syncDirectory();
    end();
  }
}

class TestFile implements DiskFile {
  private readonly file: DiskFile;
  private readonly disk: TestDisk;
  private readonly inode: string;

  constructor(file: DiskFile, disk: TestDisk, inode: string) {
    this.file = file;
    this.disk = disk;
    this.inode = inode;
  }

  write(bytes: Uint8Array, position: number, done: Done): void {
    this.ifSpaceIsFree(position + bytes.length, done, () => {
      this.file.write(bytes, position, (error) => {
        this.disk.wrote(this.inode, bytes, position, false);
        done(error);
      });
    });
  }

  writeDurably(bytes: Uint8Array, position: number, done: Done): void {
    this.ifSpaceIsFree(position + bytes.length, done, () => {
      this.file.writeDurably(bytes, position, (error) => {
        this.disk.wrote(this.inode, bytes, position, error === undefined);
        done(error);
      });
    });
  }

  sync(done: Done): void {
    const end = this.disk.image.beginSync(this.inode);
    this.file.sync((error) => {
      if (error === undefined) end();
      done(error);
    });
  }

  read(position: number, size: number): Promise<Buffer> {
    return this.file.read(position, size);
  }

  readInto(bytes: Uint8Array, position: number): Promise<number> {
    return this.file.readInto(bytes, position);
  }

  sizeBytes(): Promise<number> {
    return this.file.sizeBytes();
  }

  async truncate(sizeBytes: number): Promise<void> {
    await this.file.truncate(sizeBytes);
    this.disk.image.truncated(this.inode, sizeBytes);
  }

  close(): Promise<void> {
    return this.file.close();
  }

  private ifSpaceIsFree(endBytes: number, done: Done, run: () => void): void {
    if (!this.disk.isLimited) {
      run();
      return;
    }
    this.file.sizeBytes().then((sizeBytes) => {
      const refusal = this.disk.refusal(endBytes - sizeBytes);
      if (refusal === undefined) run();
      else done(refusal);
    }, done);
  }
}

function usedBytes(path: string): number {
  let bytes = 0;
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    const inside = join(path, entry.name);
    // Files disappear while they are counted.
    if (entry.isDirectory()) bytes += usedBytes(inside);
    else bytes += statSync(inside, { throwIfNoEntry: false })?.size ?? 0;
  }
  return bytes;
}
