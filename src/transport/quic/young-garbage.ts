import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Collects the young generation of the heap while a transfer is in progress. Long messages are buffers outside the heap, and most
 * of them are garbage at once. But V8 looks at young buffers only after 32 MB, when they have already started a full collection:
 * 25 times a second at 250 MB/s, each time with pauses of up to 10 ms and a fifth of two processors. A young collection takes less
 * than a millisecond, and then there are no full ones.
 */
export class YoungGarbage {
  private readonly afterBytes: number;
  private readonly heap: Heap;
  private bytes = 0;
  /** The least memory of buffers since the last collection, which frees them in the background. */
  private lowBytes = Number.POSITIVE_INFINITY;

  /**
   * @param afterBytes by how much the memory of buffers may grow between two collections
   * @param heap another one in tests
   */
  constructor(afterBytes: number, heap: Heap = V8_HEAP) {
    this.afterBytes = afterBytes;
    this.heap = heap;
  }

  /** So many bytes of a stream were read or written. */
  count(bytes: number): void {
    this.bytes += bytes;
  }

  /** Call it between the turns of connections, when no handler is running. */
  collectIfDue(): void {
    if (this.bytes < LOOK_BYTES) return;
    this.bytes = 0;
    const bytes = this.heap.externalBytes();
    this.lowBytes = Math.min(this.lowBytes, bytes);
    if (bytes - this.lowBytes < this.afterBytes) return;
    this.lowBytes = bytes;
    this.heap.collectYoung();
  }
}

interface Heap {
  externalBytes(): number;
  collectYoung(): void;
}

const V8_HEAP: Heap = { externalBytes: () => getHeapStatistics().external_memory, collectYoung };
/** The memory is looked at after so many bytes of streams, which takes a few microseconds. */
const LOOK_BYTES = 512 * 1024;

type Collector = (options: { readonly type: 'minor' }) => void;
let collector: Collector | undefined;

function collectYoung(): void {
  collector ??= makeCollector();
  collector({ type: 'minor' });
}

/** V8 gives the function `gc` only to contexts that are made while its flag is set. Those of the application do not get it. */
function makeCollector(): Collector {
  // When glibc has once freed a block of this size, it keeps up to twice as much free memory (M_MMAP_THRESHOLD, mallopt(3)).
  // Otherwise it gives the collected buffers back to the kernel, and the page faults of the next ones take a fifth of the time.
  Buffer.allocUnsafeSlow(16_000_000);
  const { gc } = globalThis as { readonly gc?: unknown };
  if (typeof gc === 'function') return gc as Collector;
  try {
    setFlagsFromString('--expose-gc');
    const found: unknown = runInNewContext('globalThis.gc');
    setFlagsFromString('--no-expose-gc');
    if (typeof found === 'function') return found as Collector;
  } catch {
    // A runtime that does not allow it collects in its own way.
  }
  return () => undefined;
}
