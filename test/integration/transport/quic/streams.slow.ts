import { expect } from 'chai';
import { LIMITS } from '../../../../src/base/index.js';
import { systemClock } from '../../../../src/system/index.js';
import type { Connection } from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import {
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listen,
  listenEcho,
  openStream,
  pause,
  until,
  type Watched,
  type WatchedStream,
  write,
} from './support.js';

async function pair(
  onStream?: (stream: WatchedStream) => void,
  transport = {},
): Promise<[Connection, Watched[], QuicEndpoint]> {
  const server = await endpoint('worker', 'w1', { transport });
  const client = await endpoint('client', 'c1', { transport });
  const accepted = onStream === undefined ? listenEcho(server) : listen(server, onStream);
  const connection = await connect(client, server).open();
  await until('the server to accept', () => accepted[0]?.connection?.state === 'open');
  return [connection, accepted, client];
}

describe('a QUIC stream', () => {
  afterEach(closeEndpoints);

  it('carries megabytes unchanged in every class', async () => {
    const [connection] = await pair();
    const sent = Buffer.alloc(3_000_000, 'abcdefghijk');
    await Promise.all(
      (['control', 'data', 'bulk'] as const).map(async (trafficClass) => {
        const watched = openStream(connection, trafficClass);
        write(watched, sent);
        watched.stream?.end();
        await until(`the echo on ${trafficClass}`, () => watched.fin);
        expect(Buffer.concat(watched.chunks).equals(sent), trafficClass).to.equal(true);
      }),
    );
  });

  it('carries megabytes in small datagrams too', async () => {
    const [connection] = await pair(undefined, { datagramBytesMax: 1_350 });
    const sent = Buffer.alloc(2_000_000, 'xyz0123456789');
    const watched = openStream(connection);
    write(watched, sent);
    watched.stream?.end();
    await until('the echo', () => watched.fin);
    expect(Buffer.concat(watched.chunks).equals(sent)).to.equal(true);
  });

  for (const datagramBytesMax of ['auto', 1_350] as const) {
    it(`carries megabytes through the kernel’s default socket buffers in datagrams of ${datagramBytesMax} bytes`, async () => {
      const [connection] = await pair(undefined, { socketBufferBytes: 0, datagramBytesMax });
      const sent = Buffer.alloc(4_000_000, 'no burst larger than that');
      const watched = openStream(connection);
      const control = openStream(connection, 'control');
      write(watched, sent);
      watched.stream?.end();
      write(control, 'beside it');
      control.stream?.end();
      await until('both echoes', () => watched.fin && control.fin);
      expect(Buffer.concat(watched.chunks).equals(sent)).to.equal(true);
    });
  }

  it('sends one burst per event-loop iteration, however many messages are queued', async () => {
    const [connection, , own] = await pair(undefined, { socketBufferBytes: 65_536 });
    const watched = openStream(connection);
    const echoed = () => watched.chunks.reduce((sum, { length }) => sum + length, 0);
    // This opens the windows, which would be the limit otherwise.
    write(watched, Buffer.alloc(4_000_000));
    await until('the first echo', () => echoed() === 4_000_000);
    const before = own.counters.bytesSent;
    for (let i = 0; i < 100; i += 1) {
      watched.stream?.out.append(Buffer.alloc(10_000));
      watched.stream?.flush(true);
    }
    expect(own.counters.bytesSent - before).to.be.at.most(own.burstBytes + 20_000);
    await until('the second echo', () => echoed() === 5_000_000);
  });

  it('delivers one way only when it is unidirectional', async () => {
    const [connection, accepted] = await pair(() => {});
    const stream = connection.openStream(
      'data',
      { onData() {}, onReset() {}, onStopped() {}, onDrained() {} },
      { unidirectional: true },
    );
    stream?.out.append(Buffer.from('one way'));
    stream?.end();
    await until('the data', () => accepted[0]?.streams[0]?.fin === true);
    expect(accepted[0]?.streams[0]?.text()).to.equal('one way');
    expect(stream?.id).to.equal(2);
  });

  it('sends the peer its reset code and delivers no end', async () => {
    const [connection, accepted] = await pair(() => {});
    const watched = openStream(connection);
    write(watched, 'half a mess');
    await until('the data', () => accepted[0]?.streams[0]?.size === 11);
    watched.stream?.reset(77);
    await until('the reset', () => accepted[0]?.streams[0]?.resetCode !== undefined);
    expect(accepted[0]?.streams[0]).to.include({ resetCode: 77, fin: false });
  });

  it('sends the peer its stop code, also when the peer has nothing to send', async () => {
    const [connection, accepted] = await pair(() => {});
    const watched = openStream(connection);
    write(watched, 'question');
    await until('the data', () => accepted[0]?.streams[0]?.size === 8);
    watched.stream?.stop(88);
    await until('the stop', () => accepted[0]?.streams[0]?.stoppedCode !== undefined);
    expect(accepted[0]?.streams[0]?.stoppedCode).to.equal(88);
  });

  it('can still be written to long after this side has stopped reading', async () => {
    const [connection, accepted] = await pair(() => {});
    const watched = openStream(connection);
    write(watched, 'before');
    await until('the data', () => accepted[0]?.streams[0]?.size === 6);
    watched.stream?.stop(88);
    const quic = connection as QuicConnection;
    await until('the reset that answers the stop', () => quic.native?.streamFinished(watched.stream?.id ?? 0) === true);
    quic.housekeep(systemClock.nowMs());
    write(watched, ' and after');
    watched.stream?.end();
    await until('the end', () => accepted[0]?.streams[0]?.fin === true);
    expect(accepted[0]?.streams[0]?.text()).to.equal('before and after');
  });

  for (const how of ['stop', 'reset'] as const) {
    it(`notifies the peer of a ${how} among many streams, also right after another one and with no packet after it`, async () => {
      const [connection, accepted] = await pair(() => {}, { keepAliveMs: 0 });
      const streams = Array.from({ length: 40 }, () => openStream(connection));
      for (const watched of streams) write(watched, 'question');
      await until('the data', () => accepted[0]?.streams.filter(({ size }) => size > 0).length === streams.length);
      for (const [at, watched] of streams.slice(0, 5).entries()) {
        const other = accepted[0]?.streams.find(({ stream }) => stream?.id === watched.stream?.id);
        watched.stream?.[how](88);
        await until(`${how} ${at}`, () => (how === 'stop' ? other?.stoppedCode : other?.resetCode) !== undefined);
      }
    });
  }

  it('sends the peer its stop code while the peer is sending', async () => {
    const [connection, accepted] = await pair((own) => {
      own.react = () => write(own, Buffer.alloc(8_000_000));
    });
    const watched = openStream(connection);
    watched.keep = false;
    watched.react = () => watched.stream?.stop(99);
    write(watched, 'send me much');
    await until('the stop', () => accepted[0]?.streams[0]?.stoppedCode !== undefined);
    expect(accepted[0]?.streams[0]?.stoppedCode).to.equal(99);
    expect(accepted[0]?.streams[0]?.stream?.out.length).to.equal(0);
    expect(watched.fin).to.equal(false);
  });

  it('cannot be opened beyond the peer’s limit until others have ended', async () => {
    const [connection] = await pair(undefined, { streamsMax: 8 });
    const first = Array.from({ length: 8 }, () => openStream(connection));
    expect(connection.openStream('data', first[0] as WatchedStream)).to.equal(undefined);
    expect(connection.streamsLeft?.()).to.deep.equal({ bidirectional: 0, unidirectional: 8 });
    for (const watched of first) {
      write(watched, 'x');
      watched.stream?.end();
    }
    await until('all to end', () => first.every((watched) => watched.fin));
    await until('room for another', () => {
      const stream = connection.openStream('data', first[0] as WatchedStream);
      stream?.end();
      return stream !== undefined;
    });
  });

  /**
   * Opens streams as slots become free. Each is written to immediately, because quiche 0.30 advertises released slots
   * only when the peer has used half of those that it has.
   */
  async function ask(connection: Connection, count: number, text: string): Promise<WatchedStream[]> {
    const streams: WatchedStream[] = [];
    while (streams.length < count) {
      await until(`a slot for stream ${streams.length}`, () => connection.streamsLeft?.().bidirectional !== 0);
      streams.push(openStream(connection));
      write(streams.at(-1)!, text);
    }
    return streams;
  }

  it('releases its slot when the server stops it after its reply was acknowledged', async () => {
    const [connection] = await pair(
      (own) => {
        own.react = () => {
          own.react = () => {};
          write(own, 'answer');
          own.stream?.end();
          // Five slots are released first, and the other three later.
          setTimeout(() => own.stream?.stop(5), (own.stream?.id ?? 0) % 32 < 20 ? 30 : 90);
        };
      },
      { streamsMax: 8, keepAliveMs: 100 },
    );
    for (let round = 0; round < 4; round += 1) {
      const watched = await ask(connection, 8, 'question without an end');
      await until('the stops', () => watched.every((each) => each.fin && each.stoppedCode === 5));
    }
  });

  it('releases its slot when the server resets and stops it', async () => {
    const [connection] = await pair(
      (own) => {
        own.react = () => {
          own.stream?.reset(4);
          own.stream?.stop(5);
        };
      },
      { streamsMax: 8, keepAliveMs: 100 },
    );
    for (let round = 0; round < 6; round += 1) {
      const watched = await ask(connection, 8, 'question');
      await until('resets and stops', () => watched.every((each) => each.resetCode === 4 && each.stoppedCode === 5));
    }
  });

  it('applies backpressure while it is paused, and delivers everything after resume', async () => {
    const [connection, accepted] = await pair(
      (own) => {
        own.keep = false;
        own.stream?.pause();
      },
      { streamWindowBytes: 64 * 1024, connectionWindowBytes: 1024 * 1024 },
    );
    const watched = openStream(connection);
    write(watched, Buffer.alloc(1_000_000));
    watched.stream?.end();
    const others = openStream(connection);
    write(others, 'others go on');
    await until('the other stream', () => accepted[0]?.streams.length === 2);
    await pause(100);
    // The streams arrive in any order when a datagram is lost.
    const paused = accepted[0]?.streams.find(({ stream }) => stream?.id === watched.stream?.id);
    expect(paused?.size).to.equal(0);
    expect(watched.stream?.out.length).to.be.at.least(1_000_000 - 64 * 1024);
    paused?.stream?.resume();
    await until('everything', () => paused?.fin === true);
    expect(paused?.size).to.equal(1_000_000);
  });

  it('delivers the start of a message before a pause and the rest after it', async () => {
    const [connection, accepted] = await pair((own) => {
      own.react = () => {
        own.stream?.pause();
        setTimeout(() => own.stream?.resume(), 1);
      };
    });
    const sent = Buffer.alloc(2_000_000, 'pause and resume');
    const watched = openStream(connection);
    write(watched, sent);
    watched.stream?.end();
    await until('everything', () => accepted[0]?.streams[0]?.fin === true);
    expect(Buffer.concat(accepted[0]?.streams[0]?.chunks ?? []).equals(sent)).to.equal(true);
  });

  it('signals once that its buffer has drained after passing the high water mark', async () => {
    const [connection] = await pair((own) => {
      own.keep = false;
    });
    const small = openStream(connection);
    const large = openStream(connection);
    write(small, Buffer.alloc(1_000));
    write(large, Buffer.alloc(2 * LIMITS.streamBufferHighWaterBytes));
    await until('the large one to drain', () => large.stream?.out.length === 0);
    expect([small.drained, large.drained]).to.deep.equal([0, 1]);
  });

  it('does nothing after its connection has ended', async () => {
    const [connection] = await pair();
    const watched = openStream(connection);
    connection.close(0, 'done');
    write(watched, 'too late');
    watched.stream?.end();
    watched.stream?.reset(1);
    watched.stream?.stop(1);
    watched.stream?.pause();
    watched.stream?.resume();
    watched.stream?.setClass('bulk');
    expect(watched.stream?.out.length).to.equal(0);
    expect(connection.openStream('data', watched)).to.equal(undefined);
  });

  it('closes only its connection when a handler throws', async () => {
    let isThrowing = false;
    const [connection, accepted] = await pair((own) => {
      own.react = () => {
        if (isThrowing) throw new Error('a bug in a handler');
        own.stream?.end();
      };
    });
    await echo(connection, 'fine');
    isThrowing = true;
    write(openStream(connection), 'bang');
    await until('the server to close it', () => accepted[0]?.closed !== undefined);
    expect(accepted[0]?.closed).to.deep.include({ by: 'transport', code: 9 });
    isThrowing = false;
  });

  it('ends a connection whose peer does not read, with bounded memory', async () => {
    const [connection] = await pair((own) => own.stream?.pause());
    let closed = false;
    const watched = openStream(connection);
    const chunk = Buffer.alloc(1024 * 1024);
    for (let i = 0; i < 200 && !closed; i += 1) {
      write(watched, chunk);
      closed = connection.state === 'closed';
    }
    expect(closed).to.equal(true);
    expect(watched.stream?.out.length).to.equal(0);
  });

  it('delivers a backlog over several event-loop iterations, interleaved with other streams', async () => {
    let round = 0;
    let counting = true;
    const count = (): void => {
      round += 1;
      if (counting) setImmediate(count);
    };
    const reads: [round: number, text: string][] = [];
    const [connection, accepted] = await pair((watched) => {
      watched.keep = false;
      watched.react = (own, data) => {
        reads.push([round, data.toString('latin1', 0, 5)]);
        if (reads.length === 1) own.stream?.pause();
        // Longer than a connection may read without yielding.
        const endMs = performance.now() + 15;
        while (reads.length > 1 && performance.now() < endMs);
      };
    });
    const long = openStream(connection);
    write(long, 'begin');
    await until('the stream to be paused', () => reads.length === 1);
    write(long, Buffer.alloc(2_000_000, 'a'));
    await until('the backlog to be sent', () => long.stream?.out.length === 0);
    await pause(200);
    count();
    accepted[0]?.streams[0]?.stream?.resume();
    await until('a part of the backlog to be read', () => reads.length > 5);
    const short = openStream(connection);
    write(short, 'short');
    await until('everything', () => (accepted[0]?.streams[0]?.size ?? 0) === 2_000_005 && reads.some(isShort));
    counting = false;
    const backlog = reads.slice(1);
    const parts = backlog.filter((read) => !isShort(read));
    expect(new Set(parts.map(([at]) => at)).size, 'turns').to.equal(parts.length);
    const at = backlog.findIndex(isShort);
    expect(at).to.be.below(backlog.length - 5);
  });
});

function isShort([, text]: [round: number, text: string]): boolean {
  return text === 'short';
}
