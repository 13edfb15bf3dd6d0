import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { Sandbox, type Started } from './flotilla.js';

describe('flotilla director without --data', () => {
  let sandbox: Sandbox;
  let first: string;
  let second: string;

  beforeEach(async () => {
    sandbox = new Sandbox();
    [first = '', second = ''] = (await freePorts('127.0.0.1', 2)).map((port) => `127.0.0.1:${port}`);
    await sandbox.run(['certs', 'init', '--directors', '2', '--workers', '0']);
  });

  afterEach(() => sandbox.clean());

  const director = (id: string, listen: string) => ['director', '--id', id, '--listen', listen];
  const run = (...args: string[]) => sandbox.run([...args, '--connect', first]);
  const dataDirectories = () => readdirSync(sandbox.dir).filter((name) => name.endsWith('.flotilla'));

  async function start(id: string, listen: string, ...flags: string[]): Promise<Started> {
    const started = sandbox.start([...director(id, listen), ...flags]);
    await started.sees(/^flotilla: ready /m);
    return started;
  }

  async function keysAfterRestart(...flags: string[]): Promise<string> {
    const started = await start('d1', first, ...flags);
    expect((await run('kv', 'put', 'order', 'paid')).code).to.equal(0);
    await started.signal('SIGKILL');
    await start('d1', first, ...flags);
    const { code, stdout } = await run('kv', 'range', 'order');
    expect(code).to.equal(0);
    return stdout;
  }

  it('keeps its data in a directory that is named after it, and that no second process can use', async () => {
    expect(await keysAfterRestart()).to.include('paid');
    expect(dataDirectories()).to.deep.equal(['d1.flotilla']);
    const { code, stderr } = await sandbox.run(director('d1', second));
    expect(code).to.equal(1);
    expect(stderr).to.match(/^flotilla: DATA_DIR_LOCKED: .*d1\.flotilla/m);
  });

  it('stores nothing with --in-memory', async () => {
    expect(await keysAfterRestart('--in-memory')).to.not.include('paid');
    expect(dataDirectories()).to.deep.equal([]);
  });

  it('names the remedy if it cannot create the directory', async () => {
    sandbox.file('d1.flotilla', '');
    const { code, stderr } = await sandbox.run(director('d1', first));
    expect(code).to.equal(1);
    expect(stderr).to.match(/^flotilla: FILE_UNUSABLE: the data directory d1\.flotilla cannot be created .* --data\n$/);
  });

  it('shares a working directory with another member, which stops it if it has lost its data', async () => {
    const founder = await start('d1', first);
    expect((await run('member', 'add', 'd2', second)).code).to.equal(0);
    await start('d2', second, '--join', first);
    expect((await run('member', 'promote', 'd2')).code).to.equal(0);
    expect(dataDirectories()).to.have.members(['d1.flotilla', 'd2.flotilla']);

    await founder.signal('SIGKILL');
    rmSync(join(sandbox.dir, 'd1.flotilla'), { recursive: true });
    const { code, stderr } = await sandbox.run(director('d1', first));
    expect(code).to.equal(1);
    expect(stderr).to.match(/^flotilla: MEMBER_DATA_LOST: /m);
  });
});
