import { expect } from 'chai';
import { applyDifferences } from '../../compat/behaviour/differences.js';
import type { Outcome } from '../../runner/messages.js';

const FILE = '0.1.0/test/unit/a/b.test.ts';
const DIFFERENCES = [{ reason: 'Reworded.', tests: [{ file: FILE, title: 'greets', error: 'hello' }] }];
const LISTED = { title: 'a worker greets', detail: 'expected hello' };

function remaining(failed: readonly Outcome[], file = FILE): readonly Outcome[] {
  return applyDifferences({ file, passed: 1, failed, skipped: [], wallMs: 0, cpuMs: 0 }, DIFFERENCES).failed;
}

describe('an accepted difference', () => {
  it('accepts only the failure with its file, title and error', () => {
    const others = [
      { ...LISTED, title: 'a worker drains' },
      { ...LISTED, detail: 'timeout' },
    ];
    expect(remaining([LISTED, ...others])).to.deep.equal(others);
    expect(remaining([LISTED], '0.2.0/test/unit/a/b.test.ts')).to.deep.equal([LISTED]);
  });

  it('fails once its test passes', () => {
    expect(remaining([])[0]?.detail).to.include('no longer fails');
  });
});
