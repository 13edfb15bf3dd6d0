/** `flotilla-rpc/http`: calls to workers from browsers and curl. */
export type { Exposed } from './exposure.js';
export { createGateway, type FetchHandler, userOf } from './gateway.js';
export { SERVER_OPTIONS, toNodeListener } from './node-listener.js';
export type { GatewayOptions } from './options.js';
