import { expect } from 'chai';
import { LIMITS, Quota } from '../../../../../src/base/index.js';
import { singleKey } from '../../../../../src/metadata/index.js';
import {
  encodeWatchRequests,
  type SharedWatchRequest,
} from '../../../../../src/metadata/protocol/shared-watch-codec.js';
import { sharedWatchStream } from '../../../../../src/metadata/store/watches/shared-watch-stream.js';
import { WatchTicker } from '../../../../../src/metadata/store/watches/watch-ticker.js';
import { MetadataCluster } from '../../../../support/metadata-cluster.js';

describe('a director’s stream of watches', () => {
  let cluster: MetadataCluster;
  let slots: Quota;
  /** How many messages of the client the stream has read. */
  let taken: number;
  beforeEach(() => {
    cluster = new MetadataCluster({ directors: 1 });
    slots = new Quota(1_000);
    taken = 0;
  });
  afterEach(() => cluster.close());

  const start = (id: number, key = 'k', fromRevision = 1): SharedWatchRequest => {
    return { type: 'start', id, range: singleKey(key), fromRevision, withPrevious: false, creditBytes: 1e9 };
  };
  function open(messages: readonly unknown[]) {
    async function* requests() {
      for (const message of messages) {
        taken += 1;
        yield message;
      }
    }
    return sharedWatchStream({
      store: cluster.leader.store,
      user: 'user',
      heartbeatMs: 1_000,
      sendsHeartbeats: false,
      slots,
      requests: requests(),
      peer: { may: () => true, demand: () => undefined },
      signal: new AbortController().signal,
      ticker: new WatchTicker(cluster.clock, 500),
      receiver: { user: 'user', unsentBytes: 0 },
    });
  }

  const cancels = (count: number) => Buffer.alloc(2 * count, 3);
  for (const [what, messages] of Object.entries({
    'an id that is in use': encodeWatchRequests([start(1), start(1)]),
    'too many requests in a message': [cancels(LIMITS.kvWatchRequestsMax + 1)],
    'a message that is too long': encodeWatchRequests([start(1, 'k'.repeat(LIMITS.kvWatchRequestsBytesMax))]),
    'a message that is not made of bytes': [{}],
  })) {
    it(`ends after ${what}, and releases its slots`, async () => {
      const read = async (): Promise<void> => {
        for await (const _ of open([...encodeWatchRequests([start(9)]), ...messages]));
      };
      expect((await cluster.failure(read())).reason).to.equal('INPUT_INVALID');
      expect([slots.total, cluster.leader.store.machine.watchCount]).to.deep.equal([0, 0]);
    });
  }

  it('reads no further requests while its rejections are unread', async () => {
    const stream = open(encodeWatchRequests(Array.from({ length: 10_000 }, (_, id) => start(id, '\u0000reserved'))));
    let rejections = await cluster.run(stream.next());
    while (rejections.value?.length === 0) rejections = await cluster.run(stream.next());
    expect(rejections.value?.[0]?.message).to.have.nested.property('error.reason', 'KV_RESERVED');
    await cluster.clock.advance(1_000);
    expect(taken).to.equal(1);
  });

  it('does not let a new event wait for all watches that read the history', async () => {
    const { metadata } = cluster.leader;
    await cluster.run(Promise.all(Array.from({ length: 2_000 }, () => metadata.put('k', ''))));
    const old = Array.from({ length: 100 }, (_, at) => start(at + 1));
    const order: number[] = [];
    let written: Promise<unknown> | undefined;
    const read = async (): Promise<void> => {
      for await (const deliveries of open(encodeWatchRequests([...old, start(0, 'new', 2_001)]))) {
        for (const { ids, message } of deliveries) if (message.type === 'events') order.push(...ids);
        if (order.includes(0)) return;
        if (order.length > 0) written ??= metadata.put('new', '');
        await written;
      }
    };
    await cluster.run(read());
    expect(order.length).to.be.within(2, 5);
  });

  it('counts the empty key as a range, because the store keeps its watch among those', async () => {
    const stream = open(encodeWatchRequests([start(1, '')]));
    while (slots.total === 0) await cluster.run(stream.next());
    expect(slots.total).to.equal(4);
  });

  it('reserves no more capacity than a batch needs, however many watches are behind', async () => {
    const { metadata, store } = cluster.leader;
    await cluster.run(Promise.all(Array.from({ length: 100 }, () => metadata.put('k', ''))));
    const asked: number[] = [];
    const enter = store.replies.acquire.bind(store.replies);
    store.replies.acquire = (reader, bytes, ...rest) => {
      asked.push(bytes);
      return enter(reader, bytes, ...rest);
    };
    const stream = open(encodeWatchRequests(Array.from({ length: 200 }, (_, id) => start(id))));
    while (asked.length === 0) await cluster.run(stream.next());
    // Capacity is held for a time that grows with the amount, so reserving too much slows watches down until they never
    // catch up.
    expect(asked).to.deep.equal([2_000 * 256]);
  });
});
