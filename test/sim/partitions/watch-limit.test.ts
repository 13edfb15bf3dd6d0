import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import { WatchSet } from '../../../src/metadata/store/watches/watch-set.js';
import { replace } from '../mutation.js';
import { expectOrderly, PartitionCluster, steadily } from './partition-cluster.js';

describe('partitions while the directors are at their limit on watches', () => {
  let liftLimit: (() => void) | undefined;
  afterEach(() => liftLimit?.());

  function reachLimit(): void {
    liftLimit = replace(WatchSet.prototype, 'add', () => {
      throw RpcError.of('OVERLOADED', 'no places for watches');
    });
  }

  async function start(seed: string) {
    const sim = await PartitionCluster.start(seed, 4);
    const warnings: string[] = [];
    sim.logger = { ...silentLogger, warn: (...all) => warnings.push(JSON.stringify(all)) };
    return { sim, watchWarnings: () => warnings.filter((warning) => warning.includes('limit on watches')) };
  }

  it('stay with their owners until a new worker has its watch', async () => {
    const { sim, watchWarnings } = await start('new worker');
    await sim.add('w1');
    reachLimit();
    sim.roomWorker('w2');
    const stop = steadily(sim, 4, (lane) => sim.at(lane).where(0, { timeoutMs: 2_000 }), 500);
    await sim.pass(20_000);
    expect((await stop()).failures).to.deep.equal([]);
    expect(sim.counts()).to.deep.equal({ w1: 4 });
    expect(watchWarnings()).to.have.length(1);
    liftLimit?.();
    await sim.settle('w1', 'w2');
    expectOrderly(sim);
  });

  it('stay open on a worker that has lost its watch, which logs a warning', async () => {
    const { sim, watchWarnings } = await start('lost watch');
    const worker = sim.roomWorker('w1', { leaseMs: 120_000 });
    await sim.settle('w1');
    reachLimit();
    const heal = sim.isolate(worker, sim.nodes);
    await sim.pass(20_000);
    heal();
    await sim.pass(30_000);
    expect(sim.counts()).to.deep.equal({ w1: 4 });
    expect(watchWarnings()).to.have.length(1);
    liftLimit?.();
    await sim.add('w2');
    expectOrderly(sim);
  });
});
