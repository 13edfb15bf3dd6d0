/** `flotilla-rpc/http`: calls to workers from browsers and curl. */
export type { Exposed } from './exposure.js';
export type { FetchHandler } from './fetch-handler.js';
export { createGateway, userOf } from './gateway.js';
export { SERVER_OPTIONS, toNodeListener } from './node-listener.js';
export type { GatewayOptions } from './options.js';
