import { LIMITS, RpcError } from '../../base/index.js';

/** A key with its value, as readers get it. */
export interface KeyValue {
  /** A string with one character per byte; see `textOfKey`. */
  readonly key: string;
  /** Empty if only keys were requested. Must not be modified. */
  readonly value: Uint8Array;
  /** The revision at which the key was last created. */
  readonly createRevision: number;
  /** The revision of this value. */
  readonly modRevision: number;
  /** 1 when the key is created, incremented by every change. */
  readonly version: number;
  /** The lease that the key is attached to; 0 for none. */
  readonly lease: number;
}

export const NO_VALUE = new Uint8Array(0);

/**
 * The keys from `from` (inclusive) to `to` (exclusive; `undefined` for no upper bound) in byte order. Both are in the
 * form that `keyOfText` returns.
 */
export interface KeyRange {
  readonly from: string;
  readonly to: string | undefined;
}

/** Keys with this prefix hold the cluster's own records. Users can neither read nor write them. */
export const RESERVED_PREFIX = '\u0000';

/**
 * The reserved keys of durable jobs. Every write to them compares `leader` first. Backups omit `restored`, and a recovery deletes it.
 */
export const JOB_KEYS = {
  from: '\u0000jobs/',
  to: '\u0000jobs0',
  leader: '\u0000jobs/leader',
  restored: '\u0000jobs-restored',
};

/** All keys that users may have. */
export const ALL_KEYS: KeyRange = { from: '\u0001', to: undefined };

export function singleKey(key: string): KeyRange {
  return { from: key, to: `${key}\u0000` };
}

/** The keys that begin with `prefix`; all keys for an empty prefix. */
export function prefixRange(prefix: string): KeyRange {
  let kept = prefix.length;
  while (kept > 0 && prefix.charCodeAt(kept - 1) === 0xff) kept -= 1;
  if (kept === 0) return { from: prefix, to: undefined };
  return { from: prefix, to: prefix.slice(0, kept - 1) + String.fromCharCode(prefix.charCodeAt(kept - 1) + 1) };
}

export function contains(range: KeyRange, key: string): boolean {
  return key >= range.from && (range.to === undefined || key < range.to);
}

/** Whether the range covers exactly one key, like those from {@link singleKey}. */
export function isSingleKey({ from, to }: KeyRange): boolean {
  return to !== undefined && to.length === from.length + 1 && to.endsWith('\u0000') && to.startsWith(from);
}

/** Whether a bound of the range exceeds the maximum key size. Code that retains ranges rejects these. */
export function isLongerThanKeys({ from, to = '' }: KeyRange): boolean {
  return Math.max(from.length, to.length - 1) > LIMITS.kvKeyBytesMax;
}

/** The part of a range that users may see. */
export function withoutReserved(range: KeyRange): KeyRange {
  return range.from < ALL_KEYS.from ? { from: ALL_KEYS.from, to: range.to } : range;
}

/** Checks that users can watch a range. @throws RpcError `KV_RESERVED`, `KV_TOO_LARGE` */
export function checkWatchedRange(range: KeyRange): void {
  if (range.from.startsWith(RESERVED_PREFIX)) {
    throw RpcError.of('KV_RESERVED', 'the watched keys are reserved for the cluster');
  }
  if (isLongerThanKeys(range)) {
    throw RpcError.of('KV_TOO_LARGE', `a watch of keys longer than ${LIMITS.kvKeyBytesMax} bytes`);
  }
}

/** Whether a key can be in both ranges. */
export function overlap(a: KeyRange, b: KeyRange): boolean {
  return (a.to === undefined || b.from < a.to) && (b.to === undefined || a.from < b.to);
}
