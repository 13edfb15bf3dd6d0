import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { beginFirstHistory, firstRevision, newDataId } from '../../../../src/director/bootstrap/first-revision.js';
import { KvMachine } from '../../../../src/metadata/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';

const NOW = Date.UTC(2027, 0, 1);
const HOUR = 3_600_000;
const YEAR = 365 * 24 * HOUR;
/** The first revision of a cluster that is bootstrapped at `NOW`. */
const FIRST = 63_072_000_000_000;

describe('the first revision of a history', () => {
  const cases: readonly [what: string, clocks: number[], last: number, first: number][] = [
    ['is the time in microseconds', [NOW], 0, FIRST],
    ['is a whole number', [NOW + 0.5], 0, FIRST],
    ['does not run ahead of a clock that is just ahead of the data', [NOW], FIRST - 1, FIRST],
    ['skips ahead of data that has reached the clock', [NOW], FIRST, FIRST + 73_072_000_000],
    ['follows the data if the clock was never set', [0], FIRST, FIRST + 10_000_000_000],
    ['follows the data if the clock is centuries ahead', [NOW + 300 * YEAR], FIRST, FIRST + 10_000_000_000],
    ['ignores one of three clocks that is ahead', [NOW + YEAR, NOW - 1, NOW], 0, FIRST],
    ['ignores one of three clocks that is behind', [NOW, NOW + 1, NOW - YEAR], 0, FIRST],
    ['follows the earlier of two clocks', [NOW + YEAR, NOW], 0, FIRST],
    ['follows the only clock that can be right', [0, 0, NOW], 0, FIRST],
  ];
  for (const [what, clocks, last, first] of cases) {
    it(what, () => expect(firstRevision(clocks, last)).to.equal(first));
  }

  it('is higher at each restore of one backup, also if that is from a cluster whose clock was ahead', () => {
    for (const backup of [FIRST - 1_000, firstRevision([NOW + YEAR], 0)]) {
      const first = firstRevision([NOW], backup);
      expect(first).to.be.greaterThan(backup);
      expect(firstRevision([NOW + HOUR], backup)).to.be.greaterThan(first + 1_000_000);
    }
  });

  it('rises and stays a safe integer over 5,000 restores after the highest clock that counts', () => {
    let revision = firstRevision([Date.UTC(2167, 0, 1)], 0);
    expect(revision).to.be.greaterThan(4e15);
    for (let day = 0; day < 5_000; day += 1) {
      const next = firstRevision([NOW + day * 24 * HOUR], revision);
      expect(next).to.be.greaterThan(revision + 1e9);
      revision = next;
    }
    expect(Number.isSafeInteger(revision)).to.equal(true);
  });
});

describe('the initial state of founders', () => {
  function revisionWith(founders: Record<string, string>): number {
    const machine = new KvMachine(crc32);
    beginFirstHistory(machine, founders);
    return machine.revision;
  }
  const idAt = (wallMs: number) => newDataId({ clock: { ...systemClock, wallMs: () => wallMs }, random: systemRandom });

  it('depends only on the times in their data ids', () => {
    expect(revisionWith({ d1: idAt(NOW + HOUR), d2: idAt(NOW + 0.5), d3: idAt(-1) })).to.equal(FIRST);
  });

  it('stays as it is if a data id has no time, because that founder skips no revisions', () => {
    expect(revisionWith({ d1: idAt(NOW), d2: '1'.repeat(32), d3: idAt(NOW) })).to.equal(0);
  });
});
