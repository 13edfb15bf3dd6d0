import { RpcError } from '../../base/index.js';
import { keyOfText } from '../protocol/key-text.js';
import { type KeyRange, prefixRange, singleKey } from '../protocol/key-value.js';

/**
 * Selects a single key, all keys with a prefix (`''` for all keys), or the keys from `from` (inclusive) to `to`
 * (exclusive; omit it for no upper bound) in UTF-8 byte order.
 */
export type KeySelector =
  | string
  | { readonly prefix: string }
  | { readonly from: string; readonly to?: string | undefined };

/** @throws RpcError `KV_INVALID` */
export function keyRangeOf(keys: KeySelector): KeyRange {
  if (typeof keys === 'string') return singleKey(keyOf(keys));
  if (typeof keys !== 'object' || keys === null) throw invalid();
  if ('prefix' in keys) {
    if (typeof keys.prefix !== 'string') throw invalid();
    return prefixRange(keyOfText(keys.prefix));
  }
  const { from, to } = keys;
  if (typeof from !== 'string' || (to !== undefined && typeof to !== 'string')) throw invalid();
  return { from: keyOfText(from), to: to === undefined ? undefined : keyOfText(to) };
}

/** Converts text to the key form that commands use. @throws RpcError `KV_INVALID` */
export function keyOf(text: string): string {
  return keyOfText(checkedKey(text));
}

/** @throws RpcError `KV_INVALID` */
export function checkedKey(key: string): string {
  if (typeof key === 'string' && key !== '') return key;
  throw RpcError.of('KV_INVALID', `a key must be a non-empty string, not ${JSON.stringify(key)}`);
}

function invalid(): RpcError {
  return RpcError.of('KV_INVALID', 'keys must be selected by a string, { prefix } or { from, to }');
}
