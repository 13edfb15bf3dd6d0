import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the large-bodies example', () => {
  afterEach(endPrograms);

  it('keeps a body while one of its workers leaves, replicates it again, and removes unreferenced bodies', async () => {
    const program = new Program('examples/large-bodies/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.stdout.trimEnd().split('\n')).to.deep.equal([
      'stored: 50 MB at 2 workers',
      'one of them has left; read: 50 MB',
      'repaired: 1 new copy',
      'deleted: 2 copies without a reference',
    ]);
  });
});
