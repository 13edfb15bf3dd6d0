import { RpcError } from '../../base/index.js';
import { keyOfText } from '../protocol/key-text.js';
import { type KeyRange, prefixRange, singleKey } from '../protocol/key-value.js';

/**
 * Selects a single key, all keys with a prefix (`''` for all keys), or the keys from `from` (inclusive) to `to`
 * (exclusive; omit it for no upper bound) in UTF-8 byte order.
 */
export type KeySelector =
  string | { readonly prefix: string } | { readonly from: string; readonly to?: string | undefined };

/** @throws RpcError `KV_INVALID` */
export function keyRangeOf(keys: KeySelector): KeyRange {
  if (typeof keys === 'string') return singleKey(keyOf(keys));
  const { prefix, from, to } = (keys ?? {}) as Record<string, unknown>;
  if (isText(prefix) && from === undefined && to === undefined) return prefixRange(keyOfText(prefix));
  if (prefix !== undefined || !isText(from) || !(to === undefined || isText(to))) {
    throw RpcError.of('KV_INVALID', 'keys must be selected by one of a string, { prefix } and { from, to }');
  }
  return { from: keyOfText(from), to: to === undefined ? undefined : keyOfText(to) };
}

/** Converts text to the key form that commands use. @throws RpcError `KV_INVALID` */
export function keyOf(text: string): string {
  return keyOfText(checkedKey(text));
}

/** @throws RpcError `KV_INVALID` */
export function checkedKey(key: string): string {
  if (isText(key) && key !== '') return key;
  throw RpcError.of('KV_INVALID', `a key must be a non-empty, well-formed string, not ${JSON.stringify(key)}`);
}

/** Strings with lone surrogates would share their UTF-8 form, and so their entry. */
function isText(value: unknown): value is string {
  return typeof value === 'string' && value.isWellFormed();
}
