import { LIMITS, Tally } from '../../base/index.js';

/**
 * The memory of a client's buffered uploads. A fairness key may use half of what the other keys leave, so that one tenant cannot
 * lock out another. Small uploads may use 75 %, so that they also pass the large ones of their own key.
 */
export class UploadMemory {
  usedBytes = 0;
  private readonly byKey = new Tally();

  /**
   * Counts `bytes` more for an upload that holds `heldBytes`, or returns false. Uploads must not wait for memory: incomplete ones
   * could hold all of it, and wait for each other.
   */
  take(key: string, bytes: number, heldBytes: number): boolean {
    const ownBytes = this.byKey.of(key);
    const leftBytes = LIMITS.allBufferedUploadBytesMax - (this.usedBytes - ownBytes);
    const share = heldBytes + bytes <= LIMITS.transferBytes ? 0.75 : 0.5;
    if (ownBytes + bytes > share * leftBytes) return false;
    this.byKey.add(key, bytes);
    this.usedBytes += bytes;
    return true;
  }

  give(key: string, bytes: number): void {
    this.byKey.add(key, -bytes);
    this.usedBytes -= bytes;
  }
}
