import type { Logger } from '../../../base/index.js';
import type {
  LogIndex,
  SnapshotDraft,
  SnapshotMeta,
  SnapshotPart,
  SnapshotStore,
  StoredSnapshot,
} from '../../../raft/index.js';
import { systemCrc32 } from '../../../system/index.js';
import { diskError, isMissing } from '../errors.js';
import { type DiskFile, type FileSystem, withFile } from '../files/file-system.js';
import { readHead, SnapshotFileReader, SnapshotFileWriter } from './file.js';
import { damaged, parseSnapshotName, snapshotName } from './format.js';

export interface DiskSnapshotStoreOptions {
  /** The directory of the snapshots. It must not contain anything else. */
  readonly files: FileSystem;
  /** The Raft group. A snapshot of another group is rejected with `DATA_DIR_FOREIGN`. */
  readonly group: number;
  readonly logger: Logger;
}

/**
 * Stores snapshots as files. Names end in `.snap` for a complete snapshot, in `.tmp` while it is written, and in
 * `.part` while it is received from another node. A file gets its final name only after its content is durable and was
 * read back.
 *
 * All methods reject with `DISK_FULL` or `DISK_FAILED` when the disk fails. Earlier snapshots then stay.
 */
export class DiskSnapshotStore implements SnapshotStore {
  private readonly files: FileSystem;
  private readonly group: number;
  private readonly logger: Logger;

  constructor(options: DiskSnapshotStoreOptions) {
    this.files = options.files;
    this.group = options.group;
    this.logger = options.logger;
  }

  /** @throws FlotillaError `SNAPSHOT_CORRUPT` when there are snapshots and all of them are corrupt */
  async latest(check: 'whole' | 'ends' = 'whole'): Promise<StoredSnapshot | undefined> {
    const names = (await this.namesOf('snap')).reverse();
    // A previous process may have exited before it had made the names durable.
    if (names.length > 0) await this.syncNames();
    for (const name of names) {
      const stored = await this.verified(name, check).catch((error: unknown) => this.logDamage(name, error));
      if (stored !== undefined) return stored;
    }
    if (names.length > 0) throw damaged(`${this.files.path}/${names[0]}`, 'it is damaged, and so are all older ones');
    return undefined;
  }

