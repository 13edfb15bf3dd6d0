/**
 * Lends memory that begins at a page, which `O_DIRECT` needs. JavaScript gets such memory only from WebAssembly. It is
 * allocated with the first call, and a part of it takes room only after it was used.
 */
export class AlignedMemory {
  private readonly short: Buffer[] = [];
  private readonly long: Buffer[] = [];
  private isAllocated = false;

  /** Returns at least so many bytes; `undefined` when they are too many, or all memory is in use. */
  take(bytes: number): Buffer | undefined {
    if (!this.isAllocated) this.allocate();
    if (bytes > LONG_BYTES) return undefined;
    return (bytes <= SHORT_BYTES ? this.short.pop() : undefined) ?? this.long.pop();
  }

  giveBack(memory: Buffer): void {
    (memory.length === SHORT_BYTES ? this.short : this.long).push(memory);
  }

  private allocate(): void {
    this.isAllocated = true;
    const longAt = SHORT_COUNT * SHORT_BYTES;
    const all = allocatePages(longAt + LONG_COUNT * LONG_BYTES);
    if (all === undefined) return;
    for (let i = 0; i < SHORT_COUNT; i += 1) this.short.push(Buffer.from(all, i * SHORT_BYTES, SHORT_BYTES));
    for (let i = 0; i < LONG_COUNT; i += 1) this.long.push(Buffer.from(all, longAt + i * LONG_BYTES, LONG_BYTES));
  }
}

/** Returns `undefined` in a process without WebAssembly (`--jitless`), or with a limit on its addresses (`ulimit -v`). */
function allocatePages(bytes: number): ArrayBuffer | undefined {
  try {
    return new WebAssembly.Memory({ initial: Math.ceil(bytes / WASM_PAGE_BYTES) }).buffer;
  } catch {
    return undefined;
  }
}

declare const WebAssembly: { readonly Memory: new (pages: { initial: number }) => { readonly buffer: ArrayBuffer } };

/** No common disk has larger blocks. */
export const PAGE_BYTES = 4096;
const WASM_PAGE_BYTES = 64 * 1024;
const SHORT_BYTES = 16 * 1024;
const SHORT_COUNT = 256;
const LONG_BYTES = 1024 * 1024;
const LONG_COUNT = 8;
