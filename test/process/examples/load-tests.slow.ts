import { join } from 'node:path';
import { expect } from 'chai';
import type { LoadReport } from '../../../src/cli/load/report.js';
import { Sandbox } from '../cli/flotilla.js';
import { ROOT } from './program.js';

describe('the example scripts for load tests', () => {
  const sandbox = new Sandbox();
  const folder = join(ROOT, 'examples/load-tests');

  before(async () => {
    const up = sandbox.start([
      'up',
      '--workers',
      '2',
      '--listen',
      '127.0.0.1:0',
      '--service',
      join(folder, 'worker.ts'),
    ]);
    sandbox.env = { FLOTILLA_CONNECT: (await up.sees(/role=cluster .*address=(\S+)/))[1] ?? '' };
  });

  after(async () => {
    await sandbox.clean();
  });

  /** Returns the figures of each method. */
  async function run(script: string, calls: number, ...args: string[]) {
    const flags = ['--script', join(folder, script), '--calls', String(calls), '--timeout', '2m', '--json', ...args];
    const { code, stdout, stderr } = await sandbox.run(['loadtest', ...flags]);
    expect(code, stdout + stderr).to.equal(0);
    const report: LoadReport = JSON.parse(stdout);
    expect(report.calls).to.equal(calls);
    return Object.fromEntries(report.methods?.map((figures) => [figures.method, figures]) ?? []);
  }

  it('test a mix of calls and actors', async () => {
    const methods = await run('mix.ts', 100);
    expect([methods['shop.search']?.calls, methods['cart.add']?.calls]).to.deep.equal([100, 10]);
  });

  it('test a token stream with the questions of a file', async () => {
    const methods = await run('tokens.ts', 3, '--input-file', join(folder, 'questions.jsonl'));
    // Each answer has 10 tokens and the words of its question.
    expect(methods['shop.advise']?.stream?.received.messages).to.equal(30 + 4 + 9 + 5);
    expect(methods['shop.advise']?.stream?.firstMessageMs?.p50).to.be.greaterThan(195);
  });

  it('test jobs from the submit to the result', async () => {
    const methods = await run('jobs.ts', 10);
    expect([methods['shop.invoice/submit']?.calls, methods['shop.invoice/wait']?.calls]).to.deep.equal([10, 10]);
  });
});
