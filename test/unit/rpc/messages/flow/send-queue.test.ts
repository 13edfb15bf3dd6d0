import { expect } from 'chai';
import * as fc from 'fast-check';
import { type OutgoingMessage, SendQueue } from '../../../../../src/rpc/messages/flow/send-queue.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';

const KiB = 1_024;
const MiB = 1_024 * KiB;
const NEVER = Number.POSITIVE_INFINITY;

function message(sizeBytes: number, timeoutMs = NEVER, deadlineMs = timeoutMs): OutgoingMessage {
  return { method: 'a', sizeBytes, timeoutMs, deadlineMs };
}

/** A queue on a link that sends a written message only when the test finishes it. */
class Link {
  readonly clock = new SimulatedClock();
  readonly memory = {
    isPeerUncontrolled: false,
    bytesMax: NEVER,
    freeBytes: NEVER,
    queuedBytes: 0,
    warnings: 0,
    hasRoomToSend: (bytes: number) => bytes <= this.memory.freeBytes,
    countQueued: (bytes: number) => {
      this.memory.queuedBytes += bytes;
    },
    warnOfWait: () => {
      this.memory.warnings += 1;
    },
  };
  readonly queue = new SendQueue(this.clock, this.memory as never);
  readonly written: OutgoingMessage[] = [];

  add(...messages: OutgoingMessage[]): void {
    for (const each of messages) {
      this.queue.add(each, () => {
        this.written.push(each);
        this.queue.setUnsent(each, each.sizeBytes);
      });
    }
  }

  /** Lets the queue write, and finishes what it has written. */
  async round(): Promise<OutgoingMessage[]> {
    await Promise.resolve();
    return this.finish();
  }

  /** Reports all written messages as sent, and returns them. */
  finish(): OutgoingMessage[] {
    const written = this.written.splice(0);
    for (const each of written) this.queue.setUnsent(each, 0);
    return written;
  }

  /** Abandons a reply at its deadline, while a small message is being sent. */
  miss(sizeBytes: number, timeoutMs: number): void {
    const other = message(1);
    this.queue.setUnsent(other, 1);
    this.queue.onAbandoned(message(sizeBytes, timeoutMs, this.clock.nowMs()));
    this.queue.setUnsent(other, 0);
  }
}

