import { expect } from 'chai';
import * as fc from 'fast-check';
import { planPartitions } from '../../../src/partitions/plan.js';
import { PlannedCluster } from './planned-cluster.js';

/** Half of the clusters have about as many partitions as workers, where the remainder of the division matters most. */
const clusters = fc.record({
  count: fc.oneof(fc.integer({ min: 1, max: 16 }), fc.integer({ min: 1, max: 80 })),
  workerCount: fc.integer({ min: 1, max: 10 }),
  seed: fc.nat(),
});

function started({ count, workerCount, seed }: { count: number; workerCount: number; seed: number }) {
  const cluster = new PlannedCluster(count, seed);
  const workers = Array.from({ length: workerCount }, () => cluster.join());
  cluster.settle();
  return { cluster, workers };
}

function expectBalanced(cluster: PlannedCluster): void {
  const { owners } = cluster;
  const counts = cluster.counts();
  expect(sum(counts)).to.equal(owners.shardCount);
  expect(Math.max(...counts) - Math.min(...counts)).to.be.at.most(1);
  for (const member of owners.members.keys()) expect(planPartitions(member, owners).isSettled).to.equal(true);
}

/** The most partitions that can stay are those within each share, with the larger shares at members that fill them. */
function fewestMoves(partitionCount: number, counts: readonly number[]): number {
  const least = Math.floor(partitionCount / counts.length);
  const largerShares = Math.min(partitionCount % counts.length, counts.filter((count) => count > least).length);
  return partitionCount - sum(counts.map((count) => Math.min(count, least))) - largerShares;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

describe('the plan of partitions', () => {
  it('makes the counts differ by at most one, with the fewest moves possible, after any joins and leaves', async () => {
    const changes = fc.array(fc.record({ joins: fc.nat(3), leaves: fc.array(fc.nat(), { maxLength: 3 }) }), {
      maxLength: 5,
    });
    const property = fc.property(clusters, changes, (shape, steps) => {
      const { cluster, workers } = started(shape);
      expectBalanced(cluster);
      for (const { joins, leaves } of steps) {
        for (let joined = 0; joined < joins; joined += 1) workers.push(cluster.join());
        for (const choice of leaves.slice(0, workers.length - 1)) {
          cluster.leave(workers.splice(choice % workers.length, 1)[0]!);
        }
        const fewest = fewestMoves(shape.count, cluster.counts());
        expect(cluster.settle()).to.equal(fewest);
        expectBalanced(cluster);
      }
    });
    await fc.assert(property);
  });

  for (const order of ['stops each worker before it starts the next', 'starts each worker before it stops one']) {
    it(`moves each partition at most twice on average in a rolling deploy that ${order}`, async () => {
      // The fullest worker is the most expensive one to stop.
      const choices = fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 10 });
      const property = fc.property(clusters, choices, (shape, stops) => {
        const { cluster, workers } = started(shape);
        const countOf = (worker: number) =>
          [...cluster.owners.claims.values()].filter(({ lease }) => lease === worker).length;
        const stop = (): void => {
          const counts = workers.map(countOf);
          const choice = stops[workers.length - 1] ?? counts.indexOf(Math.max(...counts));
          cluster.leave(workers.splice(choice % workers.length, 1)[0]!);
        };
        const start = (): void => void cluster.join();
        let moves = 0;
        while (workers.length > 0) {
          for (const step of order.startsWith('stops') ? [stop, start] : [start, stop]) {
            step();
            moves += cluster.settle();
          }
        }
        expectBalanced(cluster);
        expect(moves).to.be.at.most(2 * shape.count);
      });
      await fc.assert(property);
    });
  }
});
