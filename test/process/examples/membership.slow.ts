import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the membership example', () => {
  afterEach(endPrograms);

  it('is notified when a worker joins through another, leaves, goes silent and returns, and of no other change', async () => {
    const program = new Program('examples/membership/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.stdout.trimEnd().split('\n')).to.deep.equal([
      'd1: director, alive',
      'w1: worker, alive',
      'w2: worker, alive',
      'joined: w3, zone b',
      'w3 joined through w1, and is registered with the director',
      'left: w3',
      'the gossip key has changed; members: 3',
      'suspected: w2',
      'failed: w2',
      'recovered: w2',
      'members: 3',
    ]);
  });
});
