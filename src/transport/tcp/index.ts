export { createTcpEndpoint } from './endpoint.js';
