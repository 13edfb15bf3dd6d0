import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { type Script, Scripted, ScriptedCluster } from './scripted.js';

const Plain = defineService('plain', { ping: unary<void, number>(), relay: unary<string, unknown>() });
const plain = implement(Plain, { ping: () => 1, relay: (key, { client }) => Scripted.at(client, key).get() });

describe('busy actors', () => {
  const start = (workers: number, options = {}) =>
    new ScriptedCluster<number>('busy', options).start(workers, { state: () => 0 }, [plain]);
  const outcomeOf = (call: Promise<unknown>) => call.then(() => undefined, RpcError.from);

  it('take no slots of their client for their waiting calls', async () => {
    const cluster = await start(1, { rpc: { callsPerPeerMax: 16 } });
    const database = Promise.withResolvers<void>();
    const calls = [...'abc'.repeat(40)].map((key) => cluster.call(key, () => database.promise));
    await cluster.pass(1_000);
    expect(await cluster.stateOf('quiet')).to.equal(0);
    expect(await cluster.run(cluster.operator.service(Plain).ping())).to.equal(1);
    database.resolve();
    await cluster.run(Promise.all(calls));
    const running = Array.from({ length: 17 }, (_, index) => cluster.call(`k${index}`, () => cluster.sleep(5_000)));
    expect((await cluster.run(Promise.all(running.map(outcomeOf)))).filter(Boolean)).to.have.length(1);
  });

  it('neither eject their worker nor keep a mailbox full with calls that have timed out', async () => {
    const cluster = await new ScriptedCluster<number>('busy').start(3, { state: () => 0, mailboxMax: 20 });
    await cluster.stateOf('a');
    const slow = cluster.call('a', () => cluster.sleep(10_000));
    await cluster.run(Promise.all(Array.from({ length: 20 }, () => outcomeOf(cluster.call('a', () => 1, 100)))));
    expect(cluster.operator.stats().workers.filter(({ ejected }) => ejected)).to.deep.equal([]);
    expect(await cluster.stateOf('a')).to.equal(0);
    await cluster.run(slow);
  });

  for (const [keys, workers, isRelayed] of [
    ['ab', 1, false],
    ['abcde', 3, false],
    ['ab', 2, true],
  ] as const) {
    it(`break a deadlock of ${keys.length} on ${workers} workers${isRelayed ? ' through a service' : ''} by failing one call`, async () => {
      const cluster = await start(workers);
      await cluster.run(grantToWorkers(cluster.operator.admin, ['call:plain.*']));
      const calls = [...keys].map((key, index) => {
        const next = keys[(index + 1) % keys.length]!;
        const script: Script<number> = (_, { client }) =>
          cluster
            .sleep(200)
            .then(() => (isRelayed ? client.service(Plain).relay(next) : Scripted.at(client, next).get()));
        return outcomeOf(cluster.call(key, script, 1_500));
      });
      const errors = (await cluster.run(Promise.all(calls))).filter(Boolean);
      expect(errors.map((error) => error?.reason)).to.deep.equal(['ACTOR_CYCLE']);
      expect(errors[0]?.message).not.to.include('actor scripted');
      for (const key of keys) expect(cluster.errors.join()).to.include(`actor scripted "${key}"`);
    });
  }

  it('see no deadlock in a long chain of waiting calls', async () => {
    const cluster = await start(2);
    const waitFor =
      (key: string): Script<number> =>
      (_, { client }) =>
        cluster.sleep(200).then(() => Scripted.at(client, key).get());
    const calls = [
      cluster.call('a', waitFor('b')),
      cluster.call('b', waitFor('c')),
      cluster.call('c', () => cluster.sleep(5_000)),
    ];
    expect(await cluster.run(Promise.all(calls))).to.deep.equal([0, 0, undefined]);
  });
});
