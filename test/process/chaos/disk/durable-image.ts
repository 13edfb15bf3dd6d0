import {
  closeSync,
  copyFileSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';

/** The names in one directory, each with the inode of its file. */
export type Names = Readonly<Record<string, string>>;

/**
 * What a power failure would leave of a data directory: the bytes and names that were synced. They are in a second
 * directory, `DATA.durable`, which outlives the process:
 *
 * ```
 *   bytes/INODE   the synced bytes of a file
 *   pins/INODE    a hard link to the file itself, so that no other file gets its inode
 *   names/@DIR    the synced names of a directory
 * ```
 */
export class DurableImage {
  private readonly dataDir: string;
  private readonly root: string;
  private readonly names = new Map<string, Names>();
  /** What was written to each file since its last fsync. */
  private readonly unsynced = new Map<string, Unsynced>();

  constructor(dataDir: string) {
    this.dataDir = dataDir;
    this.root = imageOf(dataDir);
    const isNew = !existsSync(this.root);
    for (const part of ['bytes', 'pins', 'names']) mkdirSync(join(this.root, part), { recursive: true });
    if (isNew) this.adopt('');
    for (const name of readdirSync(join(this.root, 'names'))) {
      const names = JSON.parse(readFileSync(join(this.root, 'names', name), 'utf8')) as Names;
      this.names.set(directoryOf(name), names);
    }
  }

  /** Records a directory. Directories themselves always survive. */
  add(directory: string): void {
    if (!this.names.has(directory)) this.write(directory, {});
  }

  /** Records that a file was opened. Returns its inode. */
  opened(directory: string, name: string): string {
    const path = join(this.dataDir, directory, name);
    const inode = inodeOf(path);
    this.pin(inode, path);
    // The next fsync makes the writes of an earlier process durable too.
    if (!this.unsynced.has(inode)) this.unsynced.set(inode, { ranges: [{ from: 0, to: statSync(path).size }] });
    return inode;
  }

  wrote(inode: string, from: number, sizeBytes: number): void {
    this.unsyncedOf(inode).ranges.push({ from, to: from + sizeBytes });
  }

  truncated(inode: string, sizeBytes: number): void {
    const unsynced = this.unsyncedOf(inode);
    unsynced.shortestBytes = Math.min(unsynced.shortestBytes ?? sizeBytes, sizeBytes);
  }

  /** A synchronous write also makes the file size durable, but no other bytes. */
  wroteDurably(inode: string, bytes: Uint8Array, position: number): void {
    this.change(inode, (file) => writeSync(file, bytes, 0, bytes.length, position));
  }

  /** Returns a callback to call when an fsync that starts now has succeeded. */
  beginSync(inode: string): () => void {
    const unsynced = this.unsyncedOf(inode);
    const ranges = unsynced.ranges.splice(0);
    return () =>
      this.change(inode, (file) => {
        const source = openSync(join(this.root, 'pins', inode), 'r');
        for (const { from, to } of ranges) {
          const bytes = Buffer.alloc(to - from);
          const size = readSync(source, bytes, 0, bytes.length, from);
          writeSync(file, bytes, 0, size, from);
        }
        closeSync(source);
      });
  }

  /** Returns a callback to call when a directory fsync that starts now has succeeded. */
  beginDirectorySync(directory: string): () => void {
    const names = namesIn(join(this.dataDir, directory));
    for (const [name, inode] of Object.entries(names)) this.pin(inode, join(this.dataDir, directory, name));
    return () => {
      this.write(directory, names);
      this.forgetRemoved();
    };
  }

  /** Marks everything in a directory as durable. */
  private adopt(directory: string): void {
    const path = join(this.dataDir, directory);
    const names = namesIn(path);
    for (const [name, inode] of Object.entries(names)) {
      this.pin(inode, join(path, name));
      copyFileSync(join(path, name), join(this.root, 'bytes', inode));
    }
    this.write(directory, names);
    for (const entry of existsSync(path) ? readdirSync(path, { withFileTypes: true }) : []) {
      if (entry.isDirectory()) this.adopt(join(directory, entry.name));
    }
  }

  private write(directory: string, names: Names): void {
    this.names.set(directory, names);
    const path = join(this.root, 'names', `@${encodeURIComponent(directory)}`);
    const draft = join(this.root, 'draft');
    writeFileSync(draft, JSON.stringify(names));
    renameSync(draft, path);
  }

  private pin(inode: string, path: string): void {
    const pin = join(this.root, 'pins', inode);
    if (existsSync(pin)) return;
    linkSync(path, pin);
    writeFileSync(join(this.root, 'bytes', inode), '', { flag: 'a' });
  }

  /** Forgets the files that have no name, neither now nor after a power failure. */
  private forgetRemoved(): void {
    const named = new Set([...this.names.values()].flatMap((names) => Object.values(names)));
    for (const inode of readdirSync(join(this.root, 'pins'))) {
      if (named.has(inode) || statSync(join(this.root, 'pins', inode)).nlink > 1) continue;
      this.unsynced.delete(inode);
      for (const part of ['bytes', 'pins']) rmSync(join(this.root, part, inode), { force: true });
    }
  }

  private change(inode: string, change: (file: number) => void): void {
    const path = join(this.root, 'bytes', inode);
    // A file that was removed in the meantime has nothing left to survive.
    if (!existsSync(path)) return;
    const file = openSync(path, 'r+');
    const unsynced = this.unsyncedOf(inode);
    const { shortestBytes } = unsynced;
    if (shortestBytes !== undefined && fstatSync(file).size > shortestBytes) ftruncateSync(file, shortestBytes);
    unsynced.shortestBytes = undefined;
    change(file);
    closeSync(file);
  }

  private unsyncedOf(inode: string): Unsynced {
    const known = this.unsynced.get(inode) ?? { ranges: [] };
    this.unsynced.set(inode, known);
    return known;
  }
}

export function imageOf(dataDir: string): string {
  return `${dataDir}.durable`;
}

/** The directory whose names are in a file of `names`. */
export function directoryOf(file: string): string {
  return decodeURIComponent(file.slice(1));
}

/** The files of a directory and their inodes. */
export function namesIn(path: string): Names {
  const entries = existsSync(path) ? readdirSync(path, { withFileTypes: true }) : [];
  return Object.fromEntries(
    entries.filter((entry) => entry.isFile()).map(({ name }) => [name, inodeOf(join(path, name))]),
  );
}

function inodeOf(path: string): string {
  return String(statSync(path, { bigint: true }).ino);
}

interface Unsynced {
  readonly ranges: { readonly from: number; readonly to: number }[];
  /** The smallest size to which the file was truncated. */
  shortestBytes?: number | undefined;
}
