import { expect } from 'chai';
import type { NodeId } from '../../../src/base/index.js';
import { type CallAudit, EtcdContext, type EtcdHost } from '../../../src/etcd/context.js';
import type { StreamMethod, UnaryMethod } from '../../../src/etcd/grpc/method.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { recipeMethods } from '../../../src/etcd/recipes/service.js';
import { watchMethods } from '../../../src/etcd/watch/service.js';
import type { MetadataUser } from '../../../src/metadata/index.js';
import { ReadScheduler } from '../../../src/metadata/store/read-scheduler.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { KvHarness, put } from '../metadata/machine/kv-harness.js';

const VALUE_BYTES = 100_000;
const user: MetadataUser = { role: 'client', id: 'a' as NodeId, may: () => true, demand: () => undefined };

/** A director whose reply budget is exhausted by the fifth unread copy of its only value. */
function newDirector() {
  const clock = new SimulatedClock();
  const kv = new KvHarness();
  kv.apply(put('election/1', 'x'.repeat(VALUE_BYTES)));
  const { machine } = kv;
  const group = { leadership: { term: 1 }, readBarrier: () => Promise.resolve() };
  const store = { machine, group, watch: machine.watch.bind(machine), reads: new ReadScheduler(clock) };
  const guard = { admitRange: () => undefined };
  const host = { store, guard, clock, node: 'd1', clusterId: 'c', onAccessChange: () => () => undefined };
  const copies = { sent: 0, read: 0 };
  const bytes = (): number => (copies.sent - copies.read) * VALUE_BYTES;
  const memory: ClientMemory = new ClientMemory(
    { bytes, byUser: () => [[context.nameOf(user), bytes()]] },
    8 * VALUE_BYTES,
  );
  const context = new EtcdContext(host as unknown as EtcdHost, memory, {} as CallAudit);
  const run = async (): Promise<void> => {
    for (let step = 0; step < 30; step += 1) {
      await new Promise(setImmediate);
      await clock.advance(10);
    }
  };
  return { copies, run, methods: { ...watchMethods(context), ...recipeMethods(context) } };
}

describe('etcd: the reply budget', () => {
  for (const [path, request] of [
    ['/etcdserverpb.Watch/Watch', { create_request: { key: 'election/1', start_revision: 1 } }],
    ['/v3electionpb.Election/Observe', { name: 'election' }],
  ] as const) {
    it(`limits the unread copies of a value that many ${path} calls get at once`, async () => {
      const { copies, run, methods } = newDirector();
      const method = methods[path] as StreamMethod<MetadataUser>;
      for (let call = 0; call < 12; call += 1) {
        void method.run({
          user,
          signal: new AbortController().signal,
          waitingBytes: 0,
          async *requests() {
            yield decodeMessage(method.request, encodeMessage(method.request, request as never));
          },
          send(response) {
            if ('events' in response || 'kv' in response) copies.sent += 1;
          },
          begin: () => undefined,
          drained: () => Promise.resolve(),
          finish: (error) => expect.fail(error?.message),
        });
      }
      for (const sent of [5, 10, 12, 12]) {
        await run();
        expect(copies.sent).to.equal(sent);
        copies.read = sent;
      }
    });
  }

  it("rejects a read of a leader's large value while it is exhausted", async () => {
    const { copies, run, methods } = newDirector();
    const leader = methods['/v3electionpb.Election/Leader'] as UnaryMethod<MetadataUser>;
    const call = { user, timeoutMs: 10_000, waitingBytes: 0, signal: new AbortController().signal };
    const read = async (): Promise<unknown> => {
      const reply = leader.runDecoded({ name: 'election' } as never, call).catch((error) => error);
      await run();
      return await reply;
    };
    expect(await read()).to.have.property('kv');
    copies.sent = 5;
    expect(await read()).to.have.property('message', 'etcdserver: too many requests');
  });
});
