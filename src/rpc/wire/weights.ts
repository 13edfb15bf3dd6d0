/**
 * A message may weigh at most `LIMITS.messageElementsMax`, in every format. Each key and value weighs 1. Those that a
 * decoder builds slowly weigh more, so that no message blocks the event loop for long. This file has that extra weight.
 *
 * Measured on one core: a message of nothing but 1-character strings decodes in 0.03 us per value, of empty maps in 0.3,
 * of dates in 0.4, of empty binaries in 0.6 to 1.5; a key of a map with 249,000 distinct keys takes 0.9.
 */
import { LIMITS } from '../../base/index.js';

export const WEIGHT = {
  MARK: 1,
  OBJECT: 2,
  /** A timestamp or `undefined`. */
  EXTENSION: 3,
  BINARY: 9,
  /** A numeric key that is checked for collisions. */
  CHECKED_KEY: 2,
} as const;

const LARGE_OBJECT_KEYS = 1_024;
const LARGE_OBJECT_KEY_WEIGHT = 8;

export function objectWeight(keys: number): number {
  return keys > LARGE_OBJECT_KEYS ? LARGE_OBJECT_KEY_WEIGHT * keys : WEIGHT.OBJECT;
}

/** @param items the number of keys and values in a `Set` or `Map` */
export function collectionWeight(items: number): number {
  return WEIGHT.OBJECT + items;
}

/** A numeric key takes up to 5 ns per other entry if hashes collide. A check for collisions caps this at `CHECKED_KEY`. */
export function numberKeyWeight(entries: number): number {
  return Math.floor(entries / 32);
}

/** How many keys of one object fill a message. */
export const OBJECT_KEYS_MAX = LIMITS.messageElementsMax / (2 + LARGE_OBJECT_KEY_WEIGHT);

/** In MessagePack without marks. An empty binary has two bytes, and so has the shortest pair of a large map. */
export const WEIGHT_PER_BYTE_MAX = Math.max(1 + WEIGHT.BINARY, 2 + LARGE_OBJECT_KEY_WEIGHT) / 2;

/** What the message that was decoded last takes on the heap, roughly. Read it before any other code can decode one. */
export const lastDecoded = { heapBytes: 0 };

/** A string takes up to 2 bytes per byte, and an empty object 64 bytes for its weight of 3. Binary data is outside the heap. */
export function heapBytesOf(textBytes: number, weight: number): number {
  return 2 * textBytes + 24 * weight;
}
