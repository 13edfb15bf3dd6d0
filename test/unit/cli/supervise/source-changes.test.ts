import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { SourceChanges } from '../../../../src/cli/supervise/source-changes.js';
import { temporaryDirectory } from '../../../support/certs.js';

describe('a source file that is written during a load', () => {
  const file = join(temporaryDirectory(), 'a.js');
  let changes: SourceChanges;
  beforeEach(() => {
    changes = new SourceChanges();
  });

  function reloadsFor(text: string, isLoading = true): boolean {
    writeFileSync(file, text);
    changes.onWritten(file, isLoading);
    return changes.take(isLoading);
  }

  it('causes a reload for each new content', () => {
    changes.addExisting(file, false);
    expect([reloadsFor('1'), reloadsFor('1'), reloadsFor('2')]).to.deep.equal([true, false, true]);
  });

  it('causes none if every load writes it', () => {
    changes.addExisting(file, true);
    expect([reloadsFor('1'), reloadsFor('edit', false), reloadsFor('2')]).to.deep.equal([false, true, false]);
  });

  it('causes one if a compiler has written it during the first load', () => {
    changes.addExisting(file, true);
    expect([reloadsFor('edit', false), reloadsFor('2')]).to.deep.equal([true, true]);
  });

  it('causes one after the load if it is new', () => {
    expect([reloadsFor('1'), changes.isPending, changes.take(false)]).to.deep.equal([false, true, true]);
  });

  it('causes none if it is temporary', () => {
    expect(reloadsFor('1')).to.equal(false);
    rmSync(file);
    expect([changes.take(false), changes.isPending]).to.deep.equal([false, false]);
  });
});
