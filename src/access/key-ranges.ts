import {
  isWithin,
  type KeyAccess,
  type KeyInterval,
  OWN_PREFIX,
  parseRangePermission,
  QUEUE_PREFIXES,
  rangePermission,
} from '../base/index.js';

/**
 * Whether the permissions together cover all keys that `wanted` names. It handles the cases that a string comparison cannot:
 * requested ranges, and keys or prefixes within granted ranges.
 */
export function coverKeys(granted: readonly string[], wanted: string): boolean {
  const { intervals, hasRanges } = grantedKeys(granted);
  // A wanted key with U+FFFD stands for bytes that are not UTF-8. The metadata store checks again with the exact range.
  const keys = parseRangePermission(wanted) ?? (hasRanges && !wanted.includes('\uFFFD') ? keysOf(wanted) : undefined);
  if (keys === undefined) return false;
  return intervals[keys.kind].some(
    ({ from, to }) => from <= keys.from && (to === undefined || (keys.to !== undefined && keys.to <= to)),
  );
}

/** The permission for a range of keys: `read:KEY` or `read:PREFIX*` where that is exact, and otherwise `read-range:FROM..TO`. */
export function keyPermission(kind: KeyAccess, { from, to }: KeyInterval): string {
  // The keys before this one are reserved for the cluster, and no permission covers them.
  if (from <= '\u0001' && to === undefined) return `${kind}:*`;
  if (/^[!-)+-~]+$/.test(from)) {
    if (to === `${from}\0`) return `${kind}:${from}`;
    if (to === prefixEnd(from)) return `${kind}:${from}*`;
  }
  return rangePermission(kind, { from, to });
}

/** Whether a permission is for Flotilla's own keys only, other than those of locks and elections, which all clients use. */
export function isForGuardedKeys(permission: string): boolean {
  const keys = keysOfPermission(permission);
  return keys !== undefined && isWithin(OWN_PREFIX, keys) && !QUEUE_PREFIXES.some((prefix) => isWithin(prefix, keys));
}

/** The permissions that name Flotilla's own keys, by covering no others. */
export function namingOwnKeys(granted: readonly string[]): readonly string[] {
  return namingByPermissions.getOrInsertComputed(granted, () =>
    granted.filter((permission) => {
      const keys = keysOfPermission(permission);
      return keys !== undefined && isWithin(OWN_PREFIX, keys);
    }),
  );
}

/** The keys that a permission names; `undefined` if it is not one for keys. */
function keysOfPermission(permission: string): (KeyInterval & { readonly kind: KeyAccess }) | undefined {
  return parseRangePermission(permission) ?? keysOf(permission);
}

interface GrantedKeys {
  /** In key order; no two overlap or touch. */
  readonly intervals: Readonly<Record<KeyAccess, readonly KeyInterval[]>>;
  readonly hasRanges: boolean;
}

function grantedKeys(granted: readonly string[]): GrantedKeys {
  return byPermissions.getOrInsertComputed(granted, () => {
    const all = granted.flatMap((permission) => keysOfPermission(permission) ?? []);
    const of = (kind: KeyAccess): KeyInterval[] =>
      granted.some((permission) => permission.endsWith('*') && `${kind}:`.startsWith(permission.slice(0, -1)))
        ? [{ from: '', to: undefined }]
        : mergeIntervals(all.filter((keys) => keys.kind === kind));
    const hasRanges = granted.some((permission) => parseRangePermission(permission) !== undefined);
    return { intervals: { read: of('read'), write: of('write'), watch: of('watch') }, hasRanges };
  });
}

function mergeIntervals(intervals: KeyInterval[]): KeyInterval[] {
  const result: KeyInterval[] = [];
  for (const next of intervals.sort((a, b) => (a.from < b.from ? -1 : 1))) {
    const last = result.at(-1);
    if (last === undefined || (last.to !== undefined && last.to < next.from)) result.push(next);
    else if (last.to !== undefined && (next.to === undefined || next.to > last.to)) {
      result[result.length - 1] = { from: last.from, to: next.to };
    }
  }
  return result;
}

/** The keys of `read:KEY` or `read:PREFIX*`, and of the same for `write` and `watch`. */
function keysOf(permission: string): (KeyInterval & { readonly kind: KeyAccess }) | undefined {
  const [, kind, target = ''] = /^(read|write|watch):(.*)$/s.exec(permission) ?? [];
  if (kind === undefined) return undefined;
  const isPrefix = target.endsWith('*');
  const from = Buffer.from(isPrefix ? target.slice(0, -1) : target).toString('latin1');
  return { kind: kind as KeyAccess, from, to: isPrefix ? prefixEnd(from) : `${from}\0` };
}

/** @param prefix in UTF-8, whose bytes are below 0xff */
function prefixEnd(prefix: string): string | undefined {
  if (prefix === '') return undefined;
  return prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
}

const byPermissions = new WeakMap<readonly string[], GrantedKeys>();
const namingByPermissions = new WeakMap<readonly string[], readonly string[]>();
