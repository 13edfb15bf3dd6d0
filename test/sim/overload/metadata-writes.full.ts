import { expect } from 'chai';
import { InFlightLimit } from '../../../src/metadata/client/requests/in-flight-limit.js';
import { Ticket } from '../../../src/metadata/client/requests/key-order.js';
import { type Mutant, violationOf } from '../mutation.js';
import { around } from '../queue/mutants.js';
import { simulateWrites, type WriteProgram } from './metadata-writes-simulation.js';

/** For more or different seeds: `OVERLOAD_SEEDS=200 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.OVERLOAD_SEEDS ?? 10);

const MUTANTS: readonly (Mutant & { readonly program: Partial<WriteProgram> })[] = [
  {
    name: 'sends a write while an earlier one to its key is unanswered',
    program: { fault: 'stalledDisks', severity: 0.75, clients: 1, keys: 1, perSecond: 50, timeoutMs: 10_000 },
    breaks: /writes keep their order/,
    install: () => around(Ticket, 'follow', () => undefined),
  },
  {
    name: 'takes every timeout for a congestion',
    program: {
      fault: 'slowDisks',
      severity: 0.75,
      clients: 1,
      keys: 1_000,
      perSecond: 50,
      sizeBytes: 500,
      timeoutMs: 1_000,
    },
    breaks: /shedding does no harm/,
    install: () =>
      around(InFlightLimit, 'onTimeout', (limit, proceed) => {
        limit.isCongested = true;
        proceed();
      }),
  },
];

describe('the simulation of writes to the key-value store', () => {
  for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
    it(`keeps its invariants for seed ${seed}`, () => simulateWrites(seed));
  }

  for (const { program, ...mutant } of MUTANTS) {
    it(`detects a client that ${mutant.name}`, async () => {
      await simulateWrites(1, program);
      expect(await violationOf(mutant, () => simulateWrites(1, program))).to.match(mutant.breaks);
    });
  }
});
