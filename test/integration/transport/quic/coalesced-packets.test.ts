import dgram from 'node:dgram';
import { once } from 'node:events';
import { expect } from 'chai';
import { firstPacketBytes, parseLongHeader } from '../../../../src/transport/quic/socket/long-header.js';
import { closeEndpoints, connect, echo, endpoint, listenEcho } from './support.js';

describe('a 1-RTT packet that shares its datagram', () => {
  const relay = dgram.createSocket('udp4');
  after(async () => {
    relay.close();
    await closeEndpoints();
  });

  // An endpoint whose event loop stalls right after the handshake retransmits a Handshake packet along with new data.
  it('is received behind a Handshake packet whose keys are discarded', async () => {
    const [server, client] = [await endpoint('worker', 'w1'), await endpoint('client', 'c1')];
    listenEcho(server);
    const handshakes = new Map<number, Buffer>();
    let [isCoalescing, coalesced] = [false, 0];
    relay.on('message', (datagram, { port }) => {
      for (let rest = datagram; rest.length > 0; rest = rest.subarray(firstPacketBytes(rest))) {
        if (parseLongHeader(rest)?.type === 'handshake') handshakes.set(port, rest.subarray(0, firstPacketBytes(rest)));
      }
      const packets = isCoalescing ? [handshakes.get(port)!, datagram] : [datagram];
      coalesced += packets.length - 1;
      relay.send(packets, (port === server.address.port ? client : server).address.port, '127.0.0.1');
    });
    await once(relay.bind(0, '127.0.0.1'), 'listening');
    const watched = connect(client, server, { address: { host: '127.0.0.1', port: relay.address().port } });
    const connection = await watched.open();
    await echo(connection, 'confirms the handshake');
    isCoalescing = true;
    expect(await echo(connection, 'heartbeat')).to.equal('heartbeat');
    expect(coalesced).to.be.at.least(2);
  });
});
