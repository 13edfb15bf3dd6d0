import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the jobs example', () => {
  afterEach(endPrograms);

  it('gets the result of a job whose caller has closed, and exits', async () => {
    const program = new Program('examples/jobs/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.match(/^report.pdf$[\s\S]*^result: report.pdf$/m);
  });

  it('retries a parent, which renders only its failed child again', async () => {
    const program = new Program('examples/jobs/children', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output.match(/(?<=^rendered )\w+/gm)).to.have.members(['start', 'middle', 'end']);
    expect(program.output).to.match(/^failed: a font is missing$[\s\S]*^result: start.pdf \+ middle.pdf \+ end.pdf$/m);
  });
});
