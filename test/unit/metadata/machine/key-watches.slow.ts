import { expect } from 'chai';
import * as fc from 'fast-check';
import { Prng } from '../../../../src/base/index.js';
import { type KvWatch, prefixRange, singleKey } from '../../../../src/metadata/index.js';
import { VersionTable } from '../../../../src/metadata/machine/versions/version-table.js';
import { del, KvHarness, put } from './kv-harness.js';

/** How often `work` looks at the revision of a version. */
function visitsOf(work: () => unknown): number {
  const { modRevisionOf } = VersionTable.prototype;
  let visits = 0;
  VersionTable.prototype.modRevisionOf = function (row) {
    visits += 1;
    return modRevisionOf.call(this, row);
  };
  try {
    work();
  } finally {
    VersionTable.prototype.modRevisionOf = modRevisionOf;
  }
  return visits;
}

function readAll(watch: KvWatch): number[] {
  const revisions: number[] = [];
  for (;;) {
    const answer = watch.poll(1_000);
    if (answer.type === 'compacted') throw new Error('the history was compacted');
    revisions.push(...answer.events.map(({ revision }) => revision));
    if (!answer.more) return revisions;
  }
}

const times = <Item>(length: number, make: (at: number) => Item) => Array.from({ length }, (_, at) => make(at));

describe('metadata/machine: watches of a single key', () => {
  const watchOf = (kv: KvHarness, key: string) =>
    kv.machine.watch({ range: singleKey(key), fromRevision: 1 }, () => undefined);

  for (const [keys, versions] of [
    [300, 5],
    [40, 150],
  ] as const) {
    it(`catch up with ${versions} changes each without visiting those of all other keys`, () => {
      const kv = new KvHarness();
      const watches = times(keys, (at) => watchOf(kv, `k${at}`));
      watches.forEach(readAll);
      kv.apply(...times(keys * versions, (at) => put(`k${at % keys}`, '')));
      const visits = visitsOf(() => {
        expect(watches.map(readAll)).to.deep.equal(times(keys, (key) => times(versions, (at) => at * keys + key + 1)));
      });
      expect(visits).to.be.below(5 * keys * versions);
    });
  }

  it('have only the changes of their key as their backlog, also when they begin in the past', () => {
    const kv = new KvHarness();
    kv.apply(put('a', ''), ...times(200, () => put('b', '')), del('a'));
    expect([watchOf(kv, 'a').backlog, watchOf(kv, 'missing').backlog]).to.deep.equal([2, 0]);
  });

  it('do a limited amount of work in each call, however many versions are unread', () => {
    const kv = new KvHarness();
    kv.apply(...times(6_000, () => put('b', '')), ...times(6_000, () => put('a', '')));
    const watch = watchOf(kv, 'a');
    expect(visitsOf(() => expect(watch.backlog).to.be.at.least(6_000))).to.be.below(200);
    const answers = times(3, () => watch.poll(Number.POSITIVE_INFINITY));
    expect(answers.map((it) => it.type === 'events' && [it.events.length, it.revision, it.more])).to.deep.equal([
      [0, 5_000, true],
      [5_000, 11_000, true],
      [1_000, 12_000, false],
    ]);
  });

  it('answer like watches of a range with only that key, through deletions, compactions and snapshots', async () => {
    const run = async (seed: number): Promise<void> => {
      const prng = new Prng(seed);
      const below = (end: number) => prng.int(end);
      const key = () => ['a', 'ab', 'b'][below(3)] as string;
      const write = () => (below(4) === 0 ? del(key()) : put(key(), 'x'.repeat(below(20))));
      const kv = new KvHarness();
      const { machine } = kv;
      const pairs: { readonly watch: KvWatch; wakes: number }[][] = [];
      for (let step = 0; step < 150; step += 1) {
        const { revision, compactRevision } = machine;
        const past = compactRevision + below(revision - compactRevision + 1);
        const choice = below(40);
        if (choice < 4) {
          const [from, options] = [key(), { fromRevision: past + below(4), withPrevious: below(2) === 0 }];
          const open = (to: string) => {
            const wake = (): void => {
              opened.wakes += 1;
            };
            const opened = { wakes: 0, watch: machine.watch({ ...options, range: { from, to } }, wake) };
            return opened;
          };
          pairs.push([open(`${from}\u0000`), open(`${from}\u0001`)]);
        } else if (choice < 6) kv.apply({ type: 'compact', revision: past });
        else if (choice < 7) await machine.restore(machine.snapshot());
        else if (choice < 8) for (const command of times(400, write)) kv.apply(command);
        else if (choice < 10) kv.apply(del(prefixRange('')));
        else if (choice < 13)
          kv.apply({ type: 'txn', compare: [], thenOps: [put('b', ''), put('a', '')], elseOps: [] });
        else if (choice < 25) kv.apply(write());
        else {
          const [eventsMax, bytesMax] = [below(2) === 0 ? 1 + below(4) : 1_000, below(2) === 0 ? 1 + below(60) : 1e6];
          const [ofKey, ofRange] = (pairs[below(pairs.length + 1)] ?? []).map(({ watch, wakes }) => ({
            wakes,
            answer: watch.poll(eventsMax, bytesMax),
          }));
          expect(ofKey).to.deep.equal(ofRange);
        }
      }
    };
    await fc.assert(fc.property(fc.nat(), run), { numRuns: 100 });
  });
});
