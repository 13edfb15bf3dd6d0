/** `flotilla-rpc/browser`: defining services, and calling them through a gateway. Nothing here imports Node.js. */
export { defineActor } from '../actors/definition/index.js';
export {
  type BrowserCallOptions,
  type BrowserClient,
  type BrowserClientOptions,
  createClient,
  GatewayError,
  parseMessage,
  stringifyMessage,
} from '../http/browser/index.js';
export { type ErrorOf, isDeclaredError, withErrors } from '../rpc/declared-errors.js';
export { batched, bidiStream, clientStream, defineService, serverStream, unary } from '../rpc/service.js';
export { unchecked, withRequest } from '../rpc/with-request.js';
