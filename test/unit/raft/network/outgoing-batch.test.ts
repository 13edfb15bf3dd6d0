import { expect } from 'chai';
import * as fc from 'fast-check';
import { RpcError } from '../../../../src/base/index.js';
import type { Heartbeat, RaftMessage } from '../../../../src/raft/core/message.js';
import type { GroupId, LogIndex, MemberId, Term } from '../../../../src/raft/index.js';
import { readMessages } from '../../../../src/raft/network/decode-messages.js';
import { FrameQueue } from '../../../../src/raft/network/frame-queue.js';
import { LargeBatchAssembler } from '../../../../src/raft/network/large-batch.js';
import { FRAME_KIND } from '../../../../src/raft/network/link-frames.js';
import { OutgoingBatch } from '../../../../src/raft/network/outgoing-batch.js';
import { OutgoingData } from '../../../../src/raft/network/outgoing-data.js';
import { PART_BYTES_MAX, PartPacer } from '../../../../src/raft/network/part-pacer.js';
import { ActiveLink, type PeerLink } from '../../../../src/raft/network/peer-link.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { anyEnvelope } from './arbitraries.js';

const FROM = 1 as MemberId;

function heartbeat(round: number, to = 2): Heartbeat {
  return { type: 'heartbeat', to: to as MemberId, term: 1 as Term, commit: round as LogIndex, round };
}

/** What the receiver reassembles from frames. */
function messagesOf(frames: readonly Uint8Array[]) {
  const parts: Buffer[] = [];
  for (const [number, frame] of frames.entries()) {
    const partKind = number === frames.length - 1 ? FRAME_KIND.LAST_PART : FRAME_KIND.PART;
    expect(frame[0]).to.equal(frames.length === 1 ? FRAME_KIND.BATCH : partKind);
    parts.push(Buffer.from(frame.subarray(1)));
  }
  return readMessages(Buffer.concat(parts));
}

describe('a batch of messages for one peer', () => {
  it('packs all of them into frames of bounded length, in order, and counts its bytes', async () => {
    await fc.assert(
      fc.property(
        fc.array(anyEnvelope, { minLength: 1, maxLength: 30 }),
        fc.integer({ min: 20, max: 5_000 }),
        (all, max) => {
          const others = all.filter(({ message }) => message.type !== 'heartbeat');
          const batch = new OutgoingBatch();
          let grown = 0;
          for (const { group, from, message } of others) grown += batch.add(group, from, message);
          expect(batch.length).to.equal(grown);
          const frames = batch.shiftFrames(max);
          for (const frame of frames) expect(frame.length).to.be.at.most(max);
          expect(frames.length === 0 ? [] : messagesOf(frames)).to.deep.equal(others);
          expect(batch.length).to.equal(0);
          expect(batch.shiftFrames(max)).to.deep.equal([]);
        },
      ),
    );
  });

  it('keeps the newest heartbeat of a group and member', () => {
    const batch = new OutgoingBatch();
    const group = 3 as GroupId;
    for (const round of [1, 2, 3]) batch.add(group, FROM, heartbeat(round));
    batch.add(4 as GroupId, FROM, heartbeat(7));
    batch.add(group, FROM, heartbeat(9, 5));
    const rounds = messagesOf(batch.shiftFrames(1_000))?.map(({ group: id, message }) => [
      id,
      (message as Heartbeat).round,
    ]);
    expect(rounds).to.deep.equal([
      [3, 3],
      [4, 7],
      [3, 9],
    ]);
    batch.add(group, FROM, heartbeat(1));
    expect(messagesOf(batch.shiftFrames(1_000))).to.have.length(1);
  });

  it('is quiet while it holds heartbeats and their answers only', () => {
    const batch = new OutgoingBatch();
    batch.add(1 as GroupId, FROM, heartbeat(1));
    batch.add(1 as GroupId, FROM, { ...heartbeat(1), type: 'heartbeatReply', isBehind: false } as never);
    expect(batch.hasOnlyHeartbeats).to.equal(true);
    batch.add(1 as GroupId, FROM, { type: 'timeoutNow', to: FROM, term: 1 as Term });
    expect(batch.hasOnlyHeartbeats).to.equal(false);
    batch.clear();
    expect(batch.hasOnlyHeartbeats).to.equal(true);
  });

  it('hands out frames that later messages do not modify', () => {
    const batch = new OutgoingBatch();
    batch.add(1 as GroupId, FROM, heartbeat(1));
    const [first] = batch.shiftFrames(1_000);
    batch.add(1 as GroupId, FROM, heartbeat(2));
    batch.shiftFrames(1_000);
    const [envelope] = messagesOf([first ?? Buffer.alloc(0)]) ?? [];
    expect(envelope?.message).to.deep.equal(heartbeat(1));
  });
});

