export { FallbackEndpoint } from './endpoint.js';
export { probeTcp } from './tcp-probe.js';
