import type { NodeRuntime } from '../../../src/node/index.js';
import type { Isolation } from '../flotilla/endpoint.js';
import type { Carrier } from '../pipes/carrier.js';
import { PipeEndpoint } from '../pipes/pipe-endpoint.js';
import type { TlsMaterial } from '../types.js';

/** How the nodes of a system are connected in the cases with directors. */
export interface Wiring {
  readonly isolation: Isolation;
  /** Loads the protocol that replaces Flotilla's transport, if the system has one. */
  readonly carrier?: (tls: TlsMaterial, runtime: NodeRuntime) => Promise<Carrier>;
  /** Whether bulk has a connection of its own in that protocol. */
  readonly hasBulkConnection?: boolean;
}

export const WIRINGS: Readonly<Record<string, Wiring>> = {
  flotilla: { isolation: 'sockets' },
  streams: { isolation: 'streams' },
  'single-stream': {
    isolation: 'streams',
    carrier: async (_tls, { endpoint }) => (await import('../pipes/quic-carrier.js')).quicCarrier(endpoint),
  },
  http2: {
    isolation: 'streams',
    carrier: async (tls) => (await import('../pipes/http2-carrier.js')).http2Carrier(tls),
    hasBulkConnection: true,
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

/** @throws Error when there is no such system */
export function wiringOf(system: string): Wiring {
  const wiring = WIRINGS[system];
  if (wiring === undefined) throw new Error(`unknown system ${system}`);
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
  const open = async (port: number): Promise<PipeEndpoint> => {
    const endpoint = new PipeEndpoint(carrier, runtime.endpoint, runtime.identity);
    if (runtime.identity.role === 'director') await endpoint.bind(port);
    return endpoint;
  };
  const endpoint = await open(mainPort);
  return { ...runtime, endpoint, bulkEndpoint: wiring.hasBulkConnection === true ? await open(0) : undefined };
}
