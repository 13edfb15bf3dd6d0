import { expect } from 'chai';
import { endPrograms, Program } from './program.js';

describe('the tracing example', () => {
  afterEach(endPrograms);

  it('prints one trace from the HTTP request to the last call', async () => {
    const program = new Program('examples/tracing/main', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output.trimEnd().split('\n')).to.deep.equal([
      'total: 10',
      'server GET /total',
      '  client cart/total',
      '    server cart/total',
      '      client prices/get',
      '        server prices/get',
      '      client prices/get',
      '        server prices/get',
    ]);
  });
});
