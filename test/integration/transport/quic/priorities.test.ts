import { expect } from 'chai';
import type { TrafficClass } from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import type { NativeConnection } from '../../../../src/transport/quic/native.js';
import { closeEndpoints, connect, endpoint, listen, openStream, until, write } from './support.js';

/** Streams are opened and written in this order, so neither their ids nor their age favour the right result. */
const LEAST_URGENT_FIRST = ['bulk', 'data', 'control'] as const;

for (const [how, isReclassified] of [
  ['that streams are opened with', false],
  ['that streams get later', true],
] as const) {
  describe(`the traffic classes ${how}, on one QUIC connection`, () => {
    afterEach(closeEndpoints);

    async function open() {
      const transport = { datagramBytesMax: 1_350, segmentation: false, handshakeTimeoutMs: 60_000 };
      const server = await endpoint('worker', 'w1', { transport });
      const accepted = listen(server);
      const client = (await connect(await endpoint('client', 'c1', { transport }), server).open()) as QuicConnection;
      const streams = LEAST_URGENT_FIRST.map((each) => openStream(client, isReclassified ? 'data' : each));
      if (isReclassified) for (const [at, each] of LEAST_URGENT_FIRST.entries()) streams[at]!.stream!.setClass(each);
      for (const stream of streams) write(stream, 'x');
      await until('the streams', () => accepted[0]?.streams.filter(({ size }) => size === 1).length === 3);
      const classes = new Map(streams.map(({ stream }) => [stream!.id, stream!.trafficClass]));
      return { client, streams, classes, far: accepted[0]! };
    }

    it('let control overtake data, and data overtake bulk, while they wait for the congestion window', async () => {
      const { streams, classes, far } = await open();
      const ended: unknown[] = [];
      for (const each of far.streams)
        each.react = ({ stream }, _data, fin) => fin && ended.push(classes.get(stream!.id));
      // The more urgent streams are larger, so they would end last with equal shares.
      for (const [at, each] of streams.entries()) {
        write(each, Buffer.alloc((at + 1) * 500_000));
        each.stream?.end();
      }
      await until('all ends', () => ended.length === 3);
      expect(ended).to.deep.equal(['control', 'data', 'bulk']);
    });

    it('let control overtake data, and data overtake bulk, after the engine has accepted them', async () => {
      const { client, streams, classes, far } = await open();
      const arrivals = recordArrivals((far.connection as QuicConnection).native!, classes);
      // As behind a full socket, the bytes stay in the engine. Each stream has more than a datagram.
      Reflect.set(client.native!, 'send', () => 0);
      for (const stream of streams) {
        write(stream, Buffer.alloc(2_000));
        await until('the engine to accept the bytes', () => client.unsentBytes === 0);
      }
      Reflect.deleteProperty(client.native!, 'send');
      streams[0]?.stream?.end();
      await until('all classes', () => new Set(arrivals).size === 3);
      expect(arrivals).to.deep.equal(['control', 'data', 'bulk']);
    });
  });
}

/** Reads the streams after each datagram, because the driver may read them later, and in an order of its own. */
function recordArrivals(native: NativeConnection, classes: ReadonlyMap<number, TrafficClass>): TrafficClass[] {
  const arrivals: TrafficClass[] = [];
  const recv = native.recv.bind(native);
  native.recv = (...args) => {
    const bytes = recv(...args);
    for (const [id, trafficClass] of [...classes].reverse()) {
      if (!native.streamReadable(id)) continue;
      native.streamRecv(id, Buffer.alloc(10_000));
      if (arrivals.at(-1) !== trafficClass) arrivals.push(trafficClass);
    }
    return bytes;
  };
  return arrivals;
}
