import { expect } from 'chai';
import { EndpointCounters } from '../../../../../src/transport/endpoint-counters.js';
import { DatagramBatch } from '../../../../../src/transport/quic/socket/datagram-socket.js';

describe('DatagramBatch', () => {
  function setUp(segmentation = 'on') {
    const sent: [bytes: number, segmentBytes: number][] = [];
    const ports: number[] = [];
    const counters = new EndpointCounters();
    const socket = {
      sendBuffer: Buffer.alloc(65_536),
      cuts: () => segmentation === 'on',
      send: (bytes: number, _host: string, port: number, segmentBytes = 0) => {
        ports.push(port);
        return sent.push([bytes, segmentBytes]) > 0;
      },
    };
    const batch = new DatagramBatch(socket, counters);
    const add = (size: number, segmentBytes = 1_350, port = 1) => {
      batch.next('127.0.0.1', port, segmentBytes).fill(size % 251, 0, size);
      return batch.add(size);
    };
    return { sent, ports, counters, socket, batch, add };
  }

  it('packs datagrams of the same length consecutively, and ends with a shorter one', () => {
    const { add, sent, socket, counters } = setUp();
    for (const size of [1_350, 1_350, 200]) add(size);
    expect(sent).to.deep.equal([[2_900, 1_350]]);
    expect([socket.sendBuffer[0], socket.sendBuffer[1_350], socket.sendBuffer[2_700]]).to.deep.equal([95, 95, 200]);
    expect(counters.datagramsCut).to.equal(3);
  });

  it('sends when a message is full, and the rest on request', () => {
    const { add, sent, batch } = setUp();
    for (let i = 0; i < 50; i += 1) add(1_350);
    batch.flush();
    batch.flush();
    expect(sent).to.deep.equal([
      [48 * 1_350, 1_350],
      [2 * 1_350, 1_350],
    ]);
  });

  it('sends what it has before it collects datagrams for another address', () => {
    const { add, batch, sent, ports } = setUp();
    for (const port of [1, 1, 2]) add(1_350, 1_350, port);
    batch.flush();
    expect(sent).to.deep.equal([
      [2_700, 1_350],
      [1_350, 0],
    ]);
    expect(ports).to.deep.equal([1, 2]);
  });

  it('sends what it has before it collects datagrams of another size', () => {
    const { add, batch, sent } = setUp();
    for (const size of [1_200, 1_200, 1_252, 1_252]) add(size, size);
    batch.flush();
    expect(sent).to.deep.equal([
      [2_400, 1_200],
      [2_504, 1_252],
    ]);
  });

  it('sends each datagram separately if GSO is unavailable, or if they are long', () => {
    const without = setUp('turned off');
    const long = setUp();
    for (const _ of [1, 2]) {
      without.add(1_350);
      long.add(20_000, 65_507);
    }
    expect(without.sent).to.deep.equal([
      [1_350, 0],
      [1_350, 0],
    ]);
    expect(long.sent).to.deep.equal([
      [20_000, 0],
      [20_000, 0],
    ]);
  });
});
