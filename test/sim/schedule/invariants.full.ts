import { ClusterClient } from '../../../src/client/index.js';
import { Metadata, type RangeResult, type Transaction } from '../../../src/metadata/index.js';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import { simulateRestore } from './restore.js';
import { simulateSchedule } from './simulate.js';

const { txn, range } = Metadata.prototype;

/** Bugs in the runner's dependencies, and the invariant that must detect each. */
const MUTANTS: readonly Mutant[] = [
  {
    name: 'claims without a compare-and-swap',
    breaks: /runs do not overlap|no attempt is claimed twice/,
    install: () =>
      replace(Metadata.prototype, 'txn', function (this: Metadata, transaction: Transaction) {
        return txn.call(this, transaction.do?.length === 2 ? { ...transaction, if: [] } : transaction);
      }),
  },
  {
    name: 'ignores the claims of others',
    breaks: /runs do not overlap/,
    install: () =>
      replace(
        Metadata.prototype,
        'range',
        async function (this: Metadata, ...values: Parameters<Metadata['range']>): Promise<RangeResult> {
          const result = await range.apply(this, values);
          return { ...result, items: result.items.filter(({ key }) => !key.endsWith('/claim')) };
        },
      ),
  },
  {
    name: 'writes without its fencing token',
    breaks: /fenced writes are in order/,
    install: () =>
      replace(Metadata.prototype, 'txn', function (this: Metadata, transaction: Transaction) {
        const isFenced = transaction.if?.some((condition) => 'createRevision' in condition);
        return txn.call(this, isFenced ? { ...transaction, if: [] } : transaction);
      }),
  },
];

describe('the invariants of schedules', () => {
  const seeds = Number(process.env.SCHEDULE_SEEDS ?? 2);
  const first = Number(process.env.FIRST ?? 1);
  for (let seed = first; seed < first + seeds; seed += 1) it(`hold for seed ${seed}`, () => simulateSchedule(seed));

  for (const mutant of MUTANTS) {
    it(`fail for a schedule that ${mutant.name}`, async () => {
      await expose('schedules', mutant, seedsUpTo(20), simulateSchedule);
    });
  }

  it('fail for a schedule that does not notice a restore', async () => {
    const install = () => replaceGetter(ClusterClient.prototype, 'clusterId', () => undefined);
    const mutant = { name: 'does not notice a restore', breaks: /no occurrence runs twice/, install };
    await expose('schedules', mutant, seedsUpTo(20), simulateRestore);
  });
});
