import type { NodeRuntime } from '../../../src/node/index.js';
import type { Isolation } from '../flotilla/endpoint.js';
import { TRANSPORTS, useTransport, useTransportOf } from '../flotilla/transport.js';
import type { Carrier } from '../pipes/carrier.js';
import { PipeEndpoint } from '../pipes/pipe-endpoint.js';
import type { TlsMaterial } from '../types.js';

/** How the nodes of a system are connected in the cases with directors. */
export interface Wiring {
  readonly isolation: Isolation;
  /** Loads the protocol that replaces Flotilla's transport, if the system has one. */
  readonly carrier?: (tls: TlsMaterial, runtime: NodeRuntime) => Promise<Carrier>;
}

export const WIRINGS: Readonly<Record<string, Wiring>> = {
  ...Object.fromEntries(['flotilla', ...Object.keys(TRANSPORTS)].map((name) => [name, { isolation: 'sockets' }])),
  streams: { isolation: 'streams' },
  'single-stream': {
    isolation: 'streams',
    carrier: async (_tls, { endpoint }) => (await import('../pipes/quic-carrier.js')).quicCarrier(endpoint),
  },
  'single-tcp': {
    isolation: 'streams',
    carrier: async (tls) => (await import('../pipes/tcp-carrier.js')).tcpCarrier(tls),
  },
  'grpc-js': {
    isolation: 'streams',
    carrier: async (tls) => (await import('../pipes/grpc-carrier.js')).grpcCarrier(tls),
  },
};

/** Returns the wiring of a system, and sets the transport of this process for it. @throws Error when there is no such system */
export function useWiring(system: string): Wiring {
  const wiring = WIRINGS[system];
  if (wiring === undefined) throw new Error(`unknown system ${system}`);
  // A carrier needs the TCP port that the fallback would take.
  if (wiring.carrier === undefined) useTransportOf(system);
  else useTransport({ protocol: 'quic' });
  return wiring;
}

/**
 * Returns the runtime of a node with the endpoints that the wiring asks for.
 *
 * @param mainPort the TCP port of a director; by default it has the number of its UDP port
 */
export async function rewire(
  runtime: NodeRuntime,
  wiring: Wiring,
  tls: TlsMaterial,
  mainPort = runtime.endpoint.address.port,
): Promise<NodeRuntime> {
  const carrier = await wiring.carrier?.(tls, runtime);
  if (carrier === undefined) return runtime;
  const endpoint = new PipeEndpoint(carrier, runtime.endpoint, runtime.identity);
  if (runtime.identity.role === 'director') await endpoint.bind(mainPort);
  return { ...runtime, endpoint, bulkEndpoint: undefined };
}
