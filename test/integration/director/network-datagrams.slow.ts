import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { type DirectorOptions, formatAddress } from '../../../src/index.js';
import { FRAGMENT } from '../../../src/transport/quic/socket/fragments.js';
import { RawProxy } from '../transport/quic/raw-peer.js';
import { skipWithoutSegmentation, until } from '../transport/quic/support.js';
import { Directors } from './directors.js';

describe('directors with network-sized datagrams', () => {
  let directors: Directors;
  let proxies: RawProxy[];
  let fragments: number;

  before(skipWithoutSegmentation);

  beforeEach(() => {
    directors = new Directors();
    proxies = [];
    fragments = 0;
  });

  afterEach(async () => {
    await directors.close();
    for (const proxy of proxies) proxy.close();
  });

  it('replicate in long packets', async () => {
    await replicate(() => true);
    expect(fragments).to.be.above(0);
  });

  it('replicate behind a firewall that lets only QUIC through', async () => {
    await replicate((datagram) => datagram[0] !== FRAGMENT);
    expect(fragments).to.be.above(0);
  });

  it('replicate over a path that loses 2 % of the datagrams', async () => {
    const random = new Prng('lossy directors');
    await replicate(() => !random.chance(0.02));
    expect(fragments).to.be.above(0);
  });

  it('replicate in ordinary packets with a director that uses long packets only for bulk', async () => {
    await replicate(() => true, 'bulk');
    expect(fragments).to.equal(0);
  });

  /** Bootstraps a cluster of two, so every write needs both. The path between them drops what the filter rejects. */
  async function replicate(passes: (datagram: Buffer) => boolean, ofSecond?: 'bulk'): Promise<void> {
    const path = (datagram: Buffer) => {
      if (datagram[0] === FRAGMENT) fragments += 1;
      return passes(datagram) ? [datagram] : [];
    };
    const addresses: Record<string, string> = {};
    const start = async (id: string, transport: DirectorOptions['transport']) => {
      const [port = 0] = await freePorts('127.0.0.1', 1);
      const proxy = await RawProxy.open({ host: '127.0.0.1', port });
      proxies.push(proxy);
      proxy.toServer = path;
      proxy.toClient = path;
      const advertise = formatAddress(proxy.address);
      const peers = async () => {
        addresses[id] = advertise;
        await until('both directors', () => Object.keys(addresses).length === 2);
        return addresses;
      };
      return await directors.start(id, { listen: `127.0.0.1:${port}`, advertise, peers, transport });
    };
    const transport = { datagramBytesMax: 1_350, longPackets: 'directors' } as const;
    const [one, other] = await Promise.all([
      start('d1', transport),
      start('d2', ofSecond === undefined ? transport : { ...transport, longPackets: ofSecond }),
    ]);
    const value = randomBytes(20_000);
    for (let i = 0; i < 30; i += 1) await one.metadata.put(`key${i}`, value, { timeoutMs: 60_000 });
    const { value: read } = (await other.metadata.get('key29', { timeoutMs: 60_000 })) ?? {};
    expect(read !== undefined && value.equals(read)).to.equal(true);
  }
});
