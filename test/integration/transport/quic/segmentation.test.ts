import { createHash, randomBytes } from 'node:crypto';
import { expect } from 'chai';
import type { TransportOptions } from '../../../../src/node/standalone.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { skip } from '../../../support/skip.js';
import { RawProxy } from './raw-peer.js';
import {
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listen,
  listenEcho,
  openStream,
  until,
  Watched,
  write,
} from './support.js';

describe('UDP GSO and GRO', () => {
  const data = randomBytes(3_000_000);
  afterEach(closeEndpoints);

  it('carry a transfer, and need few system calls', async function () {
    const [client, server] = await transfer({ datagramBytesMax: 1_350 });
    if (client.segmentation !== 'on') skip(this, `segmentation offload is off: ${client.segmentation}`);
    expect(client.counters.datagramsCut).to.be.above(client.counters.datagramsSent / 2);
    expect(server.counters.datagramsJoined).to.be.above(server.counters.datagramsReceived / 2);
  });

  it('are not used when the option is off', async () => {
    const [client, server] = await transfer({ datagramBytesMax: 1_350, segmentation: false });
    expect(client.segmentation).to.equal('turned off');
    expect([client.counters.datagramsCut, server.counters.datagramsJoined]).to.deep.equal([0, 0]);
  });

  it('interoperate in both directions with a peer that receives datagrams individually', async () => {
    await transfer({ datagramBytesMax: 1_350 }, { segmentation: false });
    await transfer({ datagramBytesMax: 1_350, segmentation: false }, {});
  });

  it('count wrongly segmented datagrams, which the sender retransmits', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const client = await endpoint('client', 'c1');
    const proxy = await RawProxy.open(server.address);
    try {
      const dialled = new Watched();
      dialled.connection = client.connect({ address: proxy.address, role: 'worker' }, dialled);
      const connection = await dialled.open();
      await echo(connection, 'the handshake is over');
      let count = 0;
      // This simulates a datagram that the kernel has coalesced with one from another connection.
      proxy.toServer = (datagram) => {
        count += 1;
        return [count % 4 === 0 ? Buffer.concat([datagram, randomBytes(60)]) : datagram];
      };
      for (let i = 0; count < 40; i += 1) expect(await echo(connection, `text ${i}`)).to.equal(`text ${i}`);
      await until('the count', () => server.counters.droppedUnreadable >= 5);
    } finally {
      proxy.close();
    }
  });

  it('leave large datagrams to other peers intact', async () => {
    const client = await endpoint('client', 'c1', { transport: { datagramBytesMax: 1_350 } });
    const channel = client.datagrams(() => {}, { bytesMax: 9_000 });
    const other = await endpoint('worker', 'w2');
    const got: number[] = [];
    other.datagrams((bytes) => got.push(bytes.length), { bytesMax: 9_000 });
    const connection = await connect(client, await receiver({})).open();
    for (let round = 1; round <= 3; round += 1) {
      write(openStream(connection), data.subarray(0, 100_000), true);
      channel.send(Buffer.alloc(5_000), other.address);
      await until('the long datagram to arrive', () => got.length === round);
    }
    expect(got).to.deep.equal([5_000, 5_000, 5_000]);
  });

  async function transfer(from: TransportOptions, to: TransportOptions = from): Promise<[QuicEndpoint, QuicEndpoint]> {
    const client = await endpoint('client', 'c1', { transport: from });
    const server = await receiver(to);
    const hash = createHash('sha256');
    let size = 0;
    listen(server, (stream) => {
      stream.react = (_own, chunk) => {
        hash.update(chunk);
        size += chunk.length;
      };
    });
    write(openStream(await connect(client, server).open()), data);
    await until('everything to arrive', () => size >= data.length);
    expect(hash.digest('hex')).to.equal(createHash('sha256').update(data).digest('hex'));
    return [client, server];
  }

  async function receiver(transport: TransportOptions): Promise<QuicEndpoint> {
    const server = await endpoint('worker', 'w1', { transport });
    listen(server);
    return server;
  }
});
