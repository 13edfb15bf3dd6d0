import { once } from 'node:events';
import type { AddressInfo, Server } from 'node:net';
import { FlotillaError, type SocketAddress } from '../base/index.js';

/**
 * Starts a TCP server listening, and returns its address with the actual port.
 *
 * @param name the address as errors show it, such as `--http 127.0.0.1:8080`
 * @throws FlotillaError `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`
 */
export async function listenOn(server: Server, { host, port }: SocketAddress, name: string): Promise<SocketAddress> {
  server.listen({ host, port, exclusive: true });
  await once(server, 'listening').catch(({ code, message }: NodeJS.ErrnoException) => {
    if (code === 'EADDRINUSE') throw new FlotillaError('ADDRESS_IN_USE', `${name} is in use; choose another port`);
    throw new FlotillaError('ADDRESS_UNREACHABLE', `cannot listen on ${name} (${code ?? message})`);
  });
  return { host, port: (server.address() as AddressInfo).port };
}