  async save(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<StoredSnapshot> {
    const name = snapshotName(meta, 'tmp');
    try {
      await withFile(this.files.create(name), async (file) => {
        const writer = await SnapshotFileWriter.begin(file, this.group, meta, systemCrc32);
        try {
          for await (const chunk of chunks) await writer.write(chunk);
          await writer.finish();
        } finally {
          await writer.settled();
        }
      });
      return await this.publish(name, meta);
    } catch (error) {
      await this.files.remove(name).catch(() => undefined);
      throw diskError(error, this.files.path);
    }
  }

  read(meta: SnapshotMeta, fromBytes = 0): AsyncGenerator<Uint8Array> {
    return this.reading(meta, (reader) => reader.read(fromBytes));
  }

  readParts(meta: SnapshotMeta, fromBytes: number): AsyncGenerator<SnapshotPart> {
    return this.reading(meta, (reader) => reader.readParts(fromBytes));
  }

  private async *reading<T>(
    meta: SnapshotMeta,
    read: (reader: SnapshotFileReader) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    const name = snapshotName(meta, 'snap');
    const file = await this.files.openToRead(name).catch((error: unknown) => {
      throw diskError(error, this.files.path);
    });
    try {
      const reader = await SnapshotFileReader.open(file, this.pathOf(name), this.group, systemCrc32);
      yield* read(reader);
    } catch (error) {
      throw diskError(error, this.files.path);
    } finally {
      await file.close();
    }
  }

  async draft(meta: SnapshotMeta): Promise<SnapshotDraft> {
    const name = snapshotName(meta, 'part');
    try {
      const found = await this.files.open(name).catch((error: unknown) => {
        if (isMissing(error)) return undefined;
        throw error;
      });
      const resumed = found === undefined ? undefined : await this.resume(found, name, meta);
      if (resumed !== undefined) return new FileDraft(this, name, meta, resumed.file, resumed.writer);
      const file = await this.files.create(name);
      const writer = await closeOnError(file, SnapshotFileWriter.begin(file, this.group, meta, systemCrc32));
      return new FileDraft(this, name, meta, file, writer);
    } catch (error) {
      throw diskError(error, this.files.path);
    }
  }

  async prune(index: LogIndex): Promise<void> {
    const complete = await this.namesOf('snap');
    const old = complete.slice(0, -1).filter((name) => isBefore(name, 'snap', index));
    const parts = (await this.namesOf('part')).filter((name) => isBefore(name, 'part', index));
    for (const name of [...old, ...parts]) await this.files.remove(name);
  }

  /** Verifies a finished file by reading it, then renames it to its final name. */
  async publish(name: string, meta: SnapshotMeta): Promise<StoredSnapshot> {
    const stored = await this.verified(name, 'whole');
    await this.files.rename(name, snapshotName(meta, 'snap'));
    await this.files.syncDirectory();
    return stored;
  }

  async removeFile(name: string): Promise<void> {
    await this.files.remove(name);
  }

  pathOf(name: string): string {
    return `${this.files.path}/${name}`;
  }

  private async syncNames(): Promise<void> {
    await this.files.syncDirectory().catch((error: unknown) => {
      throw diskError(error, this.files.path);
    });
  }

  private verified(name: string, check: 'whole' | 'ends'): Promise<StoredSnapshot> {
    return withFile(this.files.openToRead(name), async (file) => {
      const reader = await SnapshotFileReader.open(file, this.pathOf(name), this.group, systemCrc32);
      if (check === 'whole') await reader.verify();
      return { meta: reader.meta, ...reader.foot };
    });
  }

  private logDamage(name: string, error: unknown): undefined {
    const failure = diskError(error, this.files.path);
    if (failure.code !== 'SNAPSHOT_CORRUPT') throw failure;
    this.logger.error(
      { file: this.pathOf(name), error: failure.message },
      'a snapshot is damaged; an older one is tried',
    );
    return undefined;
  }

  /** Continues a file that was partly received. Returns `undefined` when it belongs to another snapshot or damaged. */
  private async resume(
    file: DiskFile,
    name: string,
    meta: SnapshotMeta,
  ): Promise<{ file: DiskFile; writer: SnapshotFileWriter } | undefined> {
    const head = await readHead(file, name, this.group, systemCrc32).catch(() => undefined);
    if (head !== undefined && Buffer.compare(head.meta.config, meta.config) === 0) {
      return { file, writer: await closeOnError(file, SnapshotFileWriter.resume(file, this.group, meta, systemCrc32)) };
    }
    await file.close();
    return undefined;
  }

  private async namesOf(ending: string): Promise<string[]> {
    return (await this.files.list()).filter((name) => parseSnapshotName(name, ending) !== undefined);
  }
}

class FileDraft implements SnapshotDraft {
  readonly meta: SnapshotMeta;
  private readonly store: DiskSnapshotStore;
  private readonly name: string;
  private readonly file: DiskFile;
  private readonly writer: SnapshotFileWriter;
  private isClosed = false;

  constructor(store: DiskSnapshotStore, name: string, meta: SnapshotMeta, file: DiskFile, writer: SnapshotFileWriter) {
    this.store = store;
    this.name = name;
    this.meta = meta;
    this.file = file;
    this.writer = writer;
  }

  get receivedBytes(): number {
    return this.writer.sizeBytes;
  }

  async write(chunk: Uint8Array, checksums?: readonly number[]): Promise<void> {
    try {
      await this.writer.write(chunk, checksums);
      // Only what is in the file is still there for the next attempt, if this one is interrupted.
      await this.writer.flush();
    } catch (error) {
      throw diskError(error, this.store.pathOf(this.name));
    }
  }

  async finish(sizeBytes: number, checksum: number): Promise<StoredSnapshot> {
    try {
      const foot = await this.writer.finish();
      await this.close();
      if (foot.sizeBytes !== sizeBytes || foot.checksum !== checksum) {
        throw damaged(this.store.pathOf(this.name), 'the received bytes differ from the sent bytes');
      }
      return await this.store.publish(this.name, this.meta);
    } catch (error) {
      await this.close().catch(() => undefined);
      const failure = diskError(error, this.store.pathOf(this.name));
      if (failure.code === 'SNAPSHOT_CORRUPT' || failure.code === 'DISK_FULL') await this.store.removeFile(this.name);
      throw failure;
    }
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.isClosed = true;
    await this.writer.settled();
    await this.file.close();
  }

  async discard(): Promise<void> {
    await this.close();
    await this.store.removeFile(this.name);
  }
}

/** Waits for `done`, and closes the file if it rejects. */
async function closeOnError<T>(file: DiskFile, done: Promise<T>): Promise<T> {
  try {
    return await done;
  } catch (error) {
    await file.close().catch(() => undefined);
    throw error;
  }
}

function isBefore(name: string, ending: string, index: LogIndex): boolean {
  const parsed = parseSnapshotName(name, ending);
  return parsed !== undefined && parsed.index < index;
}
