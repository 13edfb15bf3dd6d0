import { expect } from 'chai';
import type { NodeId } from '../../../src/base/index.js';
import { EtcdContext, type EtcdHost } from '../../../src/etcd/context.js';
import type { GrpcCall } from '../../../src/etcd/grpc/method.js';
import { LargeResponse } from '../../../src/etcd/grpc/method.js';
import { range } from '../../../src/etcd/kv/range.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { RangeRequest, RangeResponse } from '../../../src/etcd/messages.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { type MetadataUser, prefixRange } from '../../../src/metadata/index.js';
import { ReadScheduler } from '../../../src/metadata/store/read-scheduler.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { settle } from '../../support/settle.js';
import { del, KvHarness, put } from '../metadata/machine/kv-harness.js';

describe('etcd: ranges that take several event-loop iterations to read', () => {
  const clock = new SimulatedClock();
  const kv = new KvHarness();
  const memory = new ClientMemory({ bytes: () => 0, byUser: () => [] });
  let [kept, most] = [0, 0];
  const prepare = (bytes: number): void => {
    kept += bytes;
    most = Math.max(most, kept);
  };
  const share = memory.of('');
  memory.of = () => ({ ...share, prepare });
  const store = {
    machine: kv.machine,
    reads: new ReadScheduler(clock),
    group: { leadership: { term: 1 }, readBarrier: () => Promise.resolve() },
  };
  const guard = { admitRange: () => undefined };
  const host = { store, guard, clock, node: 'd1', clusterId: 'c' } as unknown as EtcdHost;
  const context = new EtcdContext(host, memory, { denied: () => undefined, recordAction: () => undefined });
  const request = decodeMessage(RangeRequest, encodeMessage(RangeRequest, { key: 'k', range_end: 'l', sort_order: 2 }));

  const callOf = (id: string, signal = new AbortController().signal): GrpcCall<MetadataUser> => ({
    timeoutMs: 10_000,
    waitingBytes: 0,
    signal,
    user: { role: 'client', id: id as NodeId, may: () => true, demand: () => undefined },
  });

  before(() => {
    for (let at = 0; at < 3_500; at += 1) kv.apply(put(`k${at}`, 'value'));
  });

  beforeEach(() => {
    [kept, most] = [0, 0];
  });

  it('are read sequentially for each client, so that many need no more memory than one', async () => {
    const call = callOf('a');
    await settle(clock, range(context, request, call));
    const once = most;
    expect(once).to.be.greaterThan(3_500 * 200);
    const replies = await settle(clock, Promise.all(Array.from({ length: 20 }, () => range(context, request, call))));
    expect(replies.every((reply) => reply instanceof LargeResponse)).to.equal(true);
    expect([most, kept]).to.deep.equal([once, 0]);
  });

  it('do not wait for those of other clients', async () => {
    const order: string[] = [];
    const calls = ['a', 'a', 'a', 'b'].map(async (id) => {
      await range(context, request, callOf(id));
      order.push(id);
    });
    await settle(clock, Promise.all(calls));
    expect(order.indexOf('b')).to.be.lessThan(2);
  });

  it('continue after more deleted keys than one iteration may skip', async () => {
    for (let at = 0; at < 36_000; at += 1_000) {
      kv.apply(...Array.from({ length: 1_000 }, (_, more) => put(`m${at + more}`, '')), del(prefixRange('m')));
    }
    kv.apply(put('m', 'first'), put('mz', 'last'));
    for (const countOnly of [false, true]) {
      const bytes = encodeMessage(RangeRequest, { key: 'm', range_end: 'n', count_only: countOnly });
      const reply = await settle(clock, range(context, decodeMessage(RangeRequest, bytes), callOf('a')));
      const { kvs, count, more } = decodeMessage(RangeResponse, Buffer.concat((reply as LargeResponse).parts));
      expect([kvs.map(({ key }) => key), count, more]).to.deep.equal([countOnly ? [] : ['m', 'mz'], 2, false]);
    }
  });

  it('are abandoned when the client cancels them while they wait', async () => {
    const cancelling = new AbortController();
    const first = range(context, request, callOf('a'));
    const second = range(context, request, callOf('a', cancelling.signal)).catch((error: Error) => error.message);
    cancelling.abort();
    expect(await settle(clock, Promise.all([first, second]))).to.have.property(
      '1',
      'the client has cancelled the call',
    );
    expect(await settle(clock, range(context, request, callOf('a')))).to.be.instanceOf(LargeResponse);
  });
});
