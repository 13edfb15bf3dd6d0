import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { PUBLIC_API, Sandbox, until } from '../cli/flotilla.js';

const CONTAINER = ['--pid', '--fork', '--kill-child', '--mount-proc'];
const ENTRY_POINT: string[] = JSON.parse(/^ENTRYPOINT (.*)/m.exec(readProjectFile('Dockerfile'))![1]!);

const SERVICE = `
  import { execSync } from 'node:child_process';
  import { defineService, implement, unary } from '${PUBLIC_API}';
  export const shell = implement(defineService('shell', { run: unary() }), {
    run: (command) => execSync(command, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] }),
  });`;

describe("a worker under the image's entry point, in a PID namespace", () => {
  const sandbox = new Sandbox();
  let director: string;
  const call = (command: string) =>
    sandbox.start(['call', 'shell.run', JSON.stringify(command), '--connect', director]);

  before(async function () {
    const canRun = spawnSync('unshare', [...CONTAINER, 'tini', '--version']).status === 0;
    if (!canRun) skip(this, 'needs root, unshare and tini');
    sandbox.file('service.mjs', SERVICE);
    await sandbox.run(['certs', 'init']);
    const started = sandbox.start('director --id d1 --listen 127.0.0.1:0 --data data'.split(' '));
    director = (await started.sees(/ready .* address=(\S+)/))[1]!;
  });

  after(() => sandbox.clean());

  for (const pool of ['processes', 'threads']) {
    it(`leaves no zombies, and lets a program finish during its drain, with --${pool}`, async () => {
      sandbox.prefix = ['unshare', ...CONTAINER, ...ENTRY_POINT.slice(0, -1)];
      const flags = `--listen 127.0.0.1:0 --join ${director} --service service.mjs --drain-timeout 120000 --log-level info`;
      const worker = sandbox.start(`worker ${flags} --${pool} 1`.split(' '));
      sandbox.prefix = [];
      await worker.sees(/ready role=worker/);

      const abandoned = call('sleep 600 | (echo sleeping >&2; cat)');
      await worker.sees(/sleeping/, 'stderr');
      await abandoned.signal('SIGINT');
      await until(async () => {
        const { code, stdout } = await call('ps -e -o comm').ended;
        return code === 0 && !/sleep|cat|defunct/.test(stdout);
      });

      const finishing = call(`echo converting >&2; until [ -e ${pool} ]; do sleep 0.1; done; echo finished`);
      await worker.sees(/converting/, 'stderr');
      const { pid } = worker.child;
      process.kill(Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10), 'SIGTERM');
      await worker.sees(/draining/, 'stderr');
      sandbox.file(pool, '');
      expect((await finishing.ended).stdout).to.include('finished');
      expect((await worker.ended).code).to.equal(0);
    });
  }
});
