export { FallbackEndpoint } from './endpoint.js';
