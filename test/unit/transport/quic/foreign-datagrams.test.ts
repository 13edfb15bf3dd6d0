import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { EndpointCounters } from '../../../../src/transport/endpoint-counters.js';
import { ForeignDatagrams } from '../../../../src/transport/quic/socket/foreign-datagrams.js';

describe('datagrams to a host name', () => {
  it('follow a node that has moved and kept its name', async () => {
    const clock = new SimulatedClock();
    const counters = new EndpointCounters();
    const sent: string[] = [];
    let address = '10.0.0.1';
    const socket = {
      queuedBytes: 0,
      literal: () => undefined,
      resolve: async () => address,
      sendBytes: (_bytes: Uint8Array, host: string) => void sent.push(host),
    };
    const datagrams = new ForeignDatagrams(socket, counters, silentLogger, clock);
    const channel = datagrams.open(() => undefined, { bytesMax: 100 });
    const send = async () => {
      channel.send(Buffer.from([1]), { host: 'd1.example', port: 7_401 });
      await clock.advance(1_000);
    };
    await send();
    address = '10.0.0.2';
    for (let second = 1; second < 8; second += 1) await send();
    expect(sent.at(0)).to.equal('10.0.0.1');
    expect(sent.at(-1)).to.equal('10.0.0.2');
    expect(sent).to.have.length(8);
    expect(counters).to.include({ foreignSent: 8, foreignDropped: 0 });
  });
});
