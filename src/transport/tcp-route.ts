import { isIp, isWildcard, type SocketAddress, unmapIpv4 } from '../base/index.js';

/**
 * The options of `net.connect` for a connection from an endpoint. It uses the endpoint's address, as QUIC does, because
 * peers compare that with the advertised one.
 */
export function tcpRoute(from: SocketAddress, to: SocketAddress): TcpRoute {
  const localAddress = unmapIpv4(from.host);
  const destination = { host: unmapIpv4(to.host), port: to.port };
  if (!isIp(localAddress) || isWildcard(localAddress)) return destination;
  return { localAddress, family: localAddress.includes(':') ? 6 : 4, ...destination };
}

interface TcpRoute extends SocketAddress {
  readonly localAddress?: string;
  readonly family?: 4 | 6;
}
