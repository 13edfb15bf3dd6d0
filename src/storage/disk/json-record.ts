import { FlotillaError } from '../../base/index.js';
import type { DurableRecord } from '../durable-record.js';
import { diskError, isMissing } from './errors.js';
import { createDurably, type FileSystem } from './files/file-system.js';

/** A record in a readable JSON file. A write goes to a temporary file, which then replaces the old one. */
export class JsonRecord implements DurableRecord {
  private readonly files: FileSystem;
  private readonly name: string;
  private last: Promise<void> = Promise.resolve();

  constructor(files: FileSystem, name: string) {
    this.files = files;
    this.name = name;
  }

  async read(): Promise<unknown> {
    const bytes = await this.files.read(this.name).catch((error: unknown) => {
      if (isMissing(error)) return undefined;
      throw diskError(error, this.files.path);
    });
    if (bytes === undefined) return undefined;
    try {
      return JSON.parse(bytes.toString('utf8'));
    } catch (error) {
      const message = `${this.files.path}/${this.name} is not a record that this version wrote; restore it from a copy`;
      throw new FlotillaError('DATA_DIR_FOREIGN', message, { cause: error });
    }
  }

  /** Writes run one after another, because they use the same temporary file. */
  write(value: object): Promise<void> {
    const bytes = Buffer.from(`${JSON.stringify(value, undefined, 2)}\n`);
    const written = this.last.then(() => this.put(bytes));
    this.last = written.catch(() => undefined);
    return written;
  }

  /** Resolves when all writes have ended. */
  async settled(): Promise<void> {
    await this.last;
  }

  private async put(bytes: Buffer): Promise<void> {
    const { files, name } = this;
    const draft = `${name}.tmp`;
    try {
      await createDurably(files, draft, bytes);
      await files.rename(draft, name);
      await files.syncDirectory();
    } catch (error) {
      throw diskError(error, files.path);
    }
  }
}
