import { expect } from 'chai';
import { skip } from '../../../support/skip.js';
import { closeEndpoints, connect, endpoint, listen, openStream, pause, until, write } from './support.js';

describe('acknowledgements', () => {
  afterEach(closeEndpoints);

  it('are piggybacked on a reply that is ready one event-loop iteration later', async () => {
    const server = await endpoint('worker', 'w1');
    const client = await endpoint('client', 'c1');
    listen(server, (watched) => {
      watched.react = (own, data) => {
        setImmediate(() => {
          own.stream?.out.append(data);
          own.stream?.flush();
        });
      };
    });
    const connection = await connect(client, server).open();
    const asked = openStream(connection, 'control');
    write(asked, 'first');
    await until('the first answer', () => asked.text() === 'first');
    await pause(50);
    const before = server.counters.datagramsSent;
    for (let i = 0; i < ROUNDS; i += 1) {
      const { size } = asked;
      write(asked, 'again');
      await until('an answer', () => asked.size === size + 5);
      await pause(20);
    }
    // One each, plus a few if the machine was busy. Standalone acknowledgements would double the count.
    expect(server.counters.datagramsSent - before).to.be.within(ROUNDS, 1.5 * ROUNDS);
  });

  it('of a large message are also piggybacked on its reply', async function () {
    const options = { transport: { datagramBytesMax: 1_350 } };
    const server = await endpoint('worker', 'w1', options);
    const client = await endpoint('client', 'c1', options);
    // Without it, each datagram arrives separately and may be acknowledged before the message is complete.
    if (server.segmentation !== 'on') skip(this, `segmentation offload is off: ${server.segmentation}`);
    const message = Buffer.alloc(5_000);
    listen(server, (watched) => {
      watched.react = (own) => {
        if (own.size % message.length !== 0) return;
        own.stream?.longMessageEnded?.();
        setImmediate(() => setImmediate(() => write(own, 'done')));
      };
    });
    const asked = openStream(await connect(client, server).open(), 'data');
    let before = 0;
    for (let i = 0; i <= ROUNDS; i += 1) {
      write(asked, message);
      await until('an answer', () => asked.size === 4 * (i + 1));
      await pause(i === 0 ? 50 : 20);
      if (i === 0) before = server.counters.datagramsSent;
    }
    expect(server.counters.datagramsSent - before).to.be.within(ROUNDS, 1.5 * ROUNDS);
  });

  it('are sent separately when no reply follows', async () => {
    const server = await endpoint('worker', 'w1');
    const client = await endpoint('client', 'c1');
    const accepted = listen(server);
    const connection = await connect(client, server).open();
    const asked = openStream(connection, 'control');
    write(asked, 'first');
    await until('the first message', () => accepted[0]?.streams[0]?.size === 5);
    await pause(50);
    const before = server.counters.datagramsSent;
    for (let i = 0; i < ROUNDS; i += 1) {
      write(asked, 'again');
      await pause(20);
    }
    await until('the last message', () => accepted[0]?.streams[0]?.size === 5 * (ROUNDS + 1));
    await until('the acknowledgements', () => server.counters.datagramsSent - before >= ROUNDS / 2);
  });
});

const ROUNDS = 20;
