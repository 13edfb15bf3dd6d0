import { Socket } from 'node:net';
import { expect } from 'chai';
import { listenForEtcd } from '../../../src/etcd/listener.js';

describe('etcd: connections that have not finished their handshake', () => {
  it('are closed for the address that has the most, not for the oldest', async () => {
    const address = { host: '127.0.0.1', port: 0 };
    const { server } = await listenForEtcd(address, { add: () => undefined }, () => undefined, 3);
    const sockets = ['slow', 'flood', 'flood', 'flood', 'flood'].map((value) => {
      const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value });
      server.emit('connection', socket);
      return socket;
    });
    const closed = sockets.map(({ destroyed }) => destroyed);
    for (const socket of sockets) socket.destroy();
    server.close();
    expect(closed).to.deep.equal([false, true, true, false, false]);
  });
});
