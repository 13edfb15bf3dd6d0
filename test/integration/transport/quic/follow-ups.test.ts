import { expect } from 'chai';
import type { NodeRole } from '../../../../src/base/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { RawProxy } from './raw-peer.js';
import { closeEndpoints, connect, endpoint, listenEcho, openStream, pause, until, write } from './support.js';

describe('control messages', () => {
  let proxy: RawProxy;

  afterEach(async () => {
    proxy.close();
    await closeEndpoints();
  });

  async function open(from: NodeRole, to: NodeRole) {
    const server = await endpoint(to, 'b');
    const accepted = listenEcho(server);
    proxy = await RawProxy.open(server.address);
    const client = await endpoint(from, 'a', { transport: { keepAliveMs: 0 } });
    const connection = (await connect(client, server, { address: proxy.address }).open()) as QuicConnection;
    await until('the server to accept', () => accepted.length > 0);
    const native = connection.native!;
    const counts = { pings: 0 };
    const sendAckEliciting = native.sendAckEliciting.bind(native);
    native.sendAckEliciting = () => {
      counts.pings += 1;
      sendAckEliciting();
    };
    const stream = openStream(connection, 'control');
    const heartbeat = async (isLost = false): Promise<void> => {
      const { size } = stream;
      let dropsLeft = isLost ? 1 : 0;
      proxy.toServer = (datagram) => (dropsLeft-- > 0 ? [] : [datagram]);
      write(stream, 'heartbeat', true);
      await until('the reply', () => stream.size > size);
      await pause(10);
    };
    const losePacket = async (): Promise<void> => {
      const { lost } = native.stats();
      while (native.stats().lost === lost) await heartbeat(true);
    };
    /** Returns how many PINGs heartbeats cause in a time that spans two checks for losses. */
    const countPings = async (): Promise<number> => {
      for (let sent = 0; sent < 17; sent += 1) await heartbeat();
      return counts.pings;
    };
    return { losePacket, countPings };
  }

  it('between directors are followed by PINGs only after a loss', async () => {
    const { losePacket, countPings } = await open('director', 'director');
    expect(await countPings()).to.equal(0);
    await losePacket();
    expect(await countPings()).to.be.above(0);
  });

  for (const [from, to] of [
    ['worker', 'director'],
    ['director', 'worker'],
  ] as const) {
    it(`from a ${from} to a ${to} are not followed by PINGs`, async () => {
      const { losePacket, countPings } = await open(from, to);
      await losePacket();
      expect(await countPings()).to.equal(0);
    });
  }
});
