import type { RpcError } from './errors/errors.js';

/** Receives the result of an operation. Exactly one of the two methods is called, once. */
export interface Settle<T = unknown> {
  resolve(value: T): void;
  reject(error: RpcError): void;
}
