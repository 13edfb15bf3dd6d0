import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the streaming example', () => {
  afterEach(endPrograms);

  it('streams in each direction, applies backpressure, cancels, and resumes at another worker', async () => {
    const program = new Program('examples/streaming/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.include('client: read pages 1, 2, 3 and left the loop');
    expect(program.output).to.include('client: the hash is the same as mine');
    expect(program.output).to.match(/1600 KiB became \d+ KiB, which unpack to the same text/);
    expect(program.output).to.include('client: DEADLINE_EXCEEDED');
    expect(program.output).to.match(/read pages 1 to \d+ from (w1 and then w2|w2 and then w1), each once and in order/);
    expect(program.output).to.include('client: {"text":"HELLO"}\nclient: {"continueFrom":1}\nthe drain cut no call');
    const ends = [...program.output.matchAll(/: generated pages \d+ to (\d+), then (\w+)/g)];
    expect(ends.map(([, , reason]) => reason)).to.include.members([
      'CANCELLED_BY_CALLER',
      'DEADLINE',
      'CONNECTION_LOST',
    ]);
    // Pages are 16 KiB. Far fewer were in flight than a worker could have produced in that time.
    for (const [line, pages] of ends) expect(Number(pages), line).to.be.below(2_000);
  });
});
