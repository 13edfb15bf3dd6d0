import { expect } from 'chai';
import { Program } from '../examples/program.js';

describe('a program with frozen built-ins and frozen errors', () => {
  for (const flag of ['--no-frozen-intrinsics', '--frozen-intrinsics']) {
    it(`gets the usual errors and log entries with ${flag}`, async () => {
      const env = { NODE_OPTIONS: flag, FLOTILLA_LOG: 'error' };
      const program = new Program('test/process/system/frozen-program', [], { env });
      expect((await program.ended).code, program.output).to.equal(0);
      expect(program.stdout.trim().split('\n')).to.deep.equal([
        'caught NOT_FOUND',
        'plain INTERNAL INTERNAL INTERNAL UNKNOWN no CANCELLED CANCELLED',
        `coded${' NOT_FOUND'.repeat(7)}`,
        'shed RESOURCE_EXHAUSTED',
      ]);
      expect(program.stderr).to.include('Error: no');
    });
  }
});
