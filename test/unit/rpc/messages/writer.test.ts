import { expect } from 'chai';
import { type Clock, SendBuffer } from '../../../../src/base/index.js';
import { MessageWriter } from '../../../../src/rpc/messages/writer.js';
import { DIALECT } from '../../../../src/rpc/wire/marks.js';
import type { Stream } from '../../../../src/transport/index.js';

const RECEIVER = { messageBytesMax: 4_000_000, dialect: DIALECT.EXACT };

/** As much of a stream as a writer uses. */
function fakeStream(): Stream {
  const stream: Partial<Stream> = { out: new SendBuffer(), flush: () => undefined };
  return stream as Stream;
}

function fakeClock(): Clock & { now: number; fire: (() => void)[] } {
  const fire: (() => void)[] = [];
  return {
    now: 0,
    fire,
    nowMs() {
      return this.now;
    },
    wallMs: () => 0,
    setTimer: (_delayMs, callback) => {
      fire.push(callback);
      return { cancel: () => undefined };
    },
  };
}

describe('a message writer', () => {
  it('pauses a producer that never waits once it has blocked the event loop for too long', () => {
    const clock = fakeClock();
    const writer = new MessageWriter('output', { name: 'shop.order' }, fakeStream(), 1, RECEIVER, undefined, clock);
    const pauses: number[] = [];
    for (let message = 0; message < 1_000; message++) {
      clock.now += 0.1;
      writer.write(message);
      if (writer.pause() === undefined) continue;
      pauses.push(message);
      clock.fire.shift()?.();
    }
    expect(pauses.length).to.be.within(5, 9);
  });

  it('does not pause a producer that is fast', () => {
    const writer = new MessageWriter(
      'output',
      { name: 'shop.order' },
      fakeStream(),
      1,
      RECEIVER,
      undefined,
      fakeClock(),
    );
    for (let message = 0; message < 10_000; message++) {
      writer.write(message);
      expect(writer.pause()).to.equal(undefined);
    }
  });

  it('does not pause one that writes a message per event-loop iteration, however long it continues', () => {
    const clock = fakeClock();
    const stream = fakeStream();
    const writer = new MessageWriter('output', { name: 'shop.order' }, stream, 1, RECEIVER, undefined, clock);
    for (let message = 0; message < 1_000; message++) {
      clock.now += 1;
      writer.write(message);
      expect(writer.pause()).to.equal(undefined);
      stream.out.clear(); // as the transport does at the end of the iteration
    }
  });

  it('waits for a peer that reads more slowly than the writer, until it has read enough', async () => {
    const writer = new MessageWriter(
      'output',
      { name: 'shop.order' },
      fakeStream(),
      1,
      RECEIVER,
      undefined,
      fakeClock(),
    );
    writer.write('x'.repeat(2_000_000));
    const pause = writer.pause();
    expect(pause).to.be.instanceOf(Promise);
    writer.onDrained();
    await pause;
  });
});
