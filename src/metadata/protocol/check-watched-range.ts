import { LIMITS, RpcError } from '../../base/index.js';
import { isLongerThanKeys, type KeyRange, RESERVED_PREFIX } from './key-value.js';

/** Checks that users can watch a range. @throws RpcError `KV_RESERVED`, `KV_TOO_LARGE` */
export function checkWatchedRange(range: KeyRange): void {
  if (range.from.startsWith(RESERVED_PREFIX)) {
    throw RpcError.of('KV_RESERVED', 'the keys to be watched belong to the cluster');
  }
  if (isLongerThanKeys(range)) {
    throw RpcError.of('KV_TOO_LARGE', `a watch of keys longer than ${LIMITS.kvKeyBytesMax} bytes`);
  }
}
