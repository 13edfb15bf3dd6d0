import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { withJob } from './scheduled-cluster.js';

/**
 * Restores a backup under a schedule on three workers, some of which restart or reach the new director late. Checks that no
 * occurrence runs twice, none is omitted without a report, and the schedule runs again.
 */
export async function simulateRestore(seed: number): Promise<void> {
  const random = new Prng(`restore of a schedule ${seed}`);
  const missed = seed % 2 === 0 ? 'latest' : 'all';
  const sim = await withJob({ every: '2s', missed, leaseMs: '2s' }, random.int(1_500));
  const { cluster, directors, runs } = sim;
  const workers = [sim.start(), sim.start(), sim.start()];
  await cluster.clock.advance(2_000 + random.int(4_000));
  const backup = await cluster.backup(sim.operator);
  await cluster.clock.advance(random.int(8_000));
  sim.kill(directors[0]!);
  await cluster.clock.advance(random.int(3_000));
  const { address } = directors[0]!;
  for (const worker of workers) {
    if (random.chance(0.3)) {
      sim.kill(worker);
      sim.start();
    } else if (random.chance(0.4)) {
      cluster.network.cut(worker.address, address);
      cluster.clock.setTimer(random.int(4_000), () => cluster.network.heal(worker.address, address));
    }
  }
  await sim.replaceDirector(backup);
  await sim.until(41);

  const seconds = runs.map((run) => Number.parseInt(run, 10));
  expect(seconds, 'no occurrence runs twice').to.deep.equal([...new Set(seconds)]);
  expect(seconds.slice(-3), 'the schedule runs again').to.deep.equal([36, 38, 40]);
  const omitted = (40 - seconds[0]!) / 2 + 1 - seconds.length;
  expect(omitted, 'skipped occurrences are reported').to.be.at.most(sim.skipped('interrupted') + sim.skipped('missed'));
}
