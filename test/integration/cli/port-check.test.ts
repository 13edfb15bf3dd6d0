import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect } from 'chai';
import { checkPorts } from '../../../src/cli/port-check.js';

describe('The check of a port', () => {
  it('finds a silent process on TCP or UDP, but none at a closed port or behind an empty tunnel', async () => {
    const silent = createServer((socket) => socket.resume()).listen(0, '127.0.0.1');
    const tunnel = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
    const udp = createSocket('udp4').bind(0, '127.0.0.1');
    const all = [silent, tunnel, udp];
    await Promise.all(all.map((each) => once(each, 'listening')));
    const [atSilent = '', atTunnel = '', atUdp = ''] = all.map(
      (each) => `127.0.0.1:${(each.address() as AddressInfo).port}`,
    );
    try {
      const states = await Promise.all([[atSilent], [atUdp], [atTunnel], [atTunnel, atSilent]].map(checkPorts));
      expect(states).to.deep.equal(['open', process.platform === 'win32' ? 'closed' : 'open', 'closed', 'open']);
    } finally {
      await Promise.all(all.map((each) => once(each.close(), 'close')));
    }
    expect(await checkPorts([atSilent])).to.equal('closed');
  });
});
