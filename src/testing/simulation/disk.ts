import { assert, type Clock, isError, type Random } from '../../base/index.js';
import type { DiskFile, Done, FileSystem, ReadableFile } from '../../storage/disk/index.js';
import { SimulatedDiskFile, type UnsyncedChange } from './disk-file.js';

export interface SimulatedDiskOptions {
  readonly clock: Clock;
  /** Decides which changes survive a crash, and which do so only in part. */
  readonly random: Random;
  /** Returns the duration of one operation in milliseconds. Operations run sequentially. Default 0. */
  readonly latencyMs?: () => number;
  /** Maximum total size of all files. Default: unlimited. */
  readonly capacityBytes?: number;
}

/**
 * A disk for simulations, which guarantees no more than the interface `FileSystem` promises. After a crash, each
 * unsynced write is kept, lost, or torn at sector boundaries. File names are as they were at some time since the last
 * fsync of their directory.
 *
 * All files are in memory. With a `SimulatedClock`, operations complete at simulated times.
 */
export class SimulatedDisk {
  /** While this is true, writes and fsyncs fail with EIO. The next crash loses the data of a failed fsync. */
  isFailing = false;
  /** While this is true, overwriting needs as much space as appending, as on copy-on-write file systems. */
  isCopyOnWrite = false;
  private stalled = false;
  capacityBytes: number;
  private readonly options: SimulatedDiskOptions;
  private readonly directories = new Map<string, Directory>();
  private readonly held: (() => void)[] = [];
  private busyUntilMs = 0;
  /**
   * Number of crashes and kills so far. Files that were opened before the last one belong to a dead process: their
   * operations do nothing and never complete.
   * @internal
   */
  life = 0;

  constructor(options: SimulatedDiskOptions) {
    this.options = options;
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Opens a directory, which is created if it does not exist. Open it again after a crash or kill. */
  directory(name: string): FileSystem {
    return new SimulatedFileSystem(this, name, this.names(name));
  }

  get usedBytes(): number {
    let bytes = 0;
    for (const directory of this.directories.values()) {
      for (const file of directory.current.values()) bytes += file.sizeBytes;
    }
    return bytes;
  }

  /** While this is true, operations do not complete. When it becomes false, they complete in their original order. */
  get isStalled(): boolean {
    return this.stalled;
  }

  set isStalled(value: boolean) {
    this.stalled = value;
    if (!value) for (const run of this.held.splice(0)) run();
  }

  /** Simulates a power failure. Pending operations never complete. */
  crash(): void {
    this.life += 1;
    this.held.length = 0;
    this.busyUntilMs = 0;
    for (const directory of this.directories.values()) directory.crash(this.options.random);
  }

  /** Simulates a killed process on a machine that keeps running. Unsynced writes stay in the page cache. */
  kill(): void {
    this.life += 1;
    this.held.length = 0;
    this.busyUntilMs = 0;
  }

  /** Flips one bit of a file. */
  corrupt(directory: string, name: string, offset: number, bit = 0): void {
    const file = this.names(directory).current.get(name);
    assert(file !== undefined && offset < file.sizeBytes, 'an existing byte to corrupt');
    file.flipBit(offset, bit);
  }

  /** Creates a durable file, as if an earlier process had left it. */
  place(directory: string, name: string, bytes: Uint8Array): void {
    const file = new SimulatedDiskFile();
    file.makeDurable([file.write(bytes, 0)]);
    this.names(directory).place(name, file);
  }

  /** Replaces existing bytes of a file, like a write whose result was never reported. No process may use the file. */
  overwrite(directory: string, name: string, offset: number, bytes: Uint8Array): void {
    const file = this.names(directory).current.get(name);
    assert(file !== undefined && offset + bytes.length <= file.sizeBytes, 'existing bytes to overwrite');
    file.overwrite(bytes, offset);
  }

  /**
   * Calls `run` after an operation's latency, unless a crash or kill has ended the process `life` by then.
   * @internal
   */
  schedule(life: number, run: () => void): void {
    if (life !== this.life) return;
    const { clock } = this.options;
    this.busyUntilMs = Math.max(this.busyUntilMs, clock.nowMs()) + (this.options.latencyMs?.() ?? 0);
    clock.setTimer(this.busyUntilMs - clock.nowMs(), () => {
      if (this.life !== life) return;
      if (this.stalled) this.held.push(run);
      else run();
    });
  }

  /** @internal */
  hasRoomFor(bytes: number): boolean {
    return bytes <= 0 || this.usedBytes + bytes <= this.capacityBytes;
  }

  private names(name: string): Directory {
    return this.directories.getOrInsertComputed(name, () => new Directory());
  }
}

/** The entries of a directory: the current ones, those that survive a crash, and the changes between them. */
class Directory {
  readonly current = new Map<string, SimulatedDiskFile>();
  private durable = new Map<string, SimulatedDiskFile>();
  private pending: ((names: Map<string, SimulatedDiskFile>) => void)[] = [];

  change(change: (names: Map<string, SimulatedDiskFile>) => void): void {
    change(this.current);
    this.pending.push(change);
  }

  place(name: string, file: SimulatedDiskFile): void {
    this.current.set(name, file);
    this.durable.set(name, file);
  }

  get changeCount(): number {
    return this.pending.length;
  }

