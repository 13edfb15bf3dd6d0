import { isIP } from 'node:net';

/**
 * Checks the `Host` header of a request without a token or certificate, to prevent DNS rebinding. A web page can point
 * its own host name at this machine, and then read the server through the visitor's browser. The browser then sends
 * that name, never an IP address.
 *
 * @param header the request's `Host` header
 * @param hosts the server's host names
 */
export function isOwnHost(header: string | undefined, ...hosts: readonly string[]): boolean {
  const name = (header ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return isIP(name) !== 0 || name === 'localhost' || (name !== '' && hosts.includes(name));
}
