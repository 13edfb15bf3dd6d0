import { expect } from 'chai';
import { loopBudget } from '../../../../src/base/index.js';
import { systemClock } from '../../../../src/system/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { DatagramSocket } from '../../../../src/transport/quic/socket/datagram-socket.js';
import { DatagramInbox, PeerQueue } from '../../../../src/transport/quic/socket/inbox.js';
import { until } from './support.js';

const COUNT = 10;
const BYTES = 30_000;

describe('datagrams queued in the inbox of a socket', () => {
  it('arrive intact, although the memory of large messages is freed early', async () => {
    const [sender, receiver] = await Promise.all(
      [1, 2].map(() =>
        DatagramSocket.bind({ host: '127.0.0.1', port: 0 }, { socketBufferBytes: 1_000_000, segmentation: false }),
      ),
    );
    if (sender === undefined || receiver === undefined) throw new Error('expected: two sockets');
    const connection = { peerQueue: new PeerQueue() } as QuicConnection;
    const handled: (readonly [number, number | undefined])[] = [];
    const inbox = new DatagramInbox(systemClock, loopBudget(systemClock, 'data'), (_connection, datagram) => {
      handled.push([datagram.length, datagram.at(-1)]);
      const endMs = performance.now() + 1;
      while (performance.now() < endMs);
    });
    receiver.onDatagram(
      loopBudget(systemClock, 'data'),
      (datagram, _host, _port, isLast) => inbox.add(connection, datagram, isLast),
      () => undefined,
    );
    try {
      for (let i = 0; i < COUNT; i += 1) {
        sender.sendBuffer.fill(0x40 + i, 0, BYTES);
        sender.send(BYTES, '127.0.0.1', receiver.address.port);
        await until('it has arrived or waits', () => connection.peerQueue.datagrams.length + handled.length > i);
      }
      await until('all', () => handled.length === COUNT);
      expect(handled).to.deep.equal(Array.from({ length: COUNT }, (_, i) => [BYTES, 0x40 + i]));
    } finally {
      await Promise.all([sender.close(), receiver.close()]);
    }
  });
});