  makeDurable(count: number): void {
    for (const change of this.pending.splice(0, count)) change(this.durable);
  }

  crash(random: Random): void {
    this.makeDurable(random.int(this.pending.length + 1));
    this.pending = [];
    this.current.clear();
    for (const [name, file] of this.durable) {
      file.crash(random);
      this.current.set(name, file);
    }
  }
}

class SimulatedFileSystem implements FileSystem {
  readonly path: string;
  private readonly disk: SimulatedDisk;
  private readonly life: number;
  private readonly names: Directory;

  constructor(disk: SimulatedDisk, path: string, names: Directory) {
    this.disk = disk;
    this.life = disk.life;
    this.path = path;
    this.names = names;
  }

  list(): Promise<readonly string[]> {
    return this.after(() => [...this.names.current.keys()].sort());
  }

  read(name: string): Promise<Buffer> {
    return this.after(() => Buffer.from(this.find(name).current));
  }

  open(name: string): Promise<DiskFile> {
    return this.after(() => new SimulatedHandle(this.disk, this.find(name)));
  }

  openToRead(name: string): Promise<ReadableFile> {
    return this.open(name);
  }

  create(name: string): Promise<DiskFile> {
    return this.after(() => {
      const file = new SimulatedDiskFile();
      this.names.change((names) => names.set(name, file));
      return new SimulatedHandle(this.disk, file);
    });
  }

  rename(from: string, to: string): Promise<void> {
    return this.after(() => {
      const file = this.find(from);
      this.names.change((names) => {
        names.delete(from);
        names.set(to, file);
      });
    });
  }

  link(from: string, to: string): Promise<void> {
    return this.after(() => {
      const file = this.find(from);
      if (this.names.current.has(to)) throw diskFault('EEXIST', `${to} exists`);
      this.names.change((names) => names.set(to, file));
    });
  }

  remove(name: string): Promise<void> {
    return this.after(() => this.names.change((names) => names.delete(name)));
  }

  syncDirectory(): Promise<void> {
    const count = this.names.changeCount;
    return this.after(() => {
      if (this.disk.isFailing) throw diskFault('EIO', 'the directory cannot be synced');
      this.names.makeDurable(count);
    });
  }

  private find(name: string): SimulatedDiskFile {
    const file = this.names.current.get(name);
    if (file === undefined) throw diskFault('ENOENT', `${name} does not exist`);
    return file;
  }

  private after<T>(run: () => T): Promise<T> {
    return after(this.disk, this.life, run);
  }
}

class SimulatedHandle implements DiskFile {
  private readonly disk: SimulatedDisk;
  private readonly life: number;
  private readonly file: SimulatedDiskFile;

  constructor(disk: SimulatedDisk, file: SimulatedDiskFile) {
    this.disk = disk;
    this.life = disk.life;
    this.file = file;
  }

  write(bytes: Uint8Array, position: number, done: Done): void {
    const change = this.begin(bytes, position);
    this.disk.schedule(this.life, () => done(isError(change) ? change : undefined));
  }

  writeDurably(bytes: Uint8Array, position: number, done: Done): void {
    const change = this.begin(bytes, position);
    if (isError(change)) this.disk.schedule(this.life, () => done(change));
    else this.syncOf([change], done);
  }

  sync(done: Done): void {
    this.syncOf(this.file.changes(), done);
  }

  read(position: number, size: number): Promise<Buffer> {
    return after(this.disk, this.life, () => Buffer.from(this.file.current.subarray(position, position + size)));
  }

  async readInto(bytes: Uint8Array, position: number): Promise<number> {
    const found = await this.read(position, bytes.length);
    bytes.set(found);
    return found.length;
  }

  sizeBytes(): Promise<number> {
    return after(this.disk, this.life, () => this.file.sizeBytes);
  }

  truncate(sizeBytes: number): Promise<void> {
    return after(this.disk, this.life, () => void this.file.truncate(sizeBytes));
  }

  close(): Promise<void> {
    return after(this.disk, this.life, () => undefined);
  }

  /**
   * Makes a write visible to readers immediately. A crash before an fsync may keep all of it, some sectors, or nothing.
   */
  private begin(bytes: Uint8Array, position: number): UnsyncedChange | Error {
    if (this.life !== this.disk.life) return diskFault('EIO', 'the process is dead');
    if (this.disk.isFailing) return diskFault('EIO', 'the write failed');
    const growth = position + bytes.length - this.file.sizeBytes;
    if (!this.disk.hasRoomFor(this.disk.isCopyOnWrite ? bytes.length : growth))
      return diskFault('ENOSPC', 'no space left on device');
    return this.file.write(bytes, position);
  }

  private syncOf(changes: readonly UnsyncedChange[], done: Done): void {
    this.disk.schedule(this.life, () => {
      if (this.disk.isFailing) {
        this.file.forget(changes);
        done(diskFault('EIO', 'the sync failed'));
      } else {
        this.file.makeDurable(changes);
        done(undefined);
      }
    });
  }
}

function after<T>(disk: SimulatedDisk, life: number, run: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    disk.schedule(life, () => {
      try {
        resolve(run());
      } catch (error) {
        reject(error);
      }
    });
  });
}

function diskFault(code: string, message: string): Error {
  return Object.assign(new Error(`${code}: ${message}`), { code });
}
