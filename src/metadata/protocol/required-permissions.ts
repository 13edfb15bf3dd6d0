import { type KeyAccess, LIMITS, rangePermission } from '../../base/index.js';
import type { Comparison, KvCommand, TxnStep } from './command.js';
import { textOfKey } from './key-text.js';
import { isLongerThanKeys, isSingleKey, type KeyRange, prefixRange, singleKey } from './key-value.js';

/**
 * The permissions that a user needs for a command: `read:KEY` and `write:KEY`, with a trailing `*` for a prefix. Lease
 * commands need write permission for at least one key, because leases consume memory.
 */
export function requiredPermissions(command: KvCommand): readonly string[] {
  switch (command.type) {
    case 'put':
    case 'delete':
    case 'range':
      return permissionsOfOp(command);
    case 'txn':
      return [
        ...command.compare.map(permissionOfComparison),
        ...[...command.thenOps, ...command.elseOps].flatMap(permissionsOfOp),
      ];
    case 'compact':
      return ['write:*']; // The history of all keys is lost.
    default:
      return ['write'];
  }
}

/** Like {@link requiredPermissions}, with the exact ranges. Permissions for ranges, or several adjacent ones, may cover only these. */
export function exactPermissions(command: KvCommand): readonly string[] {
  switch (command.type) {
    case 'range':
      return [exactPermission('read', command.range)];
    case 'put':
    case 'delete': {
      const range = command.type === 'put' ? singleKey(command.key) : command.range;
      return [exactPermission('write', range), ...(command.returnPrevious ? [exactPermission('read', range)] : [])];
    }
    case 'txn':
      return [
        ...command.compare.map(({ key, range }) => exactPermission('read', range ?? singleKey(key))),
        ...[...command.thenOps, ...command.elseOps].flatMap(exactPermissions),
      ];
    default:
      return requiredPermissions(command);
  }
}

/** Checks that the user has a permission for all keys of a range. @throws any error from `user.demand` */
export function demandRange(
  user: { may(permission: string): boolean; demand(permission: string): void },
  kind: KeyAccess,
  range: KeyRange,
): void {
  const permission = prefixPermission(kind, range);
  if (!user.may(permission) && !user.may(exactPermission(kind, range))) user.demand(permission);
}

export function exactPermission(kind: KeyAccess, range: KeyRange): string {
  return rangePermission(kind, isLongerThanKeys(range) ? truncateRange(range) : range);
}

/** The permission that covers all keys of a range, such as `watch:shop/*`. */
export function prefixPermission(kind: 'read' | 'write' | 'watch', range: KeyRange): string {
  if (isLongerThanKeys(range)) return prefixPermission(kind, truncateRange(range));
  return isSingleKey(range) ? `${kind}:${textOfKey(range.from)}` : `${kind}:${textOfPrefix(commonPrefix(range))}*`;
}

/**
 * Truncates to the maximum key size. Oversized requests are rejected only later, and processing megabytes here would be
 * slow.
 */
function truncateRange({ from, to }: KeyRange): KeyRange {
  return { from: from.slice(0, LIMITS.kvKeyBytesMax), to: to?.slice(0, LIMITS.kvKeyBytesMax + 1) };
}

function permissionOfKey(kind: 'read' | 'write', key: string): string {
  return `${kind}:${textOfKey(key.slice(0, LIMITS.kvKeyBytesMax))}`;
}

function permissionOfComparison({ key, range }: Comparison): string {
  return range === undefined ? permissionOfKey('read', key) : prefixPermission('read', range);
}

function permissionsOfOp(op: TxnStep): readonly string[] {
  if (op.type === 'txn') return requiredPermissions(op);
  if (op.type === 'range') return [prefixPermission('read', op.range)];
  const permission = op.type === 'put' ? permissionOfKey('write', op.key) : prefixPermission('write', op.range);
  return op.returnPrevious ? [permission, permission.replace('write', 'read')] : [permission];
}

/** The text prefix of all keys with this byte prefix, without a trailing incomplete UTF-8 sequence. */
function textOfPrefix(prefix: string): string {
  const text = textOfKey(prefix);
  let end = text.length;
  while (text[end - 1] === '\uFFFD') end -= 1;
  return text.slice(0, end);
}

/** The longest prefix that all keys of the range have. */
function commonPrefix({ from, to }: KeyRange): string {
  if (to === undefined) return '';
  // If all keys have a prefix, they have every shorter one too. So the length can be found by bisection.
  const isCommon = (length: number): boolean => to <= (prefixRange(from.slice(0, length)).to ?? to);
  if (isCommon(from.length)) return from;
  let [common, tooLong] = [0, from.length];
  while (tooLong - common > 1) {
    const middle = (common + tooLong) >>> 1;
    if (isCommon(middle)) common = middle;
    else tooLong = middle;
  }
  return from.slice(0, common);
}
