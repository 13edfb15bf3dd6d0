import { expect } from 'chai';
import { History, type Submit } from './history.js';
import { isProtectedChild } from './invariants.js';
import type { PlannedJob } from './program.js';

function isProtectedUnder(rootId: string): boolean {
  const history = new History();
  const root: Submit = { job: { method: 'report', id: rootId } as PlannedJob, parent: undefined, atMs: 0 };
  const child = { method: 'once', id: 'private-report/0' } as PlannedJob;
  history.submits.push(root, { job: child, parent: { submit: root, atMs: 1, hasThrown: false }, atMs: 2 });
  return isProtectedChild(history, child);
}

describe('the invariants of families', () => {
  it('expect protection for a child with a private id only if a private root has submitted it', () => {
    expect(isProtectedUnder('private-report')).to.equal(true);
    expect(isProtectedUnder('a')).to.equal(false);
  });
});
