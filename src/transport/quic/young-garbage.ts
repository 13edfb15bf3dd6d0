import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Clock } from '../../base/index.js';

/**
 * Collects the young generation of the heap while a transfer is in progress. Long messages are buffers outside the heap, and most
 * of them are garbage at once. But V8 looks at young buffers only after 32 MB, when they have already started a full collection:
 * 25 times a second at 250 MB/s, each time with pauses of up to 10 ms and a fifth of two processors. A young collection takes less
 * than a millisecond, and then there are no full ones.
 */
export class YoungGarbage {
  private readonly clock: Clock;
  private readonly afterBytes: number;
  private readonly collect: () => void;
  private bytes = 0;
  private sinceMs: number;

  /**
   * @param afterBytes the bytes of streams between two collections; 0 for none
   * @param collect another function in tests
   */
  constructor(clock: Clock, afterBytes: number, collect: () => void = collectYoung) {
    this.clock = clock;
    this.sinceMs = clock.nowMs();
    this.afterBytes = afterBytes;
    this.collect = collect;
  }

  /** So many bytes of a stream were read or written. */
  count(bytes: number): void {
    this.bytes += bytes;
  }

  /** Call it between the turns of connections, when no handler is running. */
  collectIfDue(): void {
    if (this.bytes < this.afterBytes || this.afterBytes === 0) return;
    const nowMs = this.clock.nowMs();
    const isTransfer = nowMs - this.sinceMs < TRANSFER_MS_MAX;
    this.bytes = 0;
    this.sinceMs = nowMs;
    if (isTransfer) this.collect();
  }
}

/** If the bytes take longer, V8 does well enough by itself. */
const TRANSFER_MS_MAX = 1_000;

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
