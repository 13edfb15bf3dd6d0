export { FallbackEndpoint, type FallbackEndpointParts } from './endpoint.js';
