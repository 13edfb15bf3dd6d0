import { expect } from 'chai';
import { LIMITS, type LimitLog } from '../../../../src/base/index.js';
import { ConnectionMemory } from '../../../../src/rpc/messages/flow/connection-memory.js';
import { ReceiveWindows } from '../../../../src/rpc/messages/flow/receive-windows.js';
import { COUNTED_BYTES, HeapClaim } from '../../../../src/rpc/messages/heap-claim.js';
import { encodePacked } from '../../../../src/rpc/messages/packed-encoder.js';
import { readPayload } from '../../../../src/rpc/messages/payload.js';
import { MessageQueue } from '../../../../src/rpc/messages/queue.js';
import { encodeMessage, joinedMessage } from '../../../../src/rpc/wire/message.js';
import { lastDecoded } from '../../../../src/rpc/wire/weights.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { BufferBudget, type Connection, HeapBudget } from '../../../../src/transport/index.js';

describe('the estimated heap of a decoded message', () => {
  const many = (item: () => unknown) => Array.from({ length: 1_000 }, item);

  for (const [format, encode] of [
    ['MessagePack', encodeMessage],
    ['the packed format', encodePacked],
  ] as const) {
    // The least is what V8 takes for the large part.
    for (const [name, large, least, most] of [
      ['a long two-byte string', `ą${'a'.repeat(50_000)}`, 100_000, 101_000],
      ['short two-byte strings', many(() => `ą${'a'.repeat(99)}`), 224_000, 230_000],
      ['empty objects', many(() => ({})), 64_000, 80_000],
      ['rows', many(() => ({ id: 1, name: 'Ada', score: 0.5 })), 88_000, 260_000],
      ['binary data', Buffer.alloc(100_000), 0, 1_000],
    ] as const) {
      it(`covers ${name} in ${format}`, () => {
        const bytes = Buffer.from(joinedMessage(encode([{ large }, { large: 0 }])!));
        lastDecoded.heapBytes = -1;
        readPayload(0, bytes, 0, bytes.length, bytes.length * 10);
        expect(lastDecoded.heapBytes).to.be.within(least, most);
      });
    }
  }

  it('is small for a message that is only binary data', () => {
    const bytes = joinedMessage(encodeMessage(Buffer.alloc(100_000)));
    lastDecoded.heapBytes = -1;
    readPayload(0, bytes, 0, bytes.length, bytes.length);
    expect(lastDecoded.heapBytes).to.be.within(0, 1_000);
  });
});

describe('a heap of 800 bytes', () => {
  for (const [name, heldBytes, usedBytes, peer, bytes, isAccepted] of [
    ['accepts messages up to its reserve, however full it is', 90, 800, 'holder', 10, true],
    ['rejects further ones', 90, 800, 'holder', 11, false],
    ['accepts any amount while two and a half reserves are free', 5_000, 550, 'holder', 10, true],
    ['keeps half a reserve for the next messages of the streams that it has admitted', 5_000, 551, 'holder', 10, false],
    ['gives that half to a certificate that holds only one reserve', 100, 600, 'holder', 10, true],
    ['keeps the second reserve from a certificate that holds as much', 100, 601, 'holder', 10, false],
    ['gives the second reserve to another certificate', 5_000, 700, 'other', 10, true],
    ['gives the first reserve to nobody', 5_000, 701, 'other', 10, false],
    ['frees messages while it is full', 5_000, 800, 'holder', -10, true],
  ] as const) {
    it(name, () => {
      let used = 0;
      const budget = new HeapBudget({
        bytesMax: 800,
        usedBytes: () => used,
        survivedBytes: () => 0,
        collectedBytes: () => 0,
      });
      budget.hold('holder', heldBytes + 1_000);
      budget.hold('holder', -1_000);
      used = usedBytes;
      expect(budget.hold(peer, bytes)).to.equal(isAccepted);
    });
  }
});

