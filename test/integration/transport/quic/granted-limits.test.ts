import { expect } from 'chai';
import { createMemorySessionStore } from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { closeEndpoints, connect, echo, endpoint, listenEcho, openStream, until, write } from './support.js';

/** The windows are smaller than the initial congestion window on loopback. */
const LIMITS = { streamWindowBytes: 20_000, connectionWindowBytes: 70_000, streamsMax: 9 };
const transport = { ...LIMITS, handshakeTimeoutMs: 60_000 };

describe('what a QUIC engine grants to its peer', () => {
  afterEach(closeEndpoints);

  /** The peers' engines are asked directly, because only they know what they were granted. */
  async function open() {
    const server = await endpoint('worker', 'w1', { transport });
    const accepted = listenEcho(server);
    const client = (await connect(await endpoint('client', 'c1', { transport }), server).open()) as QuicConnection;
    await until('the server', () => accepted[0]?.connection?.state === 'open');
    return { client, near: client.native!, far: (accepted[0]!.connection as QuicConnection).native!, accepted };
  }

  it('is streamsMax streams of each kind', async () => {
    const { near } = await open();
    expect([near.peerStreamsLeftBidi(), near.peerStreamsLeftUni()]).to.deep.equal([9, 9]);
  });

  it('is streamWindowBytes on a stream of either kind, and connectionWindowBytes on all together', async () => {
    const { near } = await open();
    const accepted = [0, 2, 4, 8].map((id) => near.streamSend(id, Buffer.alloc(100_000), false));
    expect(accepted).to.deep.equal([20_000, 20_000, 20_000, 10_000]);
  });

  it('is streamWindowBytes for the reply on its own stream', async () => {
    const { client, far, accepted } = await open();
    const request = openStream(client);
    write(request, 'x');
    await until('the echo', () => request.size === 1);
    const { id } = accepted[0]!.streams[0]!.stream!;
    expect(far.streamSend(id, Buffer.alloc(100_000), false)).to.equal(20_000 - 1);
  });

  it('does not grow beyond these windows during a transfer', async () => {
    const { client, near } = await open();
    const upload = openStream(client);
    let capacityMax = 0;
    upload.react = () => {
      capacityMax = Math.max(capacityMax, near.streamCapacity(upload.stream!.id));
    };
    write(upload, Buffer.alloc(1_000_000));
    await until('the echo', () => upload.size === 1_000_000);
    expect(capacityMax).to.be.within(1, 20_000);
    const accepted = [4, 8, 12, 16, 20].map((id) => near.streamSend(id, Buffer.alloc(100_000), false));
    expect(accepted.reduce((sum, bytes) => sum + bytes)).to.be.at.most(70_000);
  });

  it('is no early data if earlyData is off', async () => {
    const server = await endpoint('worker', 'w1', { transport: { earlyData: false } });
    listenEcho(server);
    const client = await endpoint('client', 'c1', { sessions: createMemorySessionStore() });
    await echo(await connect(client, server).open(), 'a ticket precedes the echo');
    expect(await connect(client, server).open()).to.include({ resumed: true, earlyData: false });
  });
});
