import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Finds ports of 127.0.0.1 that are free for UDP and TCP. Directors need each other's addresses before they start. */
export async function freePorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  for (let tries = 0; ports.size < count; tries += 1) {
    if (tries === 1_000) throw new Error('no free port was found on 127.0.0.1');
    // Ephemeral ports lie above this range, so no outgoing connection takes the port of a restarting node.
    const port = randomInt(10_000, 32_768);
    if (await isFree(port)) ports.add(port);
  }
  return [...ports];
}

async function isFree(port: number): Promise<boolean> {
  const sockets = [createSocket('udp4').bind(port, '127.0.0.1'), createServer().listen(port, '127.0.0.1')];
  const results = await Promise.allSettled(sockets.map((socket) => once(socket, 'listening')));
  await Promise.all(sockets.map((socket) => new Promise<void>((closed) => void socket.close(() => closed()))));
  return results.every(({ status }) => status === 'fulfilled');
}
