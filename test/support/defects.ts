import { RpcError } from '../../src/index.js';

/**
 * Whether an operation has failed in a way that no injected fault explains: with an exception that is not an `RpcError`, such as
 * a `TypeError` or a failed assertion, or because a handler has crashed or a message was invalid.
 */
export function isDefect(error: unknown): boolean {
  return !(error instanceof RpcError) || ['UNKNOWN', 'INTERNAL', 'INVALID_ARGUMENT'].includes(error.code);
}
