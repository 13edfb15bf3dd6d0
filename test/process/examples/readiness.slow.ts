import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the readiness example', () => {
  afterEach(endPrograms);

  it('serves all calls from the worker that has its volume, and exits', async () => {
    const program = new Program('examples/readiness/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.match(/^answered from: b$[\s\S]*^the call has waited for the recovery$/m);
  });
});
