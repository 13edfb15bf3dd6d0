import { expect } from 'chai';
import type { NodeId } from '../../../src/base/index.js';
import { type CallAudit, EtcdContext, type EtcdHost } from '../../../src/etcd/context.js';
import type { StreamMethod, UnaryMethod } from '../../../src/etcd/grpc/method.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { decodeMessage } from '../../../src/etcd/protobuf/decode.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import { recipeMethods } from '../../../src/etcd/recipes/service.js';
import { watchMethods } from '../../../src/etcd/watch/service.js';
import { type MetadataUser, prefixRange } from '../../../src/metadata/index.js';
import { ReadScheduler } from '../../../src/metadata/store/read-scheduler.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { del, KvHarness, put } from '../metadata/machine/kv-harness.js';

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
  const methods = { ...watchMethods(context), ...recipeMethods(context) };
  /** Starts a call whose client reads nothing, and returns its responses. */
  const open = (path: string, ...requests: (object | Promise<object>)[]): object[] => {
    const method = methods[path] as StreamMethod<MetadataUser>;
    const responses: object[] = [];
    void method.run({
      user,
      signal: new AbortController().signal,
      waitingBytes: 0,
      async *requests() {
        for await (const request of requests)
          yield decodeMessage(method.request, encodeMessage(method.request, request as never));
      },
      send(response) {
        responses.push(response);
        if ('events' in response || 'kv' in response) copies.sent += 1;
      },
      begin: () => undefined,
      drained: () => Promise.resolve(),
      finish: (error) => expect.fail(error?.message),
    });
    return responses;
  };
  return { kv, copies, run, open, methods };
}

describe('etcd: the reply budget', () => {
  const WATCH = '/etcdserverpb.Watch/Watch';
  const watchOf = (key: string) => ({ create_request: { key, start_revision: 1 } });

  for (const [path, request] of [
    [WATCH, watchOf('election/1')],
    ['/v3electionpb.Election/Observe', { name: 'election' }],
  ] as const) {
    it(`limits the unread copies of a value that many ${path} calls get at once`, async () => {
      const { copies, run, open } = newDirector();
      for (let call = 0; call < 12; call += 1) open(path, request);
      for (const sent of [5, 10, 12, 12]) {
        await run();
        expect(copies.sent).to.equal(sent);
        copies.read = sent;
      }
    });
  }

  it('counts all parts of a revision whose last part is small', async () => {
    const { kv, copies, run, open } = newDirector();
    for (let at = 0; at < 1_010; at += 1) kv.apply(put(`a${at}`, 'x'.repeat(100)));
    for (let call = 0; call < 12; call += 1)
      open(WATCH, { create_request: { key: 'a', range_end: 'b', prev_kv: true } });
    await run();
    kv.apply(del(prefixRange('a')));
    await run();
    expect(copies.sent).to.equal(5);
  });

  it('does not delay a stream for a watch that was cancelled', async () => {
    const { kv, copies, run, open } = newDirector();
    kv.apply(put('small', 'value'));
    copies.sent = 5;
    const cancel = Promise.withResolvers<object>();
    const responses = open(WATCH, watchOf('election/1'), cancel.promise, watchOf('small'));
    await run();
    cancel.resolve({ cancel_request: { watch_id: 0 } });
    await run();
    expect(copies.sent).to.equal(6);
    expect(responses.at(-1)).to.include({ watch_id: 1 }).and.to.have.property('events');
  });

  it("rejects concurrent reads of a leader's large value that exceed it", async () => {
    const { run, methods } = newDirector();
    const leader = methods['/v3electionpb.Election/Leader'] as UnaryMethod<MetadataUser>;
    const call = { user, timeoutMs: 10_000, waitingBytes: 0, signal: new AbortController().signal };
    const errors: string[] = [];
    for (let at = 0; at < 12; at += 1)
      leader.runDecoded({ name: 'election' } as never, call).catch(({ message }) => errors.push(message));
    await run();
    expect(errors).to.deep.equal(Array(7).fill('etcdserver: too many requests'));
  });
});
