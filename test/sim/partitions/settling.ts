import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { Metadata } from '../../../src/metadata/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { type Implementation, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { replace } from '../mutation.js';

/** What one change of the workers has cost. */
interface Cost {
  /** The calls of `open`. */
  moves: number;
  /** The transactions of all workers, also the failed ones. */
  writes: number;
  failedWrites: number;
}

/**
 * Tests that a cold start, a join, a leave and a rolling deploy need few moves, and a bounded number of writes for each.
 *
 * @param replacedCount after how many workers the deploy stops
 */
export function describeSettling(count: number, workerCount: number, replacedCount = workerCount): void {
  describe(`${count} partitions on ${workerCount} workers`, () => {
    const cluster = new CountingCluster(count);
    let stopCounting: () => void;
    const start = (prefix: string) =>
      Array.from({ length: workerCount }, (_, index) => cluster.add(`${prefix}${index}`));

    async function expectCost(movesMax: number, change: () => unknown): Promise<void> {
      const cost = { moves: 0, writes: 0, failedWrites: 0 };
      cluster.cost = cost;
      await change();
      await cluster.settle();
      console.log(`    ${cost.moves} moves, ${cost.writes} writes, of which ${cost.failedWrites} failed`);
      expect(cost.moves).to.be.within(1, movesMax);
      expect(cost.writes).to.be.within(1, WRITES_PER_MOVE_MAX * cost.moves);
    }

    before(async () => {
      await cluster.begin(1, [cluster.implementation('none')]);
      stopCounting = cluster.countWrites();
    });
    after(() => stopCounting());

    it('settle in few writes per move after a cold start', () => expectCost(2 * count, () => start('old')));

    it('settle in few writes per move after a join', () =>
      expectCost(Math.floor(count / (workerCount + 1)), () => cluster.add('extra')));

    it('settle in few writes per move after a leave', () =>
      expectCost(Math.ceil(count / (workerCount + 1)), () => cluster.remove('extra')));

    it('settle in few writes per move in a rolling deploy', () =>
      expectCost((2 * count * replacedCount) / workerCount, async () => {
        for (let index = 0; index < replacedCount; index += 1) {
          await cluster.remove(`old${index}`);
          await cluster.settle();
          cluster.add(`new${index}`);
          await cluster.settle();
        }
      }));
  }).timeout(0);
}

class CountingCluster extends ActorCluster {
  cost: Cost = { moves: 0, writes: 0, failedWrites: 0 };
  private readonly service;
  private readonly durations = new Prng('hooks');
  private readonly workers = new Map<string, Worker>();
  private readonly openCounts = new Map<string, number>();

  constructor(count: number) {
    super(`settling ${count}`);
    this.service = definePartitioned('index', { query: unary<void, void>() }, { count });
  }

  /** Returns a function that stops the counting. */
  countWrites(): () => void {
    const { txn } = Metadata.prototype;
    const cost = (): Cost => this.cost;
    return replace(Metadata.prototype, 'txn', async function (this: Metadata, ...values: Parameters<typeof txn>) {
      cost().writes += 1;
      const result = await txn.apply(this, values);
      if (!result.succeeded) cost().failedWrites += 1;
      return result;
    });
  }

  add(id: string): void {
    this.workers.set(id, this.worker(id, [this.implementation(id)]));
  }

  async remove(id: string): Promise<void> {
    expect(await this.run(this.workers.get(id)!.drain())).to.equal(true);
    this.workers.delete(id);
  }

  async settle(): Promise<void> {
    await this.until(() => {
      const counts = [...this.workers.keys()].map((id) => this.openCounts.get(id) ?? 0);
      const total = counts.reduce((sum, count) => sum + count);
      return total === this.service.count && Math.max(...counts) - Math.min(...counts) <= 1;
    });
    await this.pass(200);
  }

  /** Hooks end at different times, which is the worst case, because few changes can share a transaction. */
  implementation(id: string): Implementation {
    const count = (change: number) => this.openCounts.set(id, (this.openCounts.get(id) ?? 0) + change);
    return implementPartitioned(this.service, {
      open: async () => {
        this.cost.moves += 1;
        await this.sleep(20 + this.durations.int(200));
        count(1);
      },
      close: async () => {
        count(-1);
        await this.sleep(this.durations.int(20));
      },
      handlers: { query: () => undefined },
    });
  }
}

/** A move deletes a claim and a note, and writes one of each. The fifth write allows for member keys and conflicts. */
const WRITES_PER_MOVE_MAX = 5;
