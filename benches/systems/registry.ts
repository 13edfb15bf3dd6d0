import { TRANSPORTS } from './flotilla/transport.js';
import type { BenchSystem } from './types.js';

const FLOTILLA: BenchSystem = {
  server: () => import('./flotilla/server.js'),
  client: () => import('./flotilla/client.js'),
};

/** The systems that run in Node.js. Their modules are loaded on demand, so that a process loads only what it needs. */
const SYSTEMS: Readonly<Record<string, BenchSystem>> = {
  ...Object.fromEntries(['flotilla', ...Object.keys(TRANSPORTS)].map((name) => [name, FLOTILLA])),
  'grpc-js': { server: () => import('./grpc-js/server.js'), client: () => import('./grpc-js/client.js') },
  http2: { server: () => import('./http2/server.js'), client: () => import('./http2/client.js') },
  floor: { server: () => import('./floor/server.js'), client: () => import('./floor/client.js') },
  nats: { server: () => import('./nats/server.js'), client: () => import('./nats/client.js') },
};

/** @throws Error when there is no such system */
export function systemOf(name: string): BenchSystem {
  const system = Object.hasOwn(SYSTEMS, name) ? SYSTEMS[name] : undefined;
  if (system === undefined) throw new Error(`unknown system ${name}`);
  return system;
}
