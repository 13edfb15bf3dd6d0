import { expect } from 'chai';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { SHUTDOWN_READ } from '../../../../src/transport/quic/native.js';
import { closeEndpoints, connect, endpoint, listen, openStream, until, type WatchedStream, write } from './support.js';

describe('the cycle of a QUIC connection', () => {
  afterEach(closeEndpoints);

  /** A connection with a control stream and four data streams, whose server replies while it reads. */
  async function connectToEcho() {
    const server = await endpoint('worker', 'w1');
    const requests: string[] = [];
    const accepted = listen(server, (watched) => {
      if (watched.stream?.id === 0) watched.stream.setClass('control');
      watched.react = (own, data) => {
        requests.push(data.toString());
        write(own, data, true);
      };
    });
    const client = (await connect(await endpoint('client', 'c1'), server).open()) as QuicConnection;
    const lanes = [openStream(client, 'control'), ...Array.from({ length: 4 }, () => openStream(client))];
    for (const lane of lanes) await roundTrip(lane);
    return { client, lanes, requests, accepted: accepted[0]!, server: accepted[0]!.connection as QuicConnection };
  }

  function roundTrip(lane: WatchedStream): Promise<unknown> {
    return new Promise((resolve) => {
      lane.react = resolve;
      write(lane, 'request');
    });
  }

  function recordCalls(target: object, names: readonly string[]): string[] {
    const calls: string[] = [];
    for (const name of names) {
      const method = Reflect.get(target, name);
      Reflect.set(target, name, (...args: unknown[]) => {
        calls.push(name);
        return method.apply(target, args);
      });
    }
    return calls;
  }

  /** Timers and a busy machine add work to some round trips, so the one with the fewest calls counts. */
  async function fewestPerRoundTrip(lane: WatchedStream, calls: string[]): Promise<number> {
    const counts: number[] = [];
    for (let round = 0; round < 200; round += 1) {
      await roundTrip(lane);
      counts.push(calls.splice(0).length);
    }
    return Math.min(...counts.slice(1));
  }

  it('needs no poll after a reply that was sent while reading', async () => {
    const { server, lanes } = await connectToEcho();
    expect(await fewestPerRoundTrip(lanes[3]!, recordCalls(server, ['poll']))).to.equal(0);
  });

  it('answers a request with at most 12 calls of the engine', async () => {
    const { server, lanes } = await connectToEcho();
    // With `@matrixai/quic`, `soleReadable` is a constant.
    const methods = Object.getOwnPropertyNames(Object.getPrototypeOf(server.native)).filter(
      (name) => name !== 'constructor' && name !== 'soleReadable',
    );
    expect(await fewestPerRoundTrip(lanes[3]!, recordCalls(server.native!, methods))).to.be.within(4, 12);
  });

  it('reads the control stream before the stream that had data last, and then the others', async () => {
    const { server, lanes, requests } = await connectToEcho();
    const { reader } = Reflect.get(server, 'streams');
    const { pump } = reader;
    reader.pump = () => false;
    for (const at of [4, 2, 0]) write(lanes[at]!, `lane ${at}`, true);
    await until('all three have arrived', () => server.native!.readable().length === 3);
    requests.length = 0;
    reader.pump = pump;
    await until('all three are read', () => requests.length === 3);
    expect(requests[0]).to.equal('lane 0');
  });

  for (const hasData of [false, true]) {
    it(`finds a STOP_SENDING frame that arrives ${hasData ? 'with data for another stream' : 'alone'}`, async () => {
      const { client, server, lanes, accepted } = await connectToEcho();
      const { housekeep } = server;
      server.housekeep = () => {};
      client.native!.streamShutdown(lanes[1]!.stream!.id, SHUTDOWN_READ, 7);
      if (hasData) {
        await roundTrip(lanes[4]!);
        housekeep.call(server, performance.now());
      } else client.requestFlush(true);
      await until('the stream is stopped', () => accepted.streams[1]!.stoppedCode === 7);
    });
  }
});
