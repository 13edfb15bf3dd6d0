/**
 * The export `flotilla-rpc/client`: the part of the root export that a caller needs. It does not load the director or the worker,
 * so a short-lived process starts faster.
 */
export { FlotillaError, RpcError } from '../base/index.js';
export { ClusterClient, type ClusterClientOptions } from '../client/index.js';
export {
  batched,
  bidiStream,
  type ClusterCallOptions,
  clientStream,
  defineService,
  type ErrorOf,
  type InputOf,
  isDeclaredError,
  type OutputOf,
  reopenable,
  type ServiceClient,
  serverStream,
  unary,
  unchecked,
  withErrors,
  withRequest,
} from '../rpc/index.js';
