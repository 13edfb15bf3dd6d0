import { expect } from 'chai';
import { messageOf } from '../../../src/base/index.js';
import { QUEUE_MUTANTS } from './mutants.js';
import { simulateQueue } from './simulate.js';

/** `QUEUE_SEEDS=1000` tries more. */
const SEEDS = Number(process.env.QUEUE_SEEDS ?? 80);

describe('the simulation of the queue', () => {
  it(`keeps its invariants for ${SEEDS} seeds`, async () => {
    for (let seed = 1; seed <= SEEDS; seed += 1) await simulateQueue(seed);
  }).timeout(0);

  for (const { name, breaks, install } of QUEUE_MUTANTS) {
    it(`detects a queue that ${name}`, async () => {
      const restore = install();
      let failure = '';
      try {
        for (let seed = 1; seed <= SEEDS && failure === ''; seed += 1) {
          failure = await simulateQueue(seed).then(() => '', messageOf);
        }
      } finally {
        restore();
      }
      expect(failure).to.contain(breaks);
    }).timeout(0);
  }
});
