import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import type * as transportApi from '../../../../src/entries/transport.js';
import type { QuicEndpointOptions } from '../../../../src/node/standalone.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { createMemorySessionStore, type SessionStore } from '../../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { buildOf, importFrom, LATEST_RELEASE, RELEASES, releaseBuild } from '../../../compat/releases.js';
import { contractWith } from './contract.js';
import {
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listenEcho,
  openStream,
  pemFor,
  until,
  vanish,
  type WatchedStream,
  write,
} from './support.js';

contractWith('a server on the addon, a client on @matrixai/quic', { engine: 'addon' }, { engine: 'matrixai' });
contractWith('a server on @matrixai/quic, a client on the addon', { engine: 'matrixai' }, { engine: 'addon' });

const PATIENT = { handshakeTimeoutMs: 60_000, idleTimeoutMs: 180_000, datagramBytesMax: 1_350 };
const released: QuicEndpoint[] = [];

/** An endpoint of this build on an engine, or one of a release. */
async function open(kind: string, role: 'worker' | 'client', options: Partial<QuicEndpointOptions> = {}) {
  const transport = { ...PATIENT, ...options.transport };
  if (kind === 'addon' || kind === 'matrixai') {
    return await endpoint(role, role, { ...options, transport: { ...transport, engine: kind } });
  }
  const api: typeof transportApi = await importFrom(buildOf(RELEASES[kind] as string).dir, 'entries/transport.js');
  const made = (await api.createQuicEndpoint({
    listen: { host: '127.0.0.1', port: 0 },
    tls: await pemFor(role, role),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    scheduler: () => new api.ClassScheduler(),
    ...options,
    // The build of a release has no addon, which the test run's FLOTILLA_ENGINE asks for.
    transport: { ...transport, engine: 'matrixai' },
  })) as QuicEndpoint;
  released.push(made);
  return made;
}

async function earnSession(client: QuicEndpoint, server: QuicEndpoint, sessions: SessionStore): Promise<void> {
  const connection = await connect(client, server).open();
  await echo(connection, 'first');
  await until('a session', () => sessions.get(`worker@127.0.0.1:${server.address.port}`) !== undefined);
  connection.close(0, '');
}

async function expectEarlyData(client: QuicEndpoint, server: QuicEndpoint): Promise<void> {
  let early: WatchedStream | undefined;
  const dialled = connect(client, server, {}, (connection) => {
    if (connection.state !== 'early') return;
    early = openStream(connection);
    write(early, 'early');
  });
  expect(await dialled.open()).to.include({ resumed: true, earlyData: true });
  await until('the echo', () => early?.text() === 'early');
  expect(server.counters.handshakesEarlyData).to.equal(1);
}

for (const [first, second] of [
  ['addon', 'matrixai'],
  ['matrixai', 'addon'],
  ['addon', LATEST_RELEASE],
  [LATEST_RELEASE, 'addon'],
] as const) {
  describe(`QUIC between ${first} and ${second}`, () => {
    before(function () {
      // With a cold cache this installs and compiles the release, which blocks the event loop for up to a minute.
      if (first === LATEST_RELEASE || second === LATEST_RELEASE) releaseBuild(this, LATEST_RELEASE);
    });

    afterEach(async () => {
      await closeEndpoints();
      await Promise.all(released.splice(0).map((made) => made.close()));
    });

    it('carries a transfer in both directions, after a Retry', async () => {
      const server = await open(first, 'worker', { transport: { retryAboveHalfOpen: 0 } });
      listenEcho(server);
      const text = randomBytes(1_000_000).toString('hex');
      const connection = await connect(await open(second, 'client'), server).open();
      expect((await echo(connection, text)) === text, 'the echo is intact').to.equal(true);
      expect(server.counters.retriesSent).to.be.above(0);
    });

    it('resumes a session with 0-RTT data', async () => {
      const sessions = createMemorySessionStore();
      const [server, client] = [await open(first, 'worker'), await open(second, 'client', { sessions })];
      listenEcho(server);
      await earnSession(client, server, sessions);
      await expectEarlyData(client, server);
    });

    it(`resumes a session of ${first} after both sides have changed to ${second}`, async () => {
      const ofClient = { tls: await pemFor('client', 'c1'), sessions: createMemorySessionStore() };
      const ticketKey = randomBytes(48);
      const before = await open(first, 'worker', { ticketKey });
      listenEcho(before);
      await earnSession(await open(first, 'client', ofClient), before, ofClient.sessions);
      await before.close();
      const after = await open(second, 'worker', { ticketKey, listen: before.address });
      listenEcho(after);
      await expectEarlyData(await open(second, 'client', ofClient), after);
    });
  });
}

describe('a server that restarts on the other engine', () => {
  afterEach(closeEndpoints);

  it('resets the connections of its predecessor', async () => {
    const tls = await pemFor('worker', 'w1');
    const server = await open('matrixai', 'worker', { tls });
    listenEcho(server);
    const dialled = connect(await open('addon', 'client'), server);
    await echo(await dialled.open(), 'before');
    await vanish(server);
    listenEcho(await open('addon', 'worker', { tls, listen: server.address }));
    if (dialled.connection?.state === 'open') write(openStream(dialled.connection), 'after');
    expect((await dialled.end()).message).to.contain('restarted');
  });
});
