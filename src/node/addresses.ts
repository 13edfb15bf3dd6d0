/** A node's default listen address, and warnings about addresses at which other nodes cannot reach it. */
import {
  canReach,
  FlotillaError,
  formatAddress,
  isIp,
  isLoopback,
  isWildcard,
  type Logger,
  messageOf,
  parseAddress,
  type SocketAddress,
} from '../base/index.js';
import type { ChannelTarget } from '../rpc/index.js';
import { hasIpv6 } from '../system/index.js';

/** What the checks need of a node. Simulated nodes have no resolver, and are not checked. */
export interface AddressedNode {
  readonly endpoint: { readonly address: SocketAddress };
  readonly logger: Logger;
  readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
}

/**
 * The listen address of a client or worker. The default is a free port on all interfaces. It is dual-stack if a
 * director has an IPv6 address, or a name that may resolve to one.
 *
 * @throws FlotillaError `ADDRESS_INVALID`
 */
export function listenAddress(listen: string | undefined, directors: readonly SocketAddress[]): SocketAddress {
  if (listen !== undefined) return parseAddress(listen);
  const needsIpv6 = directors.some(({ host }) => (isIp(host) ? !canReach('0.0.0.0', host) : hasIpv6()));
  return { host: needsIpv6 ? '::' : '0.0.0.0', port: 0 };
}

/** @throws FlotillaError `OPTION_INVALID` unless `advertised` is missing, or a port to which a fixed `bulkPort` can be mapped */
export function checkBulkPorts(bulkPort: number, advertised: number | undefined): void {
  if (advertised === undefined) return;
  if (!Number.isInteger(advertised) || advertised < 1 || advertised > 65_535) {
    const message = `option advertiseBulkPort is ${JSON.stringify(advertised)}; allowed: 1..65535`;
    throw new FlotillaError('OPTION_INVALID', message);
  }
  if (bulkPort === 0) {
    throw new FlotillaError('OPTION_INVALID', 'option advertiseBulkPort needs bulkPort, the port that is mapped to it');
  }
}

/** Warns if traffic to a node's advertised address would not reach its socket. Never rejects. */
export async function checkAdvertisedAddress(node: AddressedNode, advertised: SocketAddress): Promise<void> {
  const { endpoint, logger, resolve } = node;
  const { host } = advertised;
  if (resolve === undefined || isWildcard(host)) return;
  const bound = endpoint.address.host;
  const fields = { listen: formatAddress(endpoint.address), advertise: formatAddress(advertised) };
  try {
    const ips = isIp(host) ? [host] : await resolve(host);
    if (!ips.some((ip) => canReach(bound, ip))) {
      logger.warn(fields, 'wrong address family: set listen to [::], or advertise an address of the family of listen');
    } else if (isLoopback(bound) && !isLoopback(host)) {
      logger.warn(fields, 'listens only on loopback, which other machines cannot reach: set listen to 0.0.0.0 or [::]');
    } else if (!isLoopback(bound) && !isWildcard(bound) && ips.every(isLoopback)) {
      logger.warn(
        fields,
        'the advertised address is loopback here, where it does not listen: set listen to 0.0.0.0 or [::]',
      );
    }
  } catch (error) {
    logger.warn({ ...fields, error: messageOf(error) }, 'the name of this node does not resolve: check advertise');
  }
}

/** Warns if the name in `listen` resolved to loopback, as the host name of a Debian machine does. */
export function checkListenAddress({ endpoint, logger }: AddressedNode, listen: SocketAddress): void {
  if (isLoopback(listen.host) || !isLoopback(endpoint.address.host)) return;
  const fields = { listen: formatAddress(listen), bound: formatAddress(endpoint.address) };
  logger.warn(fields, 'the name resolves to loopback here: set listen to 0.0.0.0 or [::], and advertise the name');
}

/** Returns a function that is given the IP addresses of each peer, and warns of the first peer that the socket cannot reach. */
export function peerCheck({ endpoint, logger }: AddressedNode): (peer: ChannelTarget, ips: readonly string[]) => void {
  let hasWarned = false;
  let hasRemoteDirector = false;
  return ({ role, address }, ips) => {
    const bound = endpoint.address.host;
    const isRemote = !ips.some(isLoopback);
    hasRemoteDirector ||= role === 'director' && isRemote;
    let message: string | undefined;
    if (!ips.some((ip) => canReach(bound, ip))) {
      message = 'wrong address family for a peer: set listen to [::] for both families';
    } else if (isLoopback(bound) && isRemote) {
      message = 'listens only on loopback, but a peer has another address: set listen to 0.0.0.0 or [::]';
    } else if (hasRemoteDirector && role === 'worker' && isLoopback(address.host)) {
      message = 'a worker is registered at a loopback address, which other machines cannot reach: set advertise there';
    }
    if (message === undefined || hasWarned) return;
    hasWarned = true;
    logger.warn({ listen: formatAddress(endpoint.address), peer: formatAddress(address), peerRole: role }, message);
  };
}
