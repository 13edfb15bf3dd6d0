import type { RpcError } from '../../src/base/index.js';

/** The error that has ended an upload, also if the call has consumed its input and reports that instead. */
export function originalError(thrown: Error): RpcError {
  const error = thrown as RpcError;
  return error.reason === 'INPUT_CONSUMED' ? (error.cause as RpcError) : error;
}
