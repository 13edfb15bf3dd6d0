/** Entry point of the proxy process, which delays and loses datagrams on loopback as a long network path does, and delays TCP. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type ProxyPath, UdpProxy } from '../../src/testing/index.js';
import { serveRequests } from '../harness/child.js';

serveRequests({
  start: async ({
    port,
    hasExactDelays = true,
    ...path
  }: { port: number; hasExactDelays?: boolean } & Partial<ProxyPath>) => {
    const proxy = await UdpProxy.start({ target: { host: '127.0.0.1', port }, path, hasExactDelays });
    return proxy.address.port;
  },
  startTcp: async ({ port, delayMs }: { port: number; delayMs: number }) => {
    const server = createServer({ noDelay: true, allowHalfOpen: true }, (near) => {
      const far = connect({ host: '127.0.0.1', port, noDelay: true, allowHalfOpen: true });
      delay(far, near, delayMs);
      // Simulates the round trip of the TCP handshake.
      near.on('error', () => far.destroy());
      setTimeout(delay, 2 * delayMs, near, far, delayMs);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  },
});

function delay(from: Socket, to: Socket, delayMs: number): void {
  from.on('data', (chunk) => setTimeout(() => to.write(chunk), delayMs));
  from.on('end', () => setTimeout(() => to.end(), delayMs));
  from.on('error', () => to.destroy());
}
