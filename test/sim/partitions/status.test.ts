import { expect } from 'chai';
import { surveyCluster } from '../../../src/cli/survey-cluster.js';
import { readStoredWork } from '../../../src/dashboard/stored-work.js';
import { formatMetrics } from '../../../src/observability/index.js';
import { definePartitioned, implementPartitioned, listPartitionedServices } from '../../../src/partitions/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { PartitionCluster } from './partition-cluster.js';

const list = (sim: PartitionCluster) => sim.run(listPartitionedServices(sim.operator.metadata));

function failsFor(partition: number, message: string) {
  return ({ number }: { number: number }): void => {
    if (number === partition) throw new Error(message);
  };
}

describe('the status of partitions', () => {
  it('lists each owner with its partitions', async () => {
    const sim = await PartitionCluster.start('owners');
    expect(await list(sim)).to.deep.equal([]);
    await sim.add('w2', 'w1');
    const owners = ['w1', 'w2'].map((worker) => ({
      worker,
      partitions: sim.partitionsOf(worker).sort((a, b) => a - b),
    }));
    expect(await list(sim)).to.deep.equal([
      { name: 'rooms', count: 12, owners, opening: [], unowned: [], failures: [], problems: [] },
    ]);
  });

  it('has no problem at any moment of a join or a drain', async () => {
    // Without latency, no time passes between a release and the next claim.
    const sim = await PartitionCluster.start('moves', 12, { latencyMs: 2 });
    const [first] = await sim.add('w1');
    const seen = { opening: 0, unowned: 0 };
    const watchUntil = async (isDone: () => boolean): Promise<void> => {
      while (!isDone()) {
        await sim.sleep(1);
        const [status] = await listPartitionedServices(sim.operator.metadata);
        expect(status!.problems).to.deep.equal([]);
        seen.opening += status!.opening.length;
        seen.unowned += status!.unowned.length;
      }
    };
    sim.roomWorker('w2');
    await sim.run(
      watchUntil(() => sim.counts().w2 === 6),
      10_000,
    );
    void first!.drain();
    await sim.run(
      watchUntil(() => sim.counts().w2 === 12),
      10_000,
    );
    expect(seen.opening).to.be.above(0);
    expect(seen.unowned).to.be.above(0);
  });

  it('has a problem once no worker takes them, until the count is deleted as it advises', async () => {
    const sim = await PartitionCluster.start('retired');
    const [worker] = await sim.add('w1');
    await sim.run(worker!.drain());
    const [{ what = '', todo = '' } = {}] = (await list(sim))[0]!.problems;
    expect(what).to.equal('no worker takes 12 of the 12 partitions of rooms');
    await sim.run(sim.operator.metadata.delete(/`flotilla kv del (\S+)`/.exec(todo)![1]!));
    expect(await list(sim)).to.deep.equal([]);
  });

  it('names the worker and the error of a failing open', async () => {
    const sim = await PartitionCluster.start('failing', 3);
    sim.roomWorker('w1', { onOpen: failsFor(1, 'corrupt index') });
    await sim.until(() => sim.open().size === 2);
    await sim.pass(100);
    const [status] = await list(sim);
    expect(status).to.deep.include({
      unowned: [1],
      failures: [{ partition: 1, worker: 'w1', error: 'corrupt index' }],
    });
    expect(status!.problems.map(({ what }) => what)).to.deep.equal([
      'worker w1 cannot open partition 1 of rooms (corrupt index)',
    ]);
  });

  it('is bounded whatever the keys contain', async () => {
    const sim = await PartitionCluster.start('bounds');
    const put = (key: string, fields: object) =>
      sim.run(sim.operator.metadata.put(`flotilla/partitions/rooms/${key}`, { json: { format: 1, ...fields } }));
    await put('count', { count: 1e9 });
    await put('owners/members/0', { worker: 'w1' });
    await put('owners/states/0/0', { worker: 'w1', state: 'failed', error: 'x'.repeat(10_000) });
    const [status] = await list(sim);
    expect([status!.count, status!.failures[0]!.error.length]).to.deep.equal([4_096, 200]);
  });

  it('is on the dashboard only for those who may read the keys of the service', async () => {
    const sim = await PartitionCluster.start('dashboard');
    await sim.add('w1');
    const namesFor = async (prefix: string): Promise<string[]> => {
      const reader = { mayRead: (key: string) => key === '' || key.startsWith(prefix), mayWrite: () => false };
      // Loading modules takes real time.
      const reading = readStoredWork(sim.operator.metadata, reader, undefined);
      await Promise.all([import('../../../src/actors/index.js'), import('../../../src/schedule/index.js')]);
      return (await sim.run(reading)).partitions.map(({ name }) => name);
    };
    expect(await namesFor('flotilla/partitions/rooms/')).to.deep.equal(['rooms']);
    expect(await namesFor('flotilla/partitions/other/')).to.deep.equal([]);
  });

  it('becomes a warning of the command line if it cannot be read', async () => {
    const sim = await PartitionCluster.start('later format');
    await sim.run(sim.operator.metadata.put('flotilla/partitions/rooms/count', { json: { format: 2 } }));
    const { warnings, members } = await sim.run(surveyCluster(sim.directorClient('operator'), 60_000));
    expect(members).to.have.length(1);
    expect(warnings.map(({ what }) => what).join()).to.match(/^partitions were not checked .*has format 2/);
  });
});

describe('the metrics of partitions', () => {
  async function linesOf(worker: Worker): Promise<string[]> {
    const lines = (await formatMetrics(worker)).match(/^(# TYPE )?flotilla_partition.*/gm) ?? [];
    return lines.map((line) => line.replace('flotilla_', '').replace('partitioned_service=', ''));
  }

  it('count open and unavailable partitions and the outcomes of open, for each service', async () => {
    const sim = await PartitionCluster.start('metrics', 3);
    const other = implementPartitioned(definePartitioned('other', {}, { count: 5 }), { open: () => 0, handlers: {} });
    await sim.grant([other]);
    const worker = sim.roomWorker('w1', { onOpen: failsFor(1, 'corrupt index'), others: [other] });
    await sim.until(() => sim.open().size === 2);
    await sim.pass(100);
    expect(await linesOf(worker)).to.deep.equal([
      '# TYPE partitions_open gauge',
      'partitions_open{"rooms"} 2',
      'partitions_open{"other"} 5',
      '# TYPE partitions_unavailable gauge',
      'partitions_unavailable{"rooms"} 1',
      'partitions_unavailable{"other"} 0',
      '# TYPE partition_opens_total counter',
      'partition_opens_total{"rooms",outcome="succeeded"} 2',
      'partition_opens_total{"rooms",outcome="failed"} 1',
      'partition_opens_total{"other",outcome="succeeded"} 5',
      'partition_opens_total{"other",outcome="failed"} 0',
    ]);
  });

  it('say nothing about other workers while this one has no lease', async () => {
    const sim = await PartitionCluster.start('no lease');
    const [first] = await sim.add('w1', 'w2');
    expect(await linesOf(first!)).to.include.members([
      'partitions_open{"rooms"} 6',
      'partitions_unavailable{"rooms"} 0',
    ]);
    sim.isolate(first!, sim.nodes);
    await sim.pass(6_000);
    const gauges = (await linesOf(first!)).filter((line) => line.startsWith('partitions_'));
    expect(gauges).to.deep.equal(['partitions_open{"rooms"} 0']);
  });
});
