import { stat } from 'node:fs/promises';

/** Detects changes of files from their metadata, which costs a fraction of reading them. It follows symbolic links. */
export class FileChanges {
  private readonly files: readonly string[];
  private last: string | undefined;
  private beforeLast: string | undefined;

  constructor(files: readonly string[]) {
    this.files = files;
  }

  /**
   * Whether the files have to be read again. Each change is reported twice, because timestamps are too coarse to reveal a
   * second write that follows the first one closely.
   */
  async check(): Promise<boolean> {
    const current = (await Promise.all(this.files.map(versionOf))).join();
    const isUnchanged = current === this.last && current === this.beforeLast;
    this.beforeLast = this.last;
    this.last = current;
    return !isUnchanged;
  }
}

function versionOf(file: string): Promise<string> {
  return stat(file).then(
    ({ dev, ino, size, mtimeMs, ctimeMs }) => `${dev} ${ino} ${size} ${mtimeMs} ${ctimeMs}`,
    (error: NodeJS.ErrnoException) => String(error.code),
  );
}
