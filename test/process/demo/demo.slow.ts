import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { endPrograms, Program } from '../examples/program.js';

describe('the demo', () => {
  afterEach(endPrograms);

  const dir = temporaryDirectory();
  const one = join(dir, 'one.txt');
  writeFileSync(one, 'The quick brown fox');

  it('reports in one line that a file cannot be read, with exit code 2', async () => {
    const missing = join(dir, 'missing.txt');
    for (const [file, why] of [
      [missing, `cannot read ${missing}: the file does not exist`],
      [dir, `${dir} is a directory; give text files`],
    ] as const) {
      const demo = new Program('examples/demo/main', [one, file]);
      expect((await demo.ended).code).to.equal(2);
      expect(demo.stderr).to.equal(`demo: ${why}\n`);
      expect(demo.stdout).to.equal('');
    }
  });

  it('rejects an unknown flag with exit code 2', async () => {
    const demo = new Program('examples/demo/main', ['--fast']);
    expect((await demo.ended).code).to.equal(2);
    expect(demo.stderr).to.match(/^demo: .*'--fast'.*usage: .*\n$/);
  });
});
