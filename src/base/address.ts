import { FlotillaError } from './errors/errors.js';

/** A UDP address. `host` is a host name or an IP address without brackets. */
export interface SocketAddress {
  readonly host: string;
  readonly port: number;
}

/**
 * Reads `127.0.0.1:7401`, `[::1]:7401` or `name:7401`.
 *
 * @throws FlotillaError `ADDRESS_INVALID`
 */
export function parseAddress(text: string): SocketAddress {
  const match = /^(?:\[([0-9A-Fa-f:.%\w]+)\]|([^:[\]\s]+)):(\d{1,5})$/.exec(text.trim());
  const host = match?.[1] ?? match?.[2];
  const port = Number(match?.[3]);
  if (host === undefined || !(port >= 0 && port <= 65_535)) {
    throw new FlotillaError(
      'ADDRESS_INVALID',
      `address ${JSON.stringify(text)} is not HOST:PORT (such as 127.0.0.1:7401 or [::1]:7401)`,
    );
  }
  return { host, port };
}

/** Parses comma-separated addresses. @throws FlotillaError `ADDRESS_INVALID`, also for an empty string */
export function parseAddresses(text: string): SocketAddress[] {
  return text.split(',').map((each) => parseAddress(each.trim()));
}

/** Parses addresses received from a peer, skipping those that are malformed or have port 0. */
export function validAddresses(texts: readonly string[]): SocketAddress[] {
  return texts.flatMap((text) => {
    try {
      const address = parseAddress(text);
      return address.port === 0 ? [] : [address];
    } catch {
      return [];
    }
  });
}

export function formatAddress(address: SocketAddress): string {
  return address.host.includes(':') ? `[${address.host}]:${address.port}` : `${address.host}:${address.port}`;
}

/** Compares host and port as they are written: `localhost` and `127.0.0.1` differ. */
export function sameAddress(a: SocketAddress, b: SocketAddress): boolean {
  return a === b || (a.port === b.port && a.host === b.host);
}

/** Whether a host is an IP address and not a name. It checks only the form. */
export function isIp(host: string): boolean {
  return host.includes(':') || /^\d+\.\d+\.\d+\.\d+$/.test(host);
}

/** Whether a host stands for all interfaces. A socket can be bound to it, but nobody can connect to it. */
export function isWildcard(host: string): boolean {
  return host === '0.0.0.0' || host === '::';
}

/** Returns `a.b.c.d` for `::ffff:a.b.c.d`, which is how a dual-stack socket reports IPv4 peers, and any other host unchanged. */
export function unmapIpv4(host: string): string {
  return host.startsWith('::ffff:') && host.includes('.') ? host.slice('::ffff:'.length) : host;
}

/** {@link unmapIpv4} for an address. Returns the same object if nothing changes. */
export function unmappedAddress(address: SocketAddress): SocketAddress {
  const host = unmapIpv4(address.host);
  return host === address.host ? address : { host, port: address.port };
}

/** Whether a socket that is bound to the IP address `bound` has the address family of `ip`. `::` is dual-stack. */
export function canReach(bound: string, ip: string): boolean {
  return bound === '::' || unmapIpv4(bound).includes(':') === unmapIpv4(ip).includes(':');
}

/** Whether a host is this machine: 127.0.0.0/8, ::1 or `localhost`. */
export function isLoopback(host: string): boolean {
  return host === '::1' || host === 'localhost' || /^(?:::ffff:)?127\.[\d.]+$/.test(host);
}

/**
 * Whether an IP address, in canonical form, is not routed on the internet: loopback, link-local, RFC 1918, RFC 6598 or
 * RFC 4193.
 */
export function isPrivateAddress(host: string): boolean {
  return isLoopback(host) || PRIVATE_IPV4.test(host) || /^(?:f[cd][\da-f]{2}|fe[89ab][\da-f]):/.test(host);
}

const PRIVATE_IPV4 =
  /^(?:::ffff:)?(?:10|192\.168|169\.254|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\./;
