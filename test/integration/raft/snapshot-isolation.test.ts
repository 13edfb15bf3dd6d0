import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import type { NodeRole } from '../../../src/base/index.js';
import type { LogIndex, MemberId, Term } from '../../../src/raft/index.js';
import { MemorySnapshotStore } from '../../../src/storage/index.js';
import type { Connection, Endpoint } from '../../../src/transport/index.js';
import type { QuicConnection } from '../../../src/transport/quic/connection/connection.js';
import type { QuicStreamWriter } from '../../../src/transport/quic/streams/writer.js';
import type { TcpLink } from '../../../src/transport/tcp/link.js';
import { closeTcpEndpoints, tcpEndpoint } from '../transport/tcp/support.js';
import { append, GROUP, heartbeat, QuicNetWorld, say, type TestDirector } from './net-world.js';

const MiB = 2 ** 20;

/** A QUIC connection or a TCP socket. */
interface Path {
  readonly sentBytes: number;
  /** Stops sending, and returns a function that continues. */
  block(): () => void;
}

class TcpNetWorld extends QuicNetWorld {
  override endpointOf(role: NodeRole, id: string): Promise<Endpoint> {
    return tcpEndpoint(role, id);
  }

  override async close(): Promise<void> {
    await super.close();
    await closeTcpEndpoints();
  }
}

for (const [name, World, pathsOf] of [
  ['QUIC', QuicNetWorld, quicPathsOf],
  ['TCP', TcpNetWorld, tcpPathsOf],
] as const) {
  describe(`a snapshot over ${name}`, () => {
    let world: QuicNetWorld;
    beforeEach(() => {
      world = new World();
    });
    afterEach(() => world.close());

    it('is overtaken by heartbeats and log entries, even if its own connection is blocked', async () => {
      const options = { snapshot: { stallMs: 600_000 } };
      const a = await world.director('d1', { options });
      const b = await world.director('d2', { options, snapshots: new MemorySnapshotStore() });
      say(a, b, heartbeat(0));
      await world.until('the link', () => b.group.rounds.length === 1);
      // A transfer uses the main connection if the bulk port answers late, so this one opens the bulk connection.
      await sendSnapshot(a, b, 1, [randomBytes(1)]);
      await world.until('the bulk connection', () => connectionsOf(a).every(({ state }) => state === 'open'));

      let unblock: (() => void) | undefined;
      const sending = sendSnapshot(a, b, 2, [randomBytes(4 * MiB), randomBytes(4 * MiB)], async () => {
        await world.until('a part of it', () => b.network.counters.snapshotBytesReceived > MiB / 2);
        const [busiest] = connectionsOf(a)
          .flatMap(pathsOf)
          .sort((x, y) => y.sentBytes - x.sentBytes);
        unblock = busiest!.block();
      });
      await world.until(
        'the blocked transfer',
        () => unblock !== undefined && connectionsOf(a).some(({ unsentBytes }) => unsentBytes > 0),
      );
      say(a, b, heartbeat(1));
      await world.until('the heartbeat', () => b.group.rounds.length === 2);
      say(a, b, append(1, 100));
      await world.until('the entry', () => b.group.count('appendRequest') === 1);
      unblock?.();
      await sending;
      const arrivals = b.group.received.slice(2).map(({ message }) => message.type);
      expect(arrivals).to.deep.equal(['heartbeat', 'appendRequest', 'installSnapshot']);
    });
  });
}

/** Sends a snapshot that consists of `parts`, and awaits `pause` before it reads the last one. */
async function sendSnapshot(
  from: TestDirector,
  to: TestDirector,
  index: number,
  parts: readonly Buffer[],
  pause = async (): Promise<void> => {},
): Promise<void> {
  const meta = { index: index as LogIndex, term: 1 as Term, config: Buffer.from('a configuration') };
  const source = new MemorySnapshotStore();
  await source.save(meta, Readable.from(parts));
  source.read = async function* () {
    yield* parts.slice(0, -1);
    await pause();
    yield* parts.slice(-1);
  };
  const message = { type: 'installSnapshot', to: 2 as MemberId, term: 1 as Term, meta } as const;
  await from.network.sendSnapshot(to.id, GROUP, 1 as MemberId, message, source);
}

function connectionsOf({ endpoint, bulkEndpoint }: TestDirector): Connection[] {
  return [...endpoint.connections(), ...(bulkEndpoint?.connections() ?? [])];
}

function quicPathsOf(connection: Connection): Path[] {
  const native = (connection as QuicConnection).native!;
  const { sentBytes } = Reflect.get(connection, 'streams').writer as QuicStreamWriter;
  const block = () => {
    Reflect.set(native, 'send', () => 0);
    return () => Reflect.deleteProperty(native, 'send');
  };
  return [{ sentBytes, block }];
}

function tcpPathsOf(connection: Connection): Path[] {
  return (Reflect.get(connection, 'links') as TcpLink[]).map(({ socket }) => ({
    sentBytes: socket.bytesWritten,
    block() {
      socket.cork();
      return () => socket.uncork();
    },
  }));
}
