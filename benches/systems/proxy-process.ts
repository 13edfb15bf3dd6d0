/** Entry point of the proxy process, which delays and loses datagrams on loopback as a long network path does. */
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
});
