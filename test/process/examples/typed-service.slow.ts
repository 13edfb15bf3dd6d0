import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { endPrograms, Program } from './program.js';

describe('the typed-service example', () => {
  afterEach(endPrograms);

  it('in one process prints what its comments say', async () => {
    const program = new Program('examples/typed-service/in-process', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.equal('3\n4\n');
  });

  it('shows a handler that calls another service', async () => {
    const program = new Program('examples/typed-service/nested', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.equal('total: 10\n');
  });

  it('shows the list of workers, and calls of all workers and of one', async () => {
    const program = new Program('examples/typed-service/all-workers', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.equal('w1 is active in zone a\nw2 is active in zone a\nw1: false\nw2: true\n8 kg\n');
  });

  it('shows a declared error', async () => {
    const program = new Program('examples/typed-service/errors', []);
    expect(await program.ended, program.output).to.deep.equal({ code: 0, signal: null });
    expect(program.output).to.equal('only 2 left\n');
  });

  it('shows calls, headers, errors and a deadline between a server and a client', async () => {
    const cwd = temporaryDirectory();
    const server = new Program('examples/typed-service/server', ['127.0.0.1:0'], { cwd });
    const [, director = ''] = await server.until(/ready director=(\S+)/);
    const client = new Program('examples/typed-service/client', [director], { cwd });
    expect(await client.ended, client.output).to.deep.equal({ code: 0, signal: null });
    expect(client.stdout.trimEnd().split('\n')).to.deep.equal([
      'text.count: 3 words, {"a":2,"b":1}',
      'shop.quote: 45',
      'headers: in SEK, served by w1',
      'handler error: NOT_FOUND, there is no sail; details {"items":["anchor","rope"]}',
      'invalid input: INVALID_ARGUMENT, INPUT_INVALID, not executed',
      'deadline exceeded: DEADLINE_EXCEEDED, maybe executed',
      'by name: {"counts":{"by":1,"name":1},"total":2}',
    ]);
    expect(await server.stop(), server.output).to.deep.equal({ code: 0, signal: null });
    expect(server.output).to.match(/text\.count for client: [\d.]+ ms/);
  });
});
