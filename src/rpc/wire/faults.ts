/** Why an encoded message is rejected, in every format. */
import { LIMITS, RpcError } from '../../base/index.js';
import { formatCount } from './sendable.js';

export type MessageFault = 'truncated' | 'trailing' | 'tooDeep' | 'tooMany' | 'extension' | 'reserved' | 'key';

export const FAULT_TEXT: Readonly<Record<MessageFault, string>> = {
  truncated: 'it is truncated',
  trailing: 'it has trailing bytes',
  tooDeep: `it is nested deeper than ${LIMITS.messageDepthMax}`,
  tooMany: `it has too many values: they count as more than ${formatCount(LIMITS.messageElementsMax)}`,
  extension: 'it has an unsupported extension type, or a type marker before an invalid value',
  reserved: 'it has the reserved byte 0xc1',
  key: 'a map key is neither a string nor an integer',
};

export function undecodable(why: string): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', `the message cannot be decoded: ${why}`);
}
