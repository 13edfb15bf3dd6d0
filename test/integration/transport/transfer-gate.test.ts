import { expect } from 'chai';
import { systemClock } from '../../../src/system/index.js';
import { openRecorded, RecordingConnection, write } from '../../../src/testing/index.js';
import { TransferGate } from '../../../src/transport/index.js';
import { closeEndpoints, endpoint, until } from './quic/support.js';
import { closeTcpEndpoints, tcpEndpoint } from './tcp/support.js';

for (const [name, create, close] of [
  ['QUIC', endpoint, closeEndpoints],
  ['TCP', tcpEndpoint, closeTcpEndpoints],
] as const) {
  describe(`a transfer gate over ${name}`, () => {
    const gate = new TransferGate(systemClock);

    after(() => {
      gate.disable();
      return close();
    });

    it('holds streams at its window, lets control pass, and serves them round-robin', async () => {
      const [server, client] = [await create('worker', 'w1'), await create('client', 'c1')];
      const far = new RecordingConnection();
      server.listen(() => far);
      const connection = client.connect({ address: server.address, role: 'worker' }, new RecordingConnection());
      await until('the connection is open', () => connection.state === 'open');
      const streams = [0, 1, 2].map(() => openRecorded(connection, 'bulk')!.stream);
      for (const stream of streams) {
        stream.setGate!(gate);
        write(stream, Buffer.alloc(SIZE_BYTES));
        stream.end();
      }
      const sent = () => streams.map(({ out }) => SIZE_BYTES - out.length);
      const total = (counts: number[]) => counts.reduce((sum, count) => sum + count, 0);
      await until('the window has arrived', () => total(far.streams.map(({ sizeBytes }) => sizeBytes)) > 13_000);
      write(openRecorded(connection, 'control')!.stream, 'heartbeat');
      await until('control has arrived', () => far.streams.some(({ text }) => text === 'heartbeat'));
      expect(total(sent())).to.be.at.most(14_720);
      expect(client.counters.transferWaits).to.be.above(0);

      let sentWhenAllBegan: number[] | undefined;
      gate.enable(() => {
        if (Math.min(...sent()) > 0) sentWhenAllBegan ??= sent();
        setImmediate(() => gate.onAnswer(systemClock.nowMs(), total(sent())));
      });
      const isWhole = ({ fins, sizeBytes }: { fins: number; sizeBytes: number }) =>
        fins === 1 && sizeBytes === SIZE_BYTES;
      await until('all have arrived', () => far.streams.filter(isWhole).length === 3);
      expect(Math.max(...sentWhenAllBegan!)).to.be.below(SIZE_BYTES);
    });

    it('is distinguished from the flow control of a stream', async () => {
      const [server, client] = [await create('worker', 'w1'), await create('client', 'c1')];
      const far = new RecordingConnection();
      server.listen(() => far);
      const connection = client.connect({ address: server.address, role: 'worker' }, new RecordingConnection());
      await until('the connection is open', () => connection.state === 'open');
      write(openRecorded(connection, 'control')!.stream, 'hello');
      const { stream } = openRecorded(connection, 'bulk')!;
      const unanswered = new TransferGate(systemClock);
      stream.setGate!(unanswered);
      write(stream, Buffer.alloc(10 * SIZE_BYTES));
      const reader = () => far.streams.find(({ sizeBytes }) => sizeBytes > 1_000);
      await until('only the gate holds it', () => reader()?.sizeBytes === stream.sentBytes && !stream.isBlocked);

      reader()!.stream!.pause();
      unanswered.disable();
      await until('its window is full', () => stream.sentBytes! > SIZE_BYTES && stream.isBlocked === true);
      reader()!.stream!.resume();
      await until('all has arrived', () => reader()!.sizeBytes === 10 * SIZE_BYTES && !stream.isBlocked);
      expect(stream.sentBytes).to.equal(10 * SIZE_BYTES);
    });
  });
}

const SIZE_BYTES = 1_000_000;
