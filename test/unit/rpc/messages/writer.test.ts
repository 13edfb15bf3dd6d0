import { expect } from 'chai';
import { type Clock, type LimitLog, SendBuffer } from '../../../../src/base/index.js';
import { FlowControl } from '../../../../src/rpc/messages/flow/flow-control.js';
import { MessageWriter } from '../../../../src/rpc/messages/writer.js';
import { DIALECT } from '../../../../src/rpc/wire/marks.js';
import type { Connection, Stream } from '../../../../src/transport/index.js';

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

function writerOn(stream: Stream, clock: Clock): MessageWriter {
  const node = { identity: { role: 'worker' }, clock, limitLog: {} as LimitLog } as const;
  const flow = new FlowControl(node, { unsentBytes: 0 } as Connection, {
    out: new SendBuffer(),
    written: () => undefined,
  });
  flow.onHello({ windowBytes: 4_000_000 });
  const method = { name: 'shop.order' };
  return new MessageWriter(flow, stream, {
    id: 1,
    method,
    name: 'output',
    receiver: RECEIVER,
    compression: undefined,
    mayBecomeBulk: false,
  });
}

describe('a message writer', () => {
  it('pauses a producer that never waits once it has blocked the event loop for too long', () => {
    const clock = fakeClock();
    const writer = writerOn(fakeStream(), clock);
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

  it('lets each message be sent if the producer blocks the event loop between them', () => {
    const clock = fakeClock();
    const stream = fakeStream();
    const writer = writerOn(stream, clock);
    const pauses = [0, 1, 2, 3].filter((step) => {
      clock.now += 100;
      writer.write(step);
      if (writer.pause() === undefined) return false;
      stream.out.clear();
      clock.fire.shift()?.();
      return true;
    });
    expect(pauses).to.deep.equal([1, 2, 3]);
  });

  it('does not pause a producer that is fast', () => {
    const writer = writerOn(fakeStream(), fakeClock());
    for (let message = 0; message < 10_000; message++) {
      writer.write(message);
      expect(writer.pause()).to.equal(undefined);
    }
  });

  it('does not pause one that writes a message per event-loop iteration, however long it continues', () => {
    const clock = fakeClock();
    const stream = fakeStream();
    const writer = writerOn(stream, clock);
    for (let message = 0; message < 1_000; message++) {
      clock.now += 1;
      writer.write(message);
      expect(writer.pause()).to.equal(undefined);
      stream.out.clear(); // as the transport does at the end of the iteration
    }
  });

  it('waits for a peer that reads more slowly than the writer, until it has read enough', async () => {
    const stream = fakeStream();
    const writer = writerOn(stream, fakeClock());
    writer.write('x'.repeat(2_000_000));
    const pause = writer.pause();
    expect(pause).to.be.instanceOf(Promise);
    stream.out.clear();
    writer.onDrained();
    await pause;
  });
});
