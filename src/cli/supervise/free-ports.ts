import { randomInt } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { FlotillaError } from '../../base/index.js';
import { systemCode } from '../failure.js';

/**
 * Finds distinct ports of `host` that are free for both UDP and TCP, for nodes that will be restarted on them. They lie
 * below the ephemeral port ranges of Linux, macOS and Windows, so that no client socket takes one while its node is
 * down. Another server may bind one first; the caller then gets `ADDRESS_IN_USE`.
 *
 * @throws FlotillaError `ADDRESS_UNREACHABLE`
 */
export async function freePorts(host: string, count: number): Promise<number[]> {
  const sockets: Socket[] = [];
  const servers: Server[] = [];
  try {
    let tries = 0;
    while (sockets.length < count) {
      const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
      try {
        socket.bind(randomInt(FIRST_PORT, LAST_PORT), host);
        await once(socket, 'listening');
        const server = createServer((connection) => connection.destroy());
        await once(server.listen(socket.address().port, host), 'listening');
        servers.push(server);
        sockets.push(socket);
      } catch (error) {
        socket.close();
        tries += 1;
        if (!IN_USE_CODES.includes(systemCode(error)) || tries > TRIES_MAX) throw error;
      }
    }
    return sockets.map((socket) => socket.address().port);
  } catch (error) {
    throw new FlotillaError('ADDRESS_UNREACHABLE', `--listen ${host} cannot be bound (${systemCode(error)})`);
  } finally {
    for (const socket of [...sockets, ...servers]) socket.close();
  }
}

/** Windows reports `EACCES` for a port that is reserved, as Hyper-V does with whole ranges, or bound exclusively. */
const IN_USE_CODES = ['EADDRINUSE', 'EACCES'];
const FIRST_PORT = 10_000;
const LAST_PORT = 32_768;
const TRIES_MAX = 1_000;