describe('the messages that handlers have received, in a heap of 80 MiB', () => {
  const MiB = 2 ** 20;
  let survivedMiB: number;
  let collectedMiB: number | undefined;
  let measurements: number;
  let budget: HeapBudget;
  const claim = (peer = 'peer') => new HeapClaim(budget, peer, () => new Error('full'));

  /** Returns how many of `count` messages of 1 MiB are accepted, if `keptMiB` of each survives. */
  function receive(stream: HeapClaim, count: number, keptMiB: number): number {
    for (let accepted = 0; accepted < count; accepted += 1) {
      try {
        stream.receive(MiB);
      } catch {
        return accepted;
      }
      survivedMiB += keptMiB;
    }
    return count;
  }

  beforeEach(() => {
    survivedMiB = 20;
    collectedMiB = undefined;
    measurements = 0;
    const survivedBytes = (): number => {
      measurements += 1;
      return survivedMiB * MiB;
    };
    const collectedBytes = (): number => (collectedMiB ?? survivedMiB) * MiB;
    budget = new HeapBudget({ bytesMax: 80 * MiB, usedBytes: () => 80 * MiB, survivedBytes, collectedBytes });
  });

  for (const [name, startMiB, keptMiB, accepted] of [
    ['may fill 75 % of it', 20, 1, 41],
    ['count with the share that is kept', 20, 0.25, 161],
    ['may take its reserve, however full it is', 65, 1, 11],
    ['are unlimited if they are dropped, however full it is', 79, 0, 1_000],
  ] as const) {
    it(name, () => {
      survivedMiB = startMiB;
      expect(receive(claim(), 1_000, keptMiB)).to.equal(accepted);
    });
  }

  it('may take half of the remaining heap too, until a full collection shows that they are no garbage', () => {
    collectedMiB = survivedMiB;
    expect(receive(claim(), 1_000, 1)).to.equal(51);
  });

  it('count after their stream has ended, also if they are seen to survive only later', () => {
    for (let stream = 0; stream < 9; stream += 1) receive(claim(), 5, 0);
    survivedMiB += 45;
    expect(receive(claim(), 1, 0)).to.equal(0);
  });

  it('leave a second reserve to another certificate', () => {
    receive(claim(), 1_000, 1);
    expect(receive(claim('other'), 4, 1)).to.equal(4);
  });

  it('stop counting when their handler ends, although they have not been collected', () => {
    const collector = claim();
    receive(collector, 1_000, 1);
    collector.release();
    collector.release();
    expect(receive(claim(), 1_000, 0)).to.equal(1_000);
    expect(receive(claim(), 1_000, 1)).to.equal(11);
  });

  it('make room for the remaining streams when a handler ends, but only once', () => {
    const [first, second] = [claim(), claim()];
    receive(first, 20, 1);
    receive(second, 1_000, 1);
    first.release();
    expect(receive(second, 5, 1)).to.equal(5);
    survivedMiB -= 20;
    receive(second, 1_000, 1);
    expect(survivedMiB).to.equal(61);
  });

  it('stop counting when they have been collected', () => {
    const stream = claim();
    receive(stream, 1_000, 1);
    survivedMiB = 20;
    expect(receive(stream, 1_000, 1)).to.equal(41);
  });

  it('are measured once per MiB, and never for a small stream', () => {
    claim().receive(COUNTED_BYTES - 1);
    expect(measurements).to.equal(0);
    const stream = claim();
    for (let count = 0; count < 4_096; count += 1) stream.receive(1_024);
    expect(measurements).to.equal(4);
  });
});

describe('the heap that the messages of a stream take', () => {
  let units: number;
  let isFull: boolean;
  let queue: MessageQueue;
  const push = (count: number) => queue.push('message', 1, 1, count * COUNTED_BYTES);

  beforeEach(() => {
    units = 0;
    isFull = false;
    const hold = (_: string, bytes: number): boolean => {
      if (bytes > 0 && isFull) return false;
      units += bytes / COUNTED_BYTES;
      return true;
    };
    queue = new MessageQueue(undefined, () => undefined);
    queue.heap = new HeapClaim(Object.assign(new HeapBudget(), { hold }), 'peer', () => new Error('full'));
  });

  it('includes a message until the next one is delivered', async () => {
    push(1);
    push(2);
    await queue.next();
    expect(units).to.equal(3);
    await queue.next();
    const waiting = queue.next();
    expect(units).to.equal(2);
    push(4);
    await waiting;
    expect(units).to.equal(4);
  });

  it('lets a reader that waits exchange its message while the heap is full', async () => {
    push(2);
    await queue.next();
    isFull = true;
    const waiting = queue.next();
    push(2);
    expect(await waiting).to.deep.equal({ value: 'message', done: false });
    expect(() => push(2)).to.throw('full');
    expect(units).to.equal(2);
  });

  it('admits a small message while the heap is full, but no backlog of them', () => {
    isFull = true;
    push(0.6);
    expect(() => push(0.6)).to.throw('full');
  });

  it('is freed only once', async () => {
    push(2);
    push(2);
    queue.heap!.release();
    await queue.next();
    await queue.next();
    expect(units).to.equal(0);
  });
});

describe('the receive window of a worker with much buffer memory', () => {
  for (const [heapMiB, window] of [
    [1_024, 'wide'],
    [256, 'narrow'],
    [128, 'closed'],
  ] as const) {
    it(`is ${window} with 10 MiB of unread messages and a heap of ${heapMiB} MiB`, () => {
      const budget = new BufferBudget(2 ** 30, {
        bytesMax: heapMiB * 2 ** 20,
        usedBytes: () => 0,
        survivedBytes: () => 0,
        collectedBytes: () => 0,
      });
      const connection = { buffers: budget.open({ peer: undefined, refuse: () => undefined }) } as Connection;
      const memory = new ConnectionMemory(connection, 'worker', {} as LimitLog);
      const windows = new ReceiveWindows(new SimulatedClock(), connection, memory, () => undefined);
      windows.start('credit');
      windows.countUnread(10 * 2 ** 20);
      windows.resize();
      const expected = { wide: windows.wideBytes, narrow: LIMITS.streamWindowBytesMin, closed: 0 };
      expect(windows.windowBytes).to.equal(expected[window]);
    });
  }
});
