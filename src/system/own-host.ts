import { isIP } from 'node:net';

/**
 * Whether an HTTP request without a token or certificate may come from where it says. A web page can let a name of its own point to
 * this machine, and then read a server with the visitor's browser (DNS rebinding). But the browser sends that name, and never an IP
 * address.
 *
 * @param header the request's header `host`
 * @param hosts names by which the server is known
 */
export function isOwnHost(header: string | undefined, ...hosts: readonly string[]): boolean {
  const name = (header ?? '').replace(/:\d+$/, '').replace(/^\[(.*)\]$/, '$1');
  return isIP(name) !== 0 || name === 'localhost' || (name !== '' && hosts.includes(name));
}
