import { createHash, randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { type NodeRole, Prng } from '../../../../src/base/index.js';
import type { TransportOptions } from '../../../../src/node/standalone.js';
import type { Connection } from '../../../../src/transport/index.js';
import { FRAGMENT, HEADER_BYTES, INDEX_AT } from '../../../../src/transport/quic/socket/fragments.js';
import { RawProxy } from './raw-peer.js';
import {
  closeEndpoints,
  connect,
  endpoint,
  listen,
  openStream,
  skipWithoutSegmentation,
  until,
  Watched,
  write,
} from './support.js';

const LONG = { datagramBytesMax: 1_350, longPackets: 'all' } as const;
type Path = (datagram: Buffer) => readonly Buffer[];

describe('Long packets', () => {
  const data = randomBytes(2_000_000);
  let proxy: RawProxy | undefined;

  before(skipWithoutSegmentation);

  afterEach(async () => {
    proxy?.close();
    proxy = undefined;
    await closeEndpoints();
  });

  it('carry a transfer in both directions, and no datagram exceeds the size limit', async () => {
    const { client, server, longest } = await exchange(LONG, LONG, () => (datagram) => [datagram]);
    expect(longest).to.equal(1_350);
    for (const { counters } of [client, server]) expect(counters.fragmentsReceived).to.be.above(0);
  });

  it('arrive coalesced by UDP GRO, also over loopback and after a Retry', async () => {
    for (const options of [LONG, { longPackets: 'all' }, { ...LONG, retryAboveHalfOpen: 0 }] as const) {
      const { client, server } = await exchange(options, options);
      for (const { counters } of [client, server]) {
        expect(counters.fragmentsReceived, JSON.stringify(options)).to.be.above(0);
        expect(counters.datagramsJoined).to.be.above(0);
        expect(counters.droppedMalformed).to.equal(0);
      }
    }
  });

  for (const other of [{ longPackets: 'off' }, { segmentation: false }] as const) {
    it(`are not used in either direction if one side has ${JSON.stringify(other)}`, async () => {
      for (const [from, to] of [
        [LONG, { ...LONG, ...other }],
        [{ ...LONG, ...other }, LONG],
      ] as const) {
        const { longest, fragments } = await exchange(from, to, () => (datagram) => [datagram]);
        expect({ longest, fragments }).to.deep.equal({ longest: 1_350, fragments: 0 });
        proxy?.close();
        proxy = undefined;
      }
    });
  }

  it('are off on main connections, and with "directors" on between directors whose path has small datagrams', async () => {
    const hasLong = async (
      from: NodeRole,
      to: NodeRole,
      datagramBytesMax: 1_350 | 'auto',
      longPackets: 'auto' | 'directors' = 'directors',
    ) => {
      const client = await endpoint(from, 'a', { transport: { datagramBytesMax, longPackets } });
      const server = await endpoint(to, 'b', { transport: { datagramBytesMax, longPackets } });
      listen(server, (stream) => {
        stream.react = (own, chunk) => write(own, chunk);
      });
      const stream = openStream(await connect(client, server).open(), 'data');
      write(stream, data.subarray(0, 200_000));
      await until('everything to come back', () => stream.size === 200_000);
      return client.counters.fragmentsSent + server.counters.fragmentsSent > 0;
    };
    expect(await hasLong('director', 'director', 1_350, 'auto')).to.equal(false);
    expect(await hasLong('director', 'director', 1_350)).to.equal(true);
    expect(await hasLong('director', 'director', 'auto')).to.equal(false);
    expect(await hasLong('client', 'director', 1_350)).to.equal(false);
    expect(await hasLong('director', 'worker', 1_350)).to.equal(false);
  });

  it('fall back to ordinary ones behind a firewall that lets only QUIC through', async () => {
    const { fragments, server } = await exchange(
      LONG,
      LONG,
      () => (datagram) => (datagram[0] === FRAGMENT ? [] : [datagram]),
    );
    expect(fragments).to.be.above(0);
    expect(server.counters.fragmentsReceived).to.equal(0);
  });

  it('also fall back there while the peer keeps sending, and never carry handshake data', async () => {
    const client = await endpoint('client', 'c1', { transport: { ...LONG, handshakeTimeoutMs: 60_000 } });
    const server = await endpoint('worker', 'w1', { transport: { ...LONG, handshakeTimeoutMs: 60_000 } });
    proxy = await RawProxy.open(server.address);
    const firstBytes: number[] = [];
    let talk = (): void => undefined;
    proxy.toServer = (datagram) => {
      if (datagram[0] !== FRAGMENT) return [datagram];
      if (datagram[INDEX_AT] === 0) firstBytes.push(datagram[HEADER_BYTES] as number);
      return [];
    };
    let size = 0;
    listen(server, (stream) => {
      talk = () => write(stream, 'more');
      stream.react = (_own, chunk) => {
        size += chunk.length;
      };
    });
    const dialled: Watched = new Watched(undefined, () =>
      write(openStream(dialled.connection as Connection, 'bulk'), data),
    );
    dialled.connection = client.connect({ address: proxy.address, role: 'worker' }, dialled);
    await until('everything to arrive', () => {
      talk();
      return size >= data.length;
    });
    expect(firstBytes).to.not.be.empty;
    expect(firstBytes.filter((first) => (first & 0x80) !== 0)).to.deep.equal([]);
  });

  it('lose no data on a path that drops, duplicates, reorders and corrupts datagrams', async () => {
    const random = new Prng(process.env.SEED ?? 'fragments');
    const { server } = await exchange(LONG, LONG, () => {
      let held: Buffer[] = [];
      return (datagram) => {
        const before = held;
        held = [];
        if (!random.chance(0.03)) return [datagram, ...before];
        const changed = Buffer.from(datagram);
        changed[21 + random.int(Math.min(10, datagram.length - 21))] = random.int(256);
        const kind = random.int(4);
        if (kind === 0) held = [datagram];
        return [...([[], [], [datagram, datagram], [changed]][kind] as Buffer[]), ...before];
      };
    });
    expect(server.counters.fragmentsReceived, `seed ${random.seed}`).to.be.above(0);
  });

  it('work with the default socket buffers of Linux', async () => {
    const small = { ...LONG, socketBufferBytes: 106_496 };
    const { server } = await exchange(small, small);
    expect(server.counters.fragmentsReceived).to.be.above(0);
  });

  /** Sends `data` to a server, which echoes it. With `newPath`, each direction goes through such a path. */
  async function exchange(from: TransportOptions, to: TransportOptions, newPath?: () => Path) {
    const client = await endpoint('client', 'c1', { transport: { ...from, handshakeTimeoutMs: 60_000 } });
    const server = await endpoint('worker', 'w1', { transport: { ...to, handshakeTimeoutMs: 60_000 } });
    const seen = { longest: 0, fragments: 0 };
    const watched =
      (path: Path): Path =>
      (datagram) => {
        seen.longest = Math.max(seen.longest, datagram.length);
        if (datagram[0] === FRAGMENT) seen.fragments += 1;
        return path(datagram);
      };
    if (newPath !== undefined) {
      proxy = await RawProxy.open(server.address);
      proxy.toServer = watched(newPath());
      proxy.toClient = watched(newPath());
    }
    listen(server, (stream) => {
      stream.react = (own, chunk) => write(own, chunk);
    });
    const dialled = new Watched();
    dialled.connection = client.connect({ address: proxy?.address ?? server.address, role: 'worker' }, dialled);
    const stream = openStream(await dialled.open(), 'bulk');
    const hash = createHash('sha256');
    let size = 0;
    stream.react = (_own, chunk) => {
      hash.update(chunk);
      size += chunk.length;
    };
    write(stream, data);
    await until('everything to come back', () => size >= data.length);
    expect(hash.digest('hex')).to.equal(createHash('sha256').update(data).digest('hex'));
    return { client, server, ...seen };
  }
});
