import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the examples of hooks and checkpoints', () => {
  afterEach(endPrograms);

  it('greets from the mirror of a start hook, and saves its counter in a drain hook', async () => {
    const program = new Program('examples/lifecycle/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.match(/^Ahoy, Ann$[\s\S]*^greeted: 1$/m);
  });

  it('imports each page once, although an attempt fails', async () => {
    const program = new Program('examples/jobs/resume', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output.match(/(?<=^imported page |^done: )\d$/gm)).to.deep.equal(['1', '2', '3', '4', '4']);
  });
});
