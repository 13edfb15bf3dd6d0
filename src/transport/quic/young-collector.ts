import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/**
 * Forces young-generation garbage collections during a transfer. Large messages are off-heap buffers, and most become
 * garbage immediately. But V8 collects young buffers only after 32 MB, when they have already triggered a full
 * collection: 25 times a second at 250 MB/s, with pauses of up to 10 ms, using 20 % of two cores. A young collection
 * takes under 1 ms and avoids the full ones.
 */
export class YoungCollector {
  private readonly afterBytes: number;
  private readonly heap: Heap;
  private bytes = 0;
  /** The minimum buffer memory seen since the last collection, which frees buffers in the background. */
  private lowBytes = Number.POSITIVE_INFINITY;

  /**
   * @param afterBytes how much buffer memory may grow between two collections
   * @param heap replaced in tests
   */
  constructor(afterBytes: number, heap: Heap = V8_HEAP) {
    this.afterBytes = afterBytes;
    this.heap = heap;
  }

  /** Records stream bytes that were read or written. */
  count(bytes: number): void {
    this.bytes += bytes;
  }

  /** Call it between the polls of connections, when no handler is running. */
  collectIfDue(): void {
    if (this.bytes < SAMPLE_BYTES) return;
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
/** Memory usage is sampled after this many stream bytes. A sample takes a few microseconds. */
const SAMPLE_BYTES = 512 * 1024;

type Collector = (options: { readonly type: 'minor' }) => void;
let collector: Collector | undefined;

function collectYoung(): void {
  collector ??= makeCollector();
  collector({ type: 'minor' });
}

/** V8 exposes `gc` only to contexts created while its flag is set, so the application's contexts do not get it. */
function makeCollector(): Collector {
  // Once glibc has freed a block of this size, it retains up to twice as much free memory (M_MMAP_THRESHOLD,
  // mallopt(3)). Otherwise it returns collected buffers to the kernel, and page faults on new ones take 20 % of the
  // time.
  Buffer.allocUnsafeSlow(16_000_000);
  const { gc } = globalThis as { readonly gc?: unknown };
  if (typeof gc === 'function') return gc as Collector;
  try {
    setFlagsFromString('--expose-gc');
    const found: unknown = runInNewContext('globalThis.gc');
    setFlagsFromString('--no-expose-gc');
    if (typeof found === 'function') return found as Collector;
  } catch {
    // If the runtime forbids this, leave collection to it.
  }
  return () => undefined;
}
