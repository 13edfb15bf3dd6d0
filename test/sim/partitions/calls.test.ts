import { expect } from 'chai';
import { jobs } from '../../../src/jobs/index.js';
import { defineService, implement, methodRef, type ServerInterceptor, unary } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { defineRooms, PartitionCluster } from './partition-cluster.js';

describe('a call to a partition', () => {
  let sim: PartitionCluster;
  before(async () => {
    sim = await PartitionCluster.start('calls');
    await sim.add('w1', 'w2', 'w3');
  });

  it('reaches the owner, for each kind of call and from a client that knows no owner', async () => {
    const texts = Array.from({ length: 40 }, () => 'x'.repeat(50_000));
    for (const [partition, worker] of sim.open()) {
      const room = () => sim.rooms.at(sim.client(`c${sim.clock.nowMs()}`.replace('.', '-')), { partition });
      const options = { waitForReady: true };
      const replies = [
        await sim.run(room().where(0, options)),
        ...(await sim.run(Array.fromAsync(room().ticks(1, options)))),
        await sim.run(room().upload(texts.values(), options)),
        ...(await sim.run(Array.fromAsync(room().echo(['a', 'b'].values(), options)))),
      ];
      expect(replies).to.have.length(5);
      for (const reply of replies) expect(reply).to.include({ partition, worker });
      expect(replies[2]).to.include({ chars: 2_000_000 });
    }
  });

  it('reaches the partition of its key', async () => {
    const { partition } = await sim.run(sim.rooms.at(sim.caller, { key: 'hall' }).where(0));
    expect(partition).to.equal(sim.rooms.partitionOf('hall'));
  });

  it('runs concurrently with the other calls of its partition', async () => {
    const startMs = sim.clock.nowMs();
    await sim.run(Promise.all(Array.from({ length: 50 }, () => sim.at(3).where(1_000))));
    expect(sim.clock.nowMs() - startMs).to.be.below(1_500);
  });

  it('waits for a slot at the owner if its method has a concurrency limit, in order', async () => {
    const order: number[] = [];
    await sim.run(sim.at(3).limited(0));
    const startMs = sim.clock.nowMs();
    const call = (index: number) =>
      sim
        .at(3)
        .limited(200)
        .then(() => order.push(index));
    await sim.run(Promise.all(Array.from({ length: 40 }, (_, index) => call(index))));
    expect(sim.clock.nowMs() - startMs).to.be.within(4_000, 4_500);
    expect(order).to.deep.equal([...order].sort((a, b) => a - b));
  });

  it('gives an entry for every partition when all are asked', async () => {
    const results = await sim.run(sim.rooms.all(sim.caller).where(0));
    const answers = results.map((result) => result.ok && [result.partition, result.value.partition]);
    expect(answers).to.deep.equal(Array.from({ length: 12 }, (_, partition) => [partition, partition]));
  });

  it('fails if the caller has another count, even for a partition that both have', async () => {
    for (const count of [11, 13]) {
      const error = await sim.run(errorOf(defineRooms(count).at(sim.caller, { partition: 0 }).where(0)));
      expect(error).to.include({ reason: 'PARTITION_MISMATCH', maybeExecuted: false });
      expect(error.message).to.include(`12 partitions in the cluster, but ${count}`);
    }
  });

  it('fails if it names no partition', async () => {
    const calls = [
      sim.caller.service(sim.rooms).where(0),
      sim.caller.callWorker('rooms.where', 0),
      sim.caller.unary({ ...methodRef(sim.rooms, 'where'), partition: { number: 12, count: 12 } }, 0),
    ];
    for (const error of await sim.run(Promise.all(calls.map(errorOf)))) {
      expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
      expect(error.message).to.include('at() or all()');
    }
  });

  it('rejects the option worker', async () => {
    const error = await sim.run(errorOf(sim.at(0).where(0, { worker: 'w1' })));
    expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
  });

  it('cannot be a job', async () => {
    const error = await sim.run(errorOf(jobs(sim.caller).service(sim.rooms).where(0)));
    expect(error.message).to.include('cannot be a job');
  });

  it('is redirected although a server interceptor retries its stream', async () => {
    const retry: ServerInterceptor = (next) =>
      async function* (input, context) {
        try {
          yield* next(input, context) as AsyncIterable<unknown>;
        } catch {
          yield* next(input, context) as AsyncIterable<unknown>;
        }
      };
    const options = {};
    const other = await PartitionCluster.start('retried stream', 4, { options });
    Object.assign(options, { interceptors: [retry] });
    await other.add('w1', 'w2', 'w3', 'w4');
    for (const [partition, worker] of other.open()) {
      const [reply] = await other.run(Array.fromAsync(other.at(partition).ticks(1)));
      expect(reply).to.include({ partition, worker });
    }
  });

  it('fails with the command that grants the permissions, and works after that', async () => {
    const other = new PartitionCluster('permissions');
    await other.begin(1, [implement(defineService('none', { run: unary() }), { run: () => 0 })]);
    other.caller = other.client('caller');
    const worker = other.roomWorker('w1');
    await other.pass(1_000);
    expect(worker.notReady()).to.include('flotilla access grant');
    const { message } = await other.run(errorOf(other.at(0).where(0)));
    const [, words = ''] = /flotilla access grant 'worker:\*' (.*)`/.exec(message) ?? [];
    await other.run(other.operator.admin.setAccess('worker:*', words.replaceAll("'", '').split(' ')));
    await other.settle('w1');
    expect(worker.notReady()).to.equal(undefined);
    expect(await other.run(other.at(0).gather(0))).to.have.length(12);
  });
});