describe('messages with log entries', () => {
  /** A queue whose clock advances as far as a reader has to wait. */
  class PacedQueue extends FrameQueue {
    readonly clock: SimulatedClock;
    readonly data: OutgoingData;

    constructor() {
      const clock = new SimulatedClock();
      const pacer = new PartPacer(clock);
      super(() => undefined, pacer);
      this.clock = clock;
      this.data = new OutgoingData(pacer);
    }

    override next() {
      const result = super.next();
      while (this.clock.step());
      return result;
    }
  }

  /** A request with one entry. Its commit index tells it apart. */
  const append = (number: number, bytes: number): RaftMessage => ({
    type: 'appendRequest',
    to: 2 as MemberId,
    term: 1 as Term,
    commit: number as LogIndex,
    previous: { index: 0 as LogIndex, term: 0 as Term },
    entries: [{ index: 1 as LogIndex, term: 1 as Term, type: 'commands', data: Buffer.alloc(bytes) }],
  });

  /** Reassembles the frames of a link, as its receiver does. */
  async function received(frames: AsyncIterable<Uint8Array>): Promise<string[]> {
    const names: string[] = [];
    let parts: Buffer[] = [];
    for await (const frame of frames) {
      const body = Buffer.from(frame.subarray(1));
      if (frame[0] === FRAME_KIND.PART) parts.push(body);
      else {
        const batch = frame[0] === FRAME_KIND.LAST_PART ? Buffer.concat([...parts, body]) : body;
        if (frame[0] === FRAME_KIND.LAST_PART) parts = [];
        for (const { group, message } of readMessages(batch) ?? []) {
          names.push(`${group}.${message.type === 'appendRequest' ? message.commit : message.type}`);
        }
      }
    }
    return names;
  }

  it('overtake a large one of another group, and never one of their own', async () => {
    const queue = new PacedQueue();
    const { data } = queue;
    const [a, b] = [7 as GroupId, 8 as GroupId];
    data.add(a, FROM, append(1, 3_000_000));
    data.add(b, FROM, append(1, 100));
    data.add(a, FROM, append(2, 100));
    data.moveTo(queue);
    data.add(a, FROM, append(3, 100));
    data.add(b, FROM, append(2, 100));
    data.moveTo(queue);
    queue.end();
    expect(await received(queue)).to.deep.equal([`${b}.1`, `${b}.2`, `${a}.1`, `${a}.2`, `${a}.3`]);
  });

  it('overtake the backlog of a group whose entries are each small', async () => {
    const queue = new PacedQueue();
    const { data } = queue;
    for (let number = 1; number <= 20; number += 1) {
      data.add(7 as GroupId, FROM, append(number, 100_000));
      data.moveTo(queue);
    }
    data.add(8 as GroupId, FROM, append(1, 100));
    data.moveTo(queue);
    queue.end();
    expect((await received(queue)).slice(0, 3)).to.deep.equal(['7.1', '7.2', '8.1']);
    expect(data.isLarge(7 as GroupId, append(21, 100_000)), 'after the backlog has left').to.equal(false);
  });

  it('can be handled before the rest of their window has arrived', async () => {
    const queue = new PacedQueue();
    for (let number = 1; number <= 16; number += 1) queue.data.add(7 as GroupId, FROM, append(number, 250_000));
    queue.data.moveTo(queue);
    async function* firstHalf(): AsyncGenerator<Uint8Array> {
      while (queue.length > 64) yield (await queue.next()).value;
    }
    expect(await received(firstHalf())).to.have.length(8);
  });

  it('that were dropped no longer hold back the small ones of their group', () => {
    const { data } = new PacedQueue();
    data.add(7 as GroupId, FROM, append(1, 3_000_000));
    data.clear();
    expect([data.length, data.isLarge(7 as GroupId, append(2, 100))]).to.deep.equal([0, false]);
  });

  it('are sent in parts, one per millisecond while other groups send too, and otherwise as fast as they are read', async () => {
    const bytes = 100 * PART_BYTES_MAX;
    for (const isAlone of [true, false]) {
      const queue = new PacedQueue();
      queue.data.add(7 as GroupId, FROM, append(1, bytes));
      queue.data.moveTo(queue);
      if (!isAlone) {
        queue.data.add(8 as GroupId, FROM, append(1, 100));
        queue.data.moveTo(queue);
      }
      queue.end();
      expect(await received(queue)).to.have.length(isAlone ? 1 : 2);
      expect(queue.clock.nowMs()).to.equal(isAlone ? 0 : 100);
    }
  });

  it('stay in order within each group, whatever their size and whenever the link reads', async () => {
    const sizes = fc.array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.constantFrom(10, 1_000, 200_000, 600_000)), {
      maxLength: 25,
    });
    await fc.assert(
      fc.property(
        sizes,
        fc.iterator(fc.integer({ min: 0, max: 3 }), { minLength: Number.POSITIVE_INFINITY }),
        async (all, steps) => {
          const queue = new PacedQueue();
          const { data } = queue;
          const read: Uint8Array[] = [];
          for (const [at, [group, bytes]] of all.entries()) {
            data.add(group as GroupId, FROM, append(at, bytes));
            const step = steps.next().value!;
            if (step > 0) data.moveTo(queue);
            for (let i = 1; i < step && queue.length > 0; i += 1) read.push(Buffer.from((await queue.next()).value));
          }
          data.moveTo(queue);
          queue.end();
          for await (const frame of queue) read.push(Buffer.from(frame));
          const names = await received(
            (async function* () {
              yield* read;
            })(),
          );
          for (const group of [1, 2, 3]) {
            const sent = all.flatMap(([each], at) => (each === group ? [`${group}.${at}`] : []));
            expect(names.filter((name) => name.startsWith(`${group}.`))).to.deep.equal(sent);
          }
        },
      ),
      { numRuns: 50 },
    );
  });
});

