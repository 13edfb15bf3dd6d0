export { createTcpEndpoint, type TcpEndpoint, type TcpEndpointOptions } from './endpoint.js';
