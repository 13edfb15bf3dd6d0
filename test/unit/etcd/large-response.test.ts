import { expect } from 'chai';
import { LargeResponse } from '../../../src/etcd/grpc/method.js';
import { jsonTexts } from '../../../src/etcd/http/json-gateway.js';
import { mergeSorted } from '../../../src/etcd/kv/merge-sorted.js';
import { RangeResponse } from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { toJson } from '../../../src/etcd/protobuf/json.js';

describe('a response in parts', () => {
  const item = (key: string) => ({ key, value: Buffer.from(key) });
  const parts = [
    encodeMessage(RangeResponse, { kvs: [] }),
    encodeMessage(RangeResponse, { kvs: [item('a'), item('b')] }),
    encodeMessage(RangeResponse, { kvs: [item('c')] }),
    encodeMessage(RangeResponse, { header: { revision: 7 }, more: true, count: 9 }),
  ];
  const whole = decodeMessage(RangeResponse, Buffer.concat(parts));

  it('is one message with the items of all parts', () => {
    expect(whole.kvs.map(({ key }) => key)).to.deep.equal(['a', 'b', 'c']);
    expect([whole.count, whole.header?.revision]).to.deep.equal([9, 7]);
    expect(new LargeResponse(parts).bytes).to.equal(Buffer.concat(parts).length);
  });

  it('has the same JSON form as the whole', () => {
    const json = JSON.parse([...jsonTexts(RangeResponse, parts)].join(''));
    expect(json).to.deep.equal(toJson(RangeResponse, whole));
    expect([...jsonTexts(RangeResponse, [])].join('')).to.equal('{}');
  });
});

describe('mergeSorted', () => {
  it('sorts lists of any number and length, and keeps the order of equal items', async () => {
    const items = Array.from({ length: 50_000 }, (_, at) => ({ at, rank: (at * 7_919) % 101 }));
    const byRank = (a: { rank: number }, b: { rank: number }) => a.rank - b.rank;
    for (const size of [50_000, 7_000, 999]) {
      const lists: (typeof items)[] = [];
      for (let from = 0; from < items.length; from += size) lists.push(items.slice(from, from + size).sort(byRank));
      let iterations = 0;
      const merged = await mergeSorted(lists, byRank, async (merge) => {
        iterations += 1;
        merge();
      });
      expect(merged).to.deep.equal(items.toSorted(byRank));
      expect(iterations).to.be.at.least(lists.length - 1);
    }
    expect(await mergeSorted([], byRank, async (merge) => merge())).to.deep.equal([]);
  });
});
