import type { NodeRuntime } from './runtime.js';

/** Whether a node sends QUIC packets of up to 16 KB, each in several datagrams. */
export interface LongPacketsStatus {
  /**
   * The connections that ask for long packets; `directors` includes those for bulk. They get them if the peer asks too and has a
   * private address.
   */
  readonly connections: 'off' | 'bulk' | 'directors' | 'all';
  /** Why `connections` is `off`. */
  readonly reason?: string | undefined;
  /** Datagrams with a part of a long packet since the node started. */
  readonly fragmentsSent: number;
  readonly fragmentsReceived: number;
}

type Sockets = Pick<NodeRuntime, 'endpoint' | 'bulkEndpoint' | 'longPackets'>;

/** Says how the sockets of a node carry datagrams. Simulated nodes have nothing to say. */
export function datagramStatus(sockets: Sockets): { segmentation?: string; longPackets?: LongPacketsStatus } {
  const { endpoint, bulkEndpoint, longPackets } = sockets;
  const { segmentation } = endpoint;
  if (segmentation === undefined || longPackets === undefined) return {};
  const reason = reasonAgainst(sockets);
  const sum = (name: 'fragmentsSent' | 'fragmentsReceived'): number =>
    endpoint.counters[name] + (bulkEndpoint?.counters[name] ?? 0);
  const counts = { fragmentsSent: sum('fragmentsSent'), fragmentsReceived: sum('fragmentsReceived') };
  const use = reason === undefined ? { connections: longPackets } : { connections: 'off' as const, reason };
  return { segmentation, longPackets: { ...use, ...counts } };
}

function reasonAgainst({ endpoint, bulkEndpoint, longPackets }: Sockets): string | undefined {
  if (longPackets === 'off') return 'transport.longPackets is "off"';
  if (endpoint.segmentation !== 'on') return 'they need datagrams that the kernel cuts and joins';
  return longPackets === 'bulk' && bulkEndpoint === undefined
    ? 'network.isolation "streams" has no bulk connections'
    : undefined;
}