describe('the send queue of a connection', () => {
  const admissions: [string, number, (link: Link) => void, boolean][] = [
    ['a message of any size on an idle link', 100 * MiB, () => undefined, true],
    ['4 KiB while others wait', 4 * KiB, (link) => link.add(message(MiB)), true],
    ['more than 4 KiB while others wait', 4 * KiB + 1, (link) => link.add(message(MiB)), false],
    ['4 KiB without memory', 4 * KiB, (link) => Object.assign(link.memory, { freeBytes: 0 }), true],
    ['more than the free memory', MiB + 1, (link) => Object.assign(link.memory, { freeBytes: MiB }), false],
    ['a second huge message', 100 * MiB, (link) => sending(link, 1), true],
    ['half of the room that two huge messages leave', MiB, (link) => sending(link, 2), true],
    ['more than half of that room', MiB + 1, (link) => sending(link, 2), false],
    [
      'any number of huge messages for a peer without flow control',
      100 * MiB,
      (link) => {
        link.memory.isPeerUncontrolled = true;
        sending(link, 9);
      },
      true,
    ],
  ];
  for (const [name, sizeBytes, prepare, isAdmitted] of admissions) {
    it(`${isAdmitted ? 'admits' : 'queues'} ${name}`, () => {
      const link = new Link();
      prepare(link);
      expect(link.queue.admits(message(sizeBytes))).to.equal(isAdmitted);
    });
  }

  function sending({ queue }: Link, count: number): void {
    for (let left = count; left > 0; left -= 1) queue.setUnsent(message(100 * MiB), 100 * MiB);
  }

  it('writes each message that is not removed once, the smallest first, and equal ones in order', async () => {
    const entry = fc.record({ sizeBytes: fc.constantFrom(5 * KiB, MiB, 2 * MiB, 9 * MiB), isRemoved: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(entry), async (entries) => {
        const link = new Link();
        const all = entries.map(({ sizeBytes }) => message(sizeBytes));
        const kept = all.filter((_, at) => !entries[at]!.isRemoved);
        link.add(...all);
        for (const each of all) if (!kept.includes(each)) link.queue.remove(each);
        link.queue.remove(message(MiB));
        const bytes = kept.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
        expect([link.written.length, link.queue.waitingBytes, link.memory.queuedBytes]).to.eql([0, bytes, bytes]);
        const written: OutgoingMessage[] = [];
        for (const _ of all) written.push(...(await link.round()));
        expect(written).to.have.ordered.members(kept.toSorted((a, b) => a.sizeBytes - b.sizeBytes));
        expect([link.queue.waitingBytes, link.memory.queuedBytes]).to.eql([0, 0]);
      }),
    );
  });

  for (const senders of [2, 4, 8]) {
    it(`lets each of ${senders} senders of smaller messages overtake a large one by about its size`, async () => {
      const link = new Link();
      const large = message(40 * MiB);
      const written: OutgoingMessage[] = [];
      link.add(large, ...Array.from({ length: senders }, () => message(2 * MiB)));
      while (!written.includes(large) && written.length < 1_000) {
        await Promise.resolve();
        const sent = link.finish();
        written.push(...sent);
        link.add(...sent.map(() => message(2 * MiB)));
      }
      expect((2 * written.indexOf(large)) / senders).to.be.within(30, 60);
    });
  }

  it('writes the next message as soon as enough of an earlier one has been sent', async () => {
    const link = new Link();
    const [first, second, third] = [message(9 * MiB), message(9 * MiB), message(9 * MiB)];
    link.add(first, second, third);
    for (const [unsentBytes, count] of [
      [9 * MiB, 2],
      [1, 2],
      [0, 3],
    ] as const) {
      link.queue.setUnsent(first, unsentBytes);
      await link.clock.advance(0);
      expect(link.written).to.have.length(count);
    }
  });

  it('continues after it has been empty', async () => {
    const link = new Link();
    for (const each of [message(MiB), message(2 * MiB)]) {
      link.add(each);
      expect(await link.round()).to.eql([each]);
    }
  });

  it('polls for memory with one timer, until there is some', async () => {
    const link = new Link();
    link.memory.freeBytes = 0;
    for (const _ of [1, 2]) {
      link.add(message(MiB));
      await link.clock.advance(0);
    }
    expect([link.memory.warnings, link.clock.timersPending]).to.eql([1, 1]);
    await link.clock.advance(50);
    expect(link.written).to.have.length(0);
    link.memory.freeBytes = NEVER;
    await link.clock.advance(5);
    expect([link.written.length, link.clock.timersPending]).to.eql([2, 0]);
  });

  it('writes nothing and keeps no timer after it is closed', async () => {
    const link = new Link();
    link.memory.freeBytes = 0;
    link.add(message(MiB));
    await link.round();
    link.queue.close();
    link.memory.freeBytes = NEVER;
    link.queue.schedule();
    expect([await link.round(), link.clock.timersPending]).to.eql([[], 0]);
  });

  for (const [name, streams, memory, bytes] of [
    ['gives one stream 1 MiB of buffer', 1, {}, MiB],
    ['divides 2 MiB of buffer among many streams', 8, {}, 256 * KiB],
    ['gives streams no buffer when the memory is overdrawn', 1, { freeBytes: -1 }, 0],
    ['gives each stream 1 MiB for a peer without flow control', 8, { freeBytes: -1, isPeerUncontrolled: true }, MiB],
  ] as const) {
    it(name, () => {
      const link = new Link();
      Object.assign(link.memory, memory);
      link.queue.bufferingStreams = streams;
      expect(link.queue.highWaterBytes).to.equal(bytes);
    });
  }

  for (const [name, bytesMax, limitBytes] of [
    ["the connection's limit", NEVER, 128 * MiB],
    ["half of the node's memory", 20 * MiB, 10 * MiB],
  ] as const) {
    it(`reports a backlog only for the method whose waiting messages exceed ${name}`, () => {
      const link = new Link();
      const last = message(1);
      const backlogs = () => ['a', 'b'].filter((method) => link.queue.isBacklogged(method));
      link.memory.bytesMax = bytesMax;
      link.add(message(limitBytes), { ...message(MiB), method: 'b' });
      expect(backlogs()).to.eql([]);
      link.add(last);
      expect(backlogs()).to.eql(['a']);
      link.queue.remove(last);
      expect(backlogs()).to.eql([]);
    });
  }

  describe('after a reply has been abandoned', () => {
    const reply = message(100 * KiB, 1_000);

    for (const [name, leftMs, other, isPeerUncontrolled, isOverloaded] of [
      ['in the last 10 % of its time, while another is being sent', 100, 'sending', false, true],
      ['at its deadline, while another waits', 0, 'waiting', false, true],
      ['earlier', 101, 'sending', false, false],
      ['on an idle link', 0, 'none', false, false],
      ['for a peer without flow control', 0, 'sending', true, false],
    ] as const) {
      it(`${name}, ${isOverloaded ? 'queues' : 'admits'} similar replies`, () => {
        const link = new Link();
        const competitor = message(5 * KiB);
        link.memory.isPeerUncontrolled = isPeerUncontrolled;
        if (other === 'sending') link.queue.setUnsent(competitor, 1);
        if (other === 'waiting') link.add(competitor);
        link.queue.onAbandoned({ ...reply, deadlineMs: leftMs });
        link.queue.remove(competitor);
        expect(link.queue.admits(reply)).to.equal(!isOverloaded);
      });
    }

    it('without a deadline, admits all messages', () => {
      const link = new Link();
      link.queue.setUnsent(message(1), 1);
      link.queue.onAbandoned(message(100 * KiB));
      expect(link.queue.admits(reply)).to.equal(true);
    });

    it('takes replies of half its size and twice its timeout for similar, for the length of that timeout', () => {
      const link = new Link();
      const admitted = () =>
        [message(50 * KiB, 2_000), message(50 * KiB - 1, 2_000), message(50 * KiB, 2_001)].map((each) =>
          link.queue.admits(each),
        );
      link.miss(100 * KiB, 1_000);
      link.clock.standStill(999);
      expect(admitted()).to.eql([false, true, true]);
      link.clock.standStill(1);
      expect(admitted()).to.eql([true, true, true]);
    });

    it('keeps the smallest size, the longest timeout and the latest end of several, until the overload is over', () => {
      const link = new Link();
      link.miss(100 * KiB, 1_000);
      link.miss(MiB, 10);
      link.clock.standStill(999);
      expect(link.queue.admits(reply)).to.equal(false);
      link.clock.standStill(1);
      link.miss(MiB, 10);
      expect(link.queue.admits(reply)).to.equal(true);
    });

    it('extends an overload to a smaller reply with a longer timeout', () => {
      const link = new Link();
      link.miss(MiB, 10);
      link.miss(100 * KiB, 1_000);
      link.clock.standStill(999);
      expect(link.queue.admits(reply)).to.equal(false);
    });

    it('sends similar replies one at a time, the newest first, and others alongside', async () => {
      const link = new Link();
      const replies = [1_001, 1_003, 1_002].map((deadlineMs) => ({ ...reply, deadlineMs }));
      const other = message(MiB);
      link.miss(100 * KiB, 1_000);
      link.add(...replies, other);
      expect(await link.round()).to.eql([replies[1], other]);
      expect(await link.round()).to.eql([replies[2]]);
      expect(await link.round()).to.eql([replies[0]]);
    });
  });
});
