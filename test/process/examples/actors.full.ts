import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the actors example', () => {
  afterEach(endPrograms);

  it('keeps a cart and its subscriber while all workers are replaced', async () => {
    const program = new Program('examples/actors/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    // A busy machine may add warnings.
    expect(program.output.split('\n').filter((line) => /^(?:items|followed|checkout)/.test(line))).to.deep.equal([
      'items: 1',
      'followed: tea',
      'items after a deployment: 2',
      'followed: milk',
      'checkout: tea, milk',
    ]);
  });
});
