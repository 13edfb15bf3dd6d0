import { RpcError } from '../../base/index.js';
import type { MethodRef } from '../caller.js';
import { FLAG } from '../wire/frame.js';

/**
 * Rejects a call whose head disagrees with the method about a request. The handler would otherwise miss the first message, or
 * receive the request as one.
 *
 * @param flags those of the OPEN frame
 * @throws RpcError `INPUT_INVALID`
 */
export function checkRequestFlags({ name, definition }: MethodRef, flags: number): void {
  const needsRequest = definition.streamRequest !== undefined;
  if ((flags & (needsRequest ? FLAG.NO_REQUEST : FLAG.HAS_REQUEST)) === 0) return;
  const problem = needsRequest
    ? 'needs a request before its messages, but the caller has sent none'
    : 'takes no request, but the caller has sent one';
  throw RpcError.of('INPUT_INVALID', `${name} ${problem}: see withRequest`);
}
