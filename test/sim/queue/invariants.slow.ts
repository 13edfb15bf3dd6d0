import { expect } from 'chai';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { QUEUE_MUTANTS } from './mutants.js';
import { simulateQueue } from './simulate.js';

/** `QUEUE_SEEDS=1000` tries more. */
const SEEDS = Number(process.env.QUEUE_SEEDS ?? 20);

describe('the simulation of the queue', () => {
  it(`keeps its invariants for ${SEEDS} seeds`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) await simulateQueue(seed);
  }).timeout(0);

  for (const { name, breaks, install } of QUEUE_MUTANTS) {
    it(`detects a queue that ${name}`, async () => {
      const restore = install();
      const { error } = await expose(`queue: ${name}`, seedsUpTo(80), simulateQueue).finally(restore);
      expect(error).to.contain(breaks);
    }).timeout(0);
  }
});
