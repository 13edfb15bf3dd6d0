import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { Sandbox } from '../cli/flotilla.js';
import { ROOT } from './program.js';

const run = promisify(execFile);
/** `.ci/tool python` makes an environment with the packages that the example needs. */
const PYTHON = process.env.TEST_PYTHON ?? 'python3';

describe('the Python example', () => {
  const sandbox = new Sandbox();
  after(async () => await sandbox.clean());

  before(async function () {
    try {
      await run(PYTHON, ['-c', 'import aioquic, msgpack']);
    } catch (error) {
      const { code, stderr } = error as { code: unknown; stderr?: string };
      const cause = stderr?.trim().split('\n').at(-1) || code;
      skip(this, `${PYTHON} cannot run the example (${cause}): export $(.ci/tool python)`);
    }
  });

  it('finds the workers, uses the metadata, calls a worker, and resumes its session', async () => {
    const service = join(ROOT, 'dist/examples/python/service.js');
    const cluster = sandbox.start(['up', '--workers', '2', '--listen', '127.0.0.1:0', '--service', service]);
    const [, director = ''] = await cluster.sees(/ready role=cluster .*address=(\S+)/);
    const client = join(ROOT, 'examples/python/client.py');
    const { stdout } = await run(PYTHON, [client, director, '--certs', join(sandbox.dir, 'certs')], {
      timeout: 30_000,
    });
    expect(stdout.trimEnd().split('\n')).to.deep.equal([
      'workers: w1 w2',
      'examples/language: Python',
      'session: new',
      'call: Hello, Python!',
      'stream: 5 4 3 2 1',
      'session: resumed',
      'call: Hello, Python!',
      'stream: 5 4 3 2 1',
    ]);
  });
});
