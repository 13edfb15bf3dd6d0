/**
 * The file operations in one directory that the stores need. `NodeFileSystem` works on the real disk; `SimulatedDisk`
 * (in `testing`) can lose, tear, delay and reject writes. Names are file names without a path. Errors have the codes of
 * Node.js, such as `ENOSPC`, `ENOENT` or `EIO`.
 */
export interface FileSystem {
  /** Path of the directory, for error messages. */
  readonly path: string;
  /** The names of all files in the directory, sorted. */
  list(): Promise<readonly string[]>;
  /** Reads a whole file. */
  read(name: string): Promise<Buffer>;
  /** Opens an existing file for reading and writing. */
  open(name: string): Promise<DiskFile>;
  /** Opens an existing file for reading, which takes fewer steps than `open`. */
  openToRead(name: string): Promise<ReadableFile>;
  /** Creates an empty file, or empties an existing one. */
  create(name: string): Promise<DiskFile>;
  /** Renames a file atomically, and replaces `to` if it exists. The new name is durable after `syncDirectory`. */
  rename(from: string, to: string): Promise<void>;
  /** Gives a file a second name atomically. Fails with `EEXIST` if there is a file `to`. */
  link(from: string, to: string): Promise<void>;
  /** Removes a file, if it exists. */
  remove(name: string): Promise<void>;
  /** Makes created, renamed and removed names durable. */
  syncDirectory(): Promise<void>;
}

/** The operations of a {@link FileSystem} that only read. */
export type ReadableDirectory = Pick<FileSystem, 'path' | 'list' | 'read' | 'openToRead'>;

export type ReadableFile = Pick<DiskFile, 'read' | 'readInto' | 'sizeBytes' | 'close'>;

/** Called when an operation has ended, with `undefined` for success. */
export type Done = (error: Error | undefined) => void;

/** An open file. Its operations may run in any order: wait for one to end before the next where the order matters. */
export interface DiskFile {
  /** Writes all of `bytes`, which must not change until `done`. They are not yet durable then. */
  write(bytes: Uint8Array, position: number, done: Done): void;
  /**
   * Writes all of `bytes` durably, on Linux in one thread-pool task instead of two. After an error, any part of them
   * may be on the disk or not.
   */
  writeDurably(bytes: Uint8Array, position: number, done: Done): void;
  /** Makes all earlier writes durable. */
  sync(done: Done): void;
  /** Reads `size` bytes from `position`, or fewer at the end of the file. */
  read(position: number, size: number): Promise<Buffer>;
  /**
   * Fills `bytes` from `position` on. Resolves with the number of bytes read, which is smaller only at the end of the
   * file.
   */
  readInto(bytes: Uint8Array, position: number): Promise<number>;
  sizeBytes(): Promise<number>;
  truncate(sizeBytes: number): Promise<void>;
  close(): Promise<void>;
}

/** Turns a call of a callback method into a promise. */
export function toPromise(start: (done: Done) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    start((error) => (error === undefined ? resolve() : reject(error)));
  });
}

/** Calls `use` with a file once it is open, and closes the file afterwards. */
export async function withFile<File extends ReadableFile, T>(
  opened: Promise<File>,
  use: (file: File) => Promise<T>,
): Promise<T> {
  const file = await opened;
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}

export function sizeOf(files: ReadableDirectory, name: string): Promise<number> {
  return withFile(files.openToRead(name), (file) => file.sizeBytes());
}

/** Creates a file with durable content. Its name is not durable yet. */
export function createDurably(files: FileSystem, name: string, bytes: Uint8Array): Promise<void> {
  return withFile(files.create(name), (file) => toPromise((done) => file.writeDurably(bytes, 0, done)));
}