describe('the parts of a large batch', () => {
  it('are reassembled into the batch, whatever length was expected, and then into the next one', async () => {
    const anyParts = fc.array(fc.uint8Array({ maxLength: 300 }), { minLength: 1 });
    await fc.assert(
      fc.property(
        anyParts,
        anyParts,
        fc.constantFrom(0, 1, 500, 10_000, Number.POSITIVE_INFINITY),
        (a, b, expected) => {
          const batch = new LargeBatchAssembler(() => expected);
          for (const parts of [a, b]) {
            for (const part of parts) batch.add(Buffer.from(part));
            expect(Buffer.compare(batch.finish(), Buffer.concat(parts))).to.equal(0);
          }
        },
      ),
    );
  });
});

describe('a queue of frames', () => {
  function queue() {
    let bytes = 0;
    const made = new FrameQueue((by) => {
      bytes += by;
    }, new PartPacer(new SimulatedClock()));
    return { made, bytes: () => bytes };
  }

  it('hands them over in order, to a reader that waits and to one that comes later', async () => {
    const { made, bytes } = queue();
    const early = made.next();
    made.push(Buffer.of(1));
    made.push(Buffer.of(2, 2));
    made.push(Buffer.of(3));
    expect(bytes()).to.equal(3);
    made.end();
    expect((await early).value).to.deep.equal(Buffer.of(1));
    const rest: (number | undefined)[] = [];
    for await (const frame of made) rest.push(frame[0]);
    expect(rest).to.deep.equal([2, 3]);
    expect(bytes()).to.equal(0);
  });

  it('that is dropped discards its frames and fails its reader', async () => {
    for (const isWaiting of [true, false]) {
      const { made, bytes } = queue();
      const reading = isWaiting ? made.next() : undefined;
      if (!isWaiting) made.push(Buffer.alloc(100));
      made.drop(RpcError.of('CONNECTION_LOST', 'gone'));
      const failure = await (reading ?? made.next()).catch((error: Error) => error);
      expect(failure).to.have.property('reason', 'CONNECTION_LOST');
      made.push(Buffer.alloc(50));
      expect(bytes()).to.equal(0);
    }
  });

  it('whose reader has left accepts nothing more', async () => {
    const { made, bytes } = queue();
    made.push(Buffer.alloc(100));
    await made.return();
    made.push(Buffer.alloc(100));
    expect(bytes()).to.equal(0);
    expect((await made.next()).done).to.equal(true);
  });
});

describe('the link that messages take', () => {
  function link() {
    let pings = 0;
    const made = {
      isUsable: true,
      pongs: 0,
      out: { hasLarge: false },
      ping: () => {
        pings += 1;
        return pings;
      },
    };
    return made as typeof made & PeerLink;
  }

  /** Sends one message. */
  function say(inUse: ActiveLink, best: PeerLink): PeerLink | undefined {
    const chosen = inUse.choose(best);
    inUse.sent(best);
    return chosen;
  }

  it('changes when all that it carried has arrived', () => {
    const [first, better] = [link(), link()];
    const inUse = new ActiveLink();
    expect(say(inUse, first)).to.equal(first);
    expect(say(inUse, better)).to.equal(first);
    first.pongs = 1;
    expect(say(inUse, better)).to.equal(better);
    expect(say(inUse, first)).to.equal(better);
  });

  it('stays while a message may be in flight', () => {
    const [first, better] = [link(), link()];
    const inUse = new ActiveLink();
    say(inUse, first);
    for (let sent = 1; sent < 900; sent += 1) {
      expect(say(inUse, better)).to.equal(first);
      first.pongs = sent - 1; // always one behind
    }
  });

  it('changes immediately when it has ended', () => {
    const [first, better] = [link(), link()];
    const inUse = new ActiveLink();
    say(inUse, first);
    Object.assign(first, { isUsable: false });
    expect(say(inUse, better)).to.equal(better);
  });

  it('changes immediately when the peer has only answered on the better one', () => {
    const [first, better] = [link(), Object.assign(link(), { hello: {} })];
    const inUse = new ActiveLink();
    say(inUse, first);
    expect(say(inUse, better)).to.equal(better);
  });

  it('stays while a large batch waits, which a ping would overtake', () => {
    const [first, better] = [link(), link()];
    const inUse = new ActiveLink();
    say(inUse, first);
    Object.assign(first, { out: { hasLarge: true } });
    say(inUse, better);
    first.pongs = 1;
    expect(say(inUse, better)).to.equal(first);
  });
});
