/**
 * Allocates 64-byte rows, identified by small integers, in pages of typed arrays. The garbage collector neither visits
 * nor moves them, so hundreds of thousands of rows cost it nothing. The owner defines the row layout.
 *
 * ```
 *   row n      page n / 512, cells (n % 512) * 8 ... + 7, the same memory as ints (n % 512) * 16 ... + 15
 *   free row   its last int is the next free row of the page
 * ```
 *
 * A copy shares the pages. A shared page is cloned before it is written to, and left to the copy when its rows are
 * freed. So a copy never changes, however long it is kept.
 */
export class RowPages {
  private pages: RowPage[] = [];
  /** Incremented by `copy`. A page with an older epoch is shared with a copy. */
  private epoch = 0;
  private readonly usage: PageUsage[] = [];
  /** The number of pages that are allocated. */
  private held = 0;
  /** The page in which rows are allocated. */
  private current = NO_ROW;
  /** A FIFO list of the other pages with free rows. The oldest tend to have the most free rows. */
  private firstPartial = NO_ROW;
  private lastPartial = NO_ROW;

  /** The numbers of all rows are below this one. */
  get end(): number {
    return this.pages.length << PAGE_BITS;
  }

  /** Size of all pages in bytes. */
  get bytes(): number {
    return this.held * PAGE_BYTES;
  }

  /** The page of a row, for reading. */
  page(row: number): RowPage {
    return this.pages[row >>> PAGE_BITS] as RowPage;
  }

  /** The page of a row, for writing. It may replace a page that `page` has returned before. */
  writable(row: number): RowPage {
    const page = this.pages[row >>> PAGE_BITS] as RowPage;
    return page.epoch === this.epoch ? page : this.copyPage(row >>> PAGE_BITS, page);
  }

  /** Allocates a row, whose content is undefined. */
  allocate(): number {
    if (this.current === NO_ROW || (this.usage[this.current] as PageUsage).free === NO_ROW) this.changePage();
    const usage = this.usage[this.current] as PageUsage;
    const row = usage.free;
    usage.free = this.writable(row).ints[intsAt(row) + NEXT_FREE] as number;
    usage.used += 1;
    return row;
  }

  /** Frees a row. When all rows of a page are free, its memory is released. */
  release(row: number): void {
    const index = row >>> PAGE_BITS;
    const usage = this.usage[index] as PageUsage;
    usage.used -= 1;
    if (usage.free === NO_ROW && index !== this.current) this.addPartial(index);
    if (usage.used === 0 && index !== this.current) {
      this.pages[index] = NO_PAGE;
      this.held -= 1;
      return;
    }
    this.writable(row).ints[intsAt(row) + NEXT_FREE] = usage.free;
    usage.free = row;
  }

  /** A read-only point-in-time copy. */
  copy(): RowPages {
    const copy = new RowPages();
    copy.pages = this.pages.slice();
    this.epoch += 1;
    return copy;
  }

  private copyPage(index: number, page: RowPage): RowPage {
    const writable = newPage(this.epoch);
    writable.cells.set(page.cells);
    this.pages[index] = writable;
    return writable;
  }

  /** Chooses another page to allocate rows in, because the current one is full. A new page is the last resort. */
  private changePage(): void {
    let index = this.firstPartial;
    if (index === NO_ROW) {
      index = this.pages.length;
      this.usage.push({ used: 0, free: NO_ROW, nextPartial: NO_ROW });
    } else {
      this.firstPartial = (this.usage[index] as PageUsage).nextPartial;
      if (this.firstPartial === NO_ROW) this.lastPartial = NO_ROW;
    }
    const usage = this.usage[index] as PageUsage;
    if (usage.used === 0) {
      this.pages[index] = newPage(this.epoch, index << PAGE_BITS);
      this.held += 1;
      usage.free = index << PAGE_BITS;
    }
    this.current = index;
  }

  private addPartial(index: number): void {
    (this.usage[index] as PageUsage).nextPartial = NO_ROW;
    if (this.lastPartial === NO_ROW) this.firstPartial = index;
    else (this.usage[this.lastPartial] as PageUsage).nextPartial = index;
    this.lastPartial = index;
  }
}

/** The three arrays are views of the same memory. */
export interface RowPage {
  readonly epoch: number;
  readonly cells: Float64Array;
  readonly ints: Int32Array;
  readonly bytes: Uint8Array;
}

interface PageUsage {
  /** Number of rows in use. */
  used: number;
  /** The first free row; `NO_ROW` for none. */
  free: number;
  nextPartial: number;
}

/** Where a row begins among the cells of its page. */
export function cellsAt(row: number): number {
  return (row & (PAGE_ROWS - 1)) << 3;
}

/** Where a row begins among the ints of its page. */
export function intsAt(row: number): number {
  return (row & (PAGE_ROWS - 1)) << 4;
}

/** Where a row begins among the bytes of its page. */
export function bytesAt(row: number): number {
  return (row & (PAGE_ROWS - 1)) << 6;
}

/** @param firstRow number of the page's first row; if given, all rows are linked as free */
function newPage(epoch: number, firstRow = NO_ROW): RowPage {
  const cells = new Float64Array(PAGE_ROWS * 8);
  const ints = new Int32Array(cells.buffer);
  if (firstRow !== NO_ROW) {
    for (let row = 0; row < PAGE_ROWS; row += 1) {
      ints[intsAt(row) + NEXT_FREE] = row + 1 < PAGE_ROWS ? firstRow + row + 1 : NO_ROW;
    }
  }
  return { epoch, cells, ints, bytes: new Uint8Array(cells.buffer) };
}

/** Sentinel for a missing row. */
export const NO_ROW = -1;
const PAGE_BITS = 9;
const PAGE_ROWS = 1 << PAGE_BITS;
const PAGE_BYTES = PAGE_ROWS * 64;
const NEXT_FREE = 15;
/** Placeholder for a released page. All cells of its rows are -1. */
const NO_PAGE: RowPage = newPage(-1);
NO_PAGE.cells.fill(-1);
