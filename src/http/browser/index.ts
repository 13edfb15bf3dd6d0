export { type BrowserCallOptions, type BrowserClient, type BrowserClientOptions, createClient } from './client.js';
export { GatewayError } from './gateway-error.js';
export { parseMessage, stringifyMessage } from './json-form.js';
