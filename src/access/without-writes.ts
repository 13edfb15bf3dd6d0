import type { KeyInterval } from '../base/index.js';
import { keyPermission, keysOfPermission } from './key-ranges.js';
import { ADMINISTER, CLIENT_PERMISSIONS } from './rules.js';

/**
 * Cuts some prefixes out of the write permissions that reach beyond them. A permission for one of these prefixes itself,
 * or for keys in it, is deliberate and stays. `*` is first replaced by the built-in permissions.
 *
 * @returns `undefined` when there is nothing to cut
 */
export function withoutWrites(rights: readonly string[], prefixes: readonly string[]): string[] | undefined {
  const gaps = prefixes.flatMap((prefix) => keysOfPermission(`write:${prefix}*`) ?? []);
  let isCut = false;
  const builtIn = rights.flatMap((right) => (right === '*' ? [...CLIENT_PERMISSIONS, ADMINISTER] : [right]));
  const remaining = builtIn.flatMap((right) => {
    const keys = keysOfPermission(/^write\*$/.test(right) ? 'write:*' : right);
    if (keys?.kind !== 'write' || gaps.some((gap) => cut(keys, gap).length === 0)) return [right];
    const parts = gaps.reduce<KeyInterval[]>((left, gap) => left.flatMap((part) => cut(part, gap)), [keys]);
    if (parts[0] === keys) return [right];
    isCut = true;
    return parts.map((part) => keyPermission('write', part));
  });
  return isCut ? remaining : undefined;
}

/** The parts of `keys` outside of `gap`; `keys` itself if they do not overlap. */
function cut(keys: KeyInterval, gap: KeyInterval): KeyInterval[] {
  const isBefore = (key: string, end: string | undefined): boolean => end === undefined || key < end;
  if (!isBefore(gap.from, keys.to) || !isBefore(keys.from, gap.to)) return [keys];
  return [
    ...(keys.from < gap.from ? [{ from: keys.from, to: gap.from }] : []),
    ...(gap.to !== undefined && isBefore(gap.to, keys.to) ? [{ from: gap.to, to: keys.to }] : []),
  ];
}
