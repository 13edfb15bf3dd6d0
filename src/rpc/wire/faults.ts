/** Why an encoded message is rejected, in every format. */
import { LIMITS, RpcError } from '../../base/index.js';
import { formatCount } from './sendable.js';
import { CAPACITY } from './weights.js';

export type MessageFault =
  | 'truncated'
  | 'trailing'
  | 'tooDeep'
  | 'tooMany'
  | 'extension'
  | 'reserved'
  | 'key'
  | 'numbers';

export const CAPACITY_TEXT =
  `a message holds fewer than ${formatCount(CAPACITY.objectKeys)} keys of large objects, ${formatCount(CAPACITY.mapEntries)} entries of a Map, ` +
  `${formatCount(CAPACITY.byteArrays)} byte arrays, ${formatCount(CAPACITY.dates)} dates, or ${formatCount(LIMITS.messageElementsMax)} strings and numbers ` +
  '(the keys of small objects included)';

export const FAULT_TEXT: Readonly<Record<MessageFault, string>> = {
  truncated: 'it is truncated',
  trailing: 'it has trailing bytes',
  tooDeep: `it is nested deeper than ${LIMITS.messageDepthMax}`,
  tooMany: `it has too many values: ${CAPACITY_TEXT}`,
  extension: 'it has an unsupported extension type, or a type marker before an invalid value',
  numbers: `a Set or the keys of a Map have more than ${LIMITS.messageNumberKeysMax} numbers`,
  reserved: 'it has the reserved byte 0xc1',
  key: 'a map key is neither a string nor an integer',
};

export function undecodable(why: string): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', `the message cannot be decoded: ${why}`);
}
