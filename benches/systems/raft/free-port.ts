import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/** Finds free TCP ports of loopback. Another process may take one before the caller uses it. */
export async function freeTcpPorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}

/** Finds free UDP ports of loopback. Another process may take one before the caller uses it. */
export async function freeUdpPorts(count: number): Promise<number[]> {
  const sockets = Array.from({ length: count }, () => createSocket('udp4'));
  const bound = sockets.map((socket) => once(socket, 'listening'));
  for (const socket of sockets) socket.bind(0, '127.0.0.1');
  await Promise.all(bound);
  const ports = sockets.map((socket) => socket.address().port);
  for (const socket of sockets) socket.close();
  return ports;
}

/**
 * Finds ports of loopback that are free for TCP and for UDP. They are below those that systems give to outgoing connections, so
 * they stay free for a process that starts later.
 */
export async function freeLowPorts(count: number): Promise<number[]> {
  const ports = new Set<number>();
  while (ports.size < count) {
    const port = randomInt(20_000, 32_768);
    const [server, socket] = [createServer().listen(port, '127.0.0.1'), createSocket('udp4').bind(port, '127.0.0.1')];
    const outcomes = await Promise.allSettled([once(server, 'listening'), once(socket, 'listening')]);
    await Promise.all([once(server.close(), 'close'), once(socket.close(), 'close')]);
    const failure = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failure === undefined) ports.add(port);
    else if ((failure.reason as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw failure.reason;
  }
  return [...ports];
}
