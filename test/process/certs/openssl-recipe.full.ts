import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { readProjectFile } from '../../unit/project/project-root.js';
import { Sandbox } from '../cli/flotilla.js';

/** The page's shell blocks that use OpenSSL, as one script. */
function readRecipe(): string {
  const blocks = readProjectFile('book/src/guide/certificates.md').matchAll(/^```sh\n(.*?)^```$/gms);
  return [...blocks].flatMap(([, block = '']) => (block.includes('openssl req') ? [block] : [])).join('');
}

describe('the OpenSSL recipe of the book', () => {
  const sandbox = new Sandbox();
  const recipe = readRecipe();

  before(() => {
    execFileSync('sh', ['-eu', '-c', recipe], { cwd: sandbox.dir, stdio: 'pipe' });
  });
  after(async () => await sandbox.clean());

  it('keeps the key of the CA away from the files of the nodes', () => {
    expect(existsSync(join(sandbox.dir, 'certs/ca.key'))).to.equal(false);
  });

  it('keeps the key of the CA when it is run again', () => {
    const key = () => readFileSync(join(sandbox.dir, 'authority/ca.key'), 'utf8');
    const before = key();
    execFileSync('sh', ['-eu', '-c', recipe], { cwd: sandbox.dir, stdio: 'pipe' });
    expect(key()).to.equal(before);
  });

  it('issues certificates with which a client calls a worker and the operator administers', async () => {
    const director = sandbox.start(['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--data', 'data']);
    const [, address = ''] = await director.sees(/ready role=director .*address=(\S+)/);
    const worker = sandbox.start(['worker', '--id', 'w1', '--listen', '127.0.0.1:0', '--join', address]);
    await worker.sees(/ready role=worker/);

    const call = await sandbox.run(['call', 'echo.echo', '1', '--as', 'client', '--connect', address]);
    expect(call.stdout, call.stderr).to.equal('1\n');
    const grant = await sandbox.run(['access', 'grant', 'worker:*', 'call:*', '--connect', address]);
    expect(grant.code, grant.stderr).to.equal(0);
    await worker.signal('SIGTERM');
  });

  it('is printed by `flotilla certs --help`, for users who have only the package', async () => {
    const { stdout } = await sandbox.run(['certs', '--help']);
    const indentedLines = stdout.slice(stdout.indexOf('In production')).match(/(?<=^ {2}).*\n/gm) ?? [];
    expect(indentedLines.join('')).to.equal(recipe);
  });
});
