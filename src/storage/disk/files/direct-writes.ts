import { close, constants, openSync } from 'node:fs';
import { promisify } from 'node:util';
import { AlignedMemory, PAGE_BYTES } from './aligned-memory.js';
import type { Done } from './file-system.js';
import { writeAll } from './write-all.js';

/**
 * The durable writes to one file. On Linux those of a long log bypass the kernel's cache (`O_DIRECT`). Nobody reads a log before
 * the next start, so the cache would only take fresh memory for each page, which is slow in virtual machines.
 *
 * Such a write consists of whole pages. A log's write ends with a page, and begins in the last page of the one before. So
 * that page is kept here, and its first part is written again, as the kernel would do it:
 *
 * ```
 *   write 1   |aaaaaaaa|aaa00000|
 *   write 2            |...bbbbb|bb000000|      goes to the disk as |aaabbbbb|bb000000|
 * ```
 *
 * Every other write goes through the cache, and so do all of them where the file system refuses `O_DIRECT`.
 */
export class DirectWrites {
  private readonly cachedFd: number;
  private readonly write: typeof writeAll;
  /** It is opened with the first write that needs it. */
  private directFd: number | undefined;
  private isClosed = false;
  private isRefused = DIRECT === undefined;
  /** What the file has at `pageAt`. That is `NO_PAGE` while it is not known. */
  private page: Buffer | undefined;
  private pageAt = NO_PAGE;
  /** Counts the changes of the file that have begun. */
  private changes = 0;

  /**
   * @param cachedFd was opened with `O_DSYNC`
   * @param write another function in tests
   */
  constructor(cachedFd: number, write = writeAll) {
    this.cachedFd = cachedFd;
    this.write = write;
  }

  writeDurably(bytes: Uint8Array, position: number, done: Done): void {
    if (this.isClosed) {
      // Another file may have the number of the descriptor by now.
      process.nextTick(done, Object.assign(new Error('EBADF: the file is closed'), { code: 'EBADF' }));
      return;
    }
    const end = position + bytes.length;
    const headBytes = position % PAGE_BYTES;
    const start = position - headBytes;
    const isHeadKnown = headBytes === 0 || this.pageAt === start;
    const change = this.forget();
    if (this.isRefused || end <= CACHED_BYTES || end % PAGE_BYTES !== 0 || bytes.length === 0) {
      this.write(this.cachedFd, bytes, position, done);
      return;
    }
    const written: Done = (error) => {
      if (error === undefined && change === this.changes) this.keepLastPage(bytes, end, isHeadKnown);
      done(error);
    };
    const fd = isHeadKnown ? this.open() : undefined;
    const memory = fd === undefined ? undefined : MEMORY.take(end - start);
    if (fd === undefined || memory === undefined) {
      this.write(this.cachedFd, bytes, position, written);
      return;
    }
    this.page?.copy(memory, 0, 0, headBytes);
    memory.set(bytes, headBytes);
    this.write(fd, memory.subarray(0, end - start), start, (error) => {
      MEMORY.giveBack(memory);
      if ((error as NodeJS.ErrnoException | undefined)?.code !== 'EINVAL') {
        written(error);
        return;
      }
      // The disk has larger blocks, or has taken a part of a page because it is full.
      this.isRefused = true;
      this.writeDurably(bytes, position, done);
    });
  }

  /** Call before the file is changed in another way. Returns the number of the change. */
  forget(): number {
    this.pageAt = NO_PAGE;
    this.changes += 1;
    return this.changes;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    if (this.directFd !== undefined) await closeDescriptor(this.directFd);
    await closeDescriptor(this.cachedFd);
  }

  private keepLastPage(bytes: Uint8Array, end: number, isHeadKnown: boolean): void {
    if (bytes.length < PAGE_BYTES && !isHeadKnown) return;
    const last = bytes.subarray(Math.max(0, bytes.length - PAGE_BYTES));
    this.page ??= Buffer.allocUnsafeSlow(PAGE_BYTES);
    this.page.set(last, PAGE_BYTES - last.length);
    this.pageAt = end - PAGE_BYTES;
  }

  /** The file may have another name by now, so it is found by its descriptor. That needs no access to the disk. */
  private open(): number | undefined {
    try {
      this.directFd ??= openSync(
        `/proc/self/fd/${this.cachedFd}`,
        constants.O_WRONLY | constants.O_DSYNC | (DIRECT ?? 0),
      );
    } catch {
      this.isRefused = true;
    }
    return this.directFd;
  }
}

const DIRECT: number | undefined = process.platform === 'linux' ? constants.O_DIRECT : undefined;
/** The beginning of each file goes through the cache, so that a thousand short logs need no further descriptors. */
const CACHED_BYTES = 1024 * 1024;
const NO_PAGE = -1;
const MEMORY = new AlignedMemory();
const closeDescriptor = promisify(close);
