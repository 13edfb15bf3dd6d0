import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { pemFor } from '../../integration/transport/quic/support.js';
import { Namespaces } from '../../support/namespaces.js';
import { skip } from '../../support/skip.js';
import type { Commands } from './path-host.js';

type Host = <Name extends keyof Commands>(
  name: Name,
  ...given: Parameters<Commands[Name]>
) => Promise<Awaited<ReturnType<Commands[Name]>>>;

describe('paths between two hosts', () => {
  const port = 7_401;
  let network: Namespaces | undefined;
  let server: Host;
  let client: Host;

  async function start(spaces: Namespaces, number: number): Promise<Host> {
    spaces.add(number);
    const child = spaces.fork(number, fileURLToPath(new URL('./path-host.js', import.meta.url)));
    await once(child, 'message');
    return async (...command: unknown[]): Promise<never> => {
      child.send(command);
      const [{ value, error }] = await once(child, 'message');
      if (error !== undefined) throw new Error(error);
      return value as never;
    };
  }

  beforeEach(async function () {
    if (!Namespaces.areAvailable) skip(this, 'only root can create network namespaces');
    network = new Namespaces();
    [server, client] = await Promise.all([start(network, 1), start(network, 2)]);
    await client('startClient', await pemFor('client', 'c1'));
  });

  afterEach(() => {
    network?.close();
    network = undefined;
  });

  for (const [wildcard, first, second, floating] of [
    ['0.0.0.0', '10.88.0.1', '10.88.0.5', '10.88.0.6'],
    ['::', '10.88.0.1', '10.88.0.5', '10.88.0.6'],
    ['::', 'fd88::1', 'fd88::5', 'fd88::6'],
  ] as const) {
    it(`a node on ${wildcard} answers from ${second} and from an address that it gets later`, async () => {
      const isIpv6 = first.includes(':');
      // The kernel does not choose a deprecated IPv6 address, or a secondary IPv4 one, as the source.
      const add = (host: string) => `ip address add ${host}/${isIpv6 ? '64 nodad preferred_lft 0' : '24'} dev eth0`;
      // Like a NAT, the client's host drops answers from an address that it has not called.
      const rule = `meta l4proto udp ${isIpv6 ? 'ip6' : 'ip'} saddr ${first} drop`;
      await client(
        'shell',
        `nft 'add table inet t; add chain inet t c { type filter hook input priority 0; ${rule}; }'`,
      );
      const tls = await pemFor('worker', 'w1');
      await server('shell', add(second));
      await server('serve', { host: wildcard, port }, tls);
      for (const host of [second, floating]) {
        if (host === floating) await server('shell', add(floating));
        await client('transfer', { host, port }, 1_350);
        expect(await client('ping', { host, port }, 100)).to.deep.equal({ host, port });
      }
      const taken = await server('serve', { host: second, port }, tls).catch(String);
      expect(taken).to.contain('is in use');
    });
  }

  for (const [host, bytes] of [
    ['10.88.0.1', 1_252],
    ['fd88::1', 1_232],
  ] as const) {
    it(`an MTU of 1,280 to ${host} causes no IP fragments, and leaves GSO on for all peers`, async () => {
      const tls = await pemFor('worker', 'w1');
      for (const each of [server, client]) {
        await each('shell', 'ip link set eth0 mtu 1280');
        await each('serve', { host: '::', port }, tls);
      }
      const fragmentsOf = async (each: Host): Promise<number> => {
        const text = await each('shell', 'nstat -asz IpFragCreates Ip6FragCreates');
        return [...text.matchAll(/FragCreates +(\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
      };
      expect(await client('transfer', { host, port }, bytes)).to.be.above(0);
      expect(await client('transfer', { host: '127.0.0.1', port }, 1_350)).to.be.above(0);
      await client('ping', { host, port }, 1_200);
      expect([await fragmentsOf(client), await fragmentsOf(server)]).to.deep.equal([0, 0]);
      // Gossip that is configured for larger datagrams relies on fragments.
      await client('ping', { host, port }, 3_000);
      expect(await fragmentsOf(client)).to.equal(3);
    });
  }
});
