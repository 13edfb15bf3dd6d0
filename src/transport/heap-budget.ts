import { Tally } from '../base/index.js';

/**
 * Keeps decoded messages from exhausting the JavaScript heap. They may always take its reserve. Beyond that, V8's figures decide,
 * because estimates miss the copies of schemas and handlers. A certificate must then leave the reserve free, and as much as it may
 * hold itself, up to a second reserve for the others.
 */
export class HeapBudget {
  readonly bytesMax: number;
  private readonly heap: Heap;
  private readonly reserveBytes: number;
  /** The estimates of the messages that calls certainly hold, by certificate. */
  private readonly held = new Tally();
  private heldBytes = 0;
  /** The estimates of all messages that running handlers have received from streams, and may have kept. */
  private readonly received = new Tally();
  private receivedBytes = 0;
  /** How much of that they can have kept: what the survivors of garbage collections have grown by meanwhile. */
  private keptBytes = 0;
  private survivedBytes = 0;
  /** The survivors that ended handlers have kept, and that V8 has not collected yet. */
  private garbageBytes = 0;
  private unmeasuredBytes = Number.POSITIVE_INFINITY;

  constructor(heap: Heap = UNLIMITED) {
    this.bytesMax = heap.bytesMax;
    this.heap = heap;
    this.reserveBytes = heap.bytesMax * RESERVE_SHARE;
  }

  /** Counts messages that a call holds, or frees them if `bytes` is negative. Returns false if the heap cannot keep them. */
  hold(fingerprint: string, bytes: number): boolean {
    const exceedsReserve = bytes > 0 && this.heldBytes + bytes > this.reserveBytes;
    if (exceedsReserve && this.heap.usedBytes() > this.limitFor(this.held.of(fingerprint), HELD_RESERVES)) return false;
    this.heldBytes += bytes;
    this.held.add(fingerprint, bytes);
    return true;
  }

  /** Counts messages that a handler may keep or drop. Returns false if handlers have kept so much that the heap is full. */
  receive(fingerprint: string, bytes: number): boolean {
    this.unmeasuredBytes += bytes;
    if (this.unmeasuredBytes >= MEASURED_BYTES) this.measure();
    const exceedsReserve = this.keptBytes > this.reserveBytes;
    if (exceedsReserve && this.estimateLiveBytes() > this.limitFor(this.received.of(fingerprint))) return false;
    this.receivedBytes += bytes;
    this.received.add(fingerprint, bytes);
    return true;
  }

  /** Call it with all that {@link receive} has counted for a handler, when that has ended. */
  forget(fingerprint: string, bytes: number): void {
    this.receivedBytes -= bytes;
    this.received.add(fingerprint, -bytes);
    const droppedBytes = Math.max(0, this.keptBytes - this.receivedBytes);
    this.keptBytes -= droppedBytes;
    this.garbageBytes += droppedBytes;
  }

  private measure(): void {
    const survivedBytes = this.heap.survivedBytes();
    const keptBytes = this.keptBytes + survivedBytes - this.survivedBytes;
    this.keptBytes = Math.max(0, Math.min(keptBytes, this.receivedBytes));
    if (survivedBytes < this.survivedBytes) this.garbageBytes = 0;
    this.survivedBytes = survivedBytes;
    this.unmeasuredBytes = 0;
  }

  private estimateLiveBytes(): number {
    // Without this discount, all streams would fail before V8 has noticed that the first failures have made room.
    const survivedBytes = this.survivedBytes - Math.min(this.garbageBytes, this.reserveBytes);
    // The growth since the last full collection may be garbage, such as the replaced entries of a cache. But V8 collects before
    // garbage fills half of the free heap.
    return Math.min(survivedBytes, Math.max(this.heap.collectedBytes(), 2 * survivedBytes - this.bytesMax));
  }

  private limitFor(ownBytes: number, reservesMax = 1): number {
    return this.bytesMax - this.reserveBytes - Math.min(ownBytes, reservesMax * this.reserveBytes);
  }
}

/** The JavaScript heap. */
export interface Heap {
  readonly bytesMax: number;
  /** Includes all garbage. */
  usedBytes(): number;
  /** What has survived a collection. It includes the objects that have died since the last full collection. */
  survivedBytes(): number;
  /** What the last full collection has left. */
  collectedBytes(): number;
}

const UNLIMITED: Heap = {
  bytesMax: Number.POSITIVE_INFINITY,
  usedBytes: () => 0,
  survivedBytes: () => 0,
  collectedBytes: () => 0,
};
const RESERVE_SHARE = 1 / 8;
/** New messages are rejected before running streams fail, or the streams that have just filled the heap could not continue. */
const HELD_RESERVES = 1.5;
/** V8's figures are read once for this much of received messages, which makes their cost negligible. */
const MEASURED_BYTES = 2 ** 20;
