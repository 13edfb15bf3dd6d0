import type { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { SocketAddress } from '../../../../src/base/index.js';
import { probeTcp } from '../../../../src/transport/fallback/index.js';
import { handshakeQueue } from '../../../../src/transport/handshake-queue.js';
import { connect, listenEcho, until } from '../quic/support.js';
import { closeTcpEndpoints, skippingClock, tcpEndpoint, tcpServer } from '../tcp/support.js';

function probeOf(to: SocketAddress) {
  const outcomes: string[] = [];
  const probe = probeTcp({ host: '127.0.0.1', port: 0 }, to, (failure) => outcomes.push(failure ?? 'answered'));
  const outcome = async () => {
    await until('the outcome', () => outcomes.length > 0);
    return outcomes.join();
  };
  return { probe, outcomes, outcome };
}

describe('the TCP probe', () => {
  afterEach(closeTcpEndpoints);

  it('is answered without a handshake, and fails once the node is gone', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    expect(await probeOf(server.address).outcome()).to.equal('answered');
    expect(server.counters).to.include({ handshakesFull: 0, handshakesFailed: 0 });
    await server.close();
    expect(await probeOf(server.address).outcome()).to.include('ECONNREFUSED');
  });

  it('is accepted but not answered until the process closes its side', async () => {
    let far: Socket | undefined;
    const address = await tcpServer((socket) => {
      socket.allowHalfOpen = true;
      socket.resume().once('end', () => (far = socket));
    });
    const { probe, outcomes, outcome } = probeOf(address);
    await until('the FIN', () => far !== undefined);
    expect([probe.isAccepted, outcomes]).to.deep.equal([true, []]);
    far?.end();
    expect(await outcome()).to.equal('answered');
  });

  it('is answered through a proxy that closes with a reset', async () => {
    const address = await tcpServer((socket) => {
      socket.allowHalfOpen = true;
      socket.resume().once('end', () => socket.resetAndDestroy());
    });
    expect(await probeOf(address).outcome()).to.equal('answered');
  });

  it('waits until a starting node accepts connections', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const { outcomes, outcome } = probeOf(server.address);
    await connect(await tcpEndpoint('client', 'c1'), server).end();
    expect([outcomes, server.counters.connectionsRefused]).to.deep.equal([[], 1]);
    listenEcho(server);
    expect(await outcome()).to.equal('answered');
  });

  it('fails if the node is still starting after its handshake timeout', async () => {
    const clock = skippingClock();
    const server = await tcpEndpoint('worker', 'w1', { clock });
    const { outcome } = probeOf(server.address);
    await connect(await tcpEndpoint('client', 'c1'), server).end();
    await sleep(1_100);
    clock.skippedMs += 60_000;
    expect(await outcome()).to.include('ECONNRESET');
  });

  it('does not overtake a backlog of datagrams', async () => {
    const clock = skippingClock();
    const server = await tcpEndpoint('worker', 'w1', { clock });
    listenEcho(server);
    handshakeQueue(clock).setBacklog(server, true);
    const { outcomes, outcome } = probeOf(server.address);
    await connect(await tcpEndpoint('client', 'c1'), server).open();
    expect(outcomes).to.deep.equal([]);
    handshakeQueue(clock).setBacklog(server, false);
    clock.skippedMs += 2_000;
    expect(await outcome()).to.equal('answered');
  });
});
