import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { Sandbox, type Started } from './flotilla.js';

describe('cleaning a sandbox', () => {
  const sandbox = new Sandbox();

  before(function () {
    if (process.platform === 'win32') skip(this, 'Windows has no signal handlers');
  });

  async function start(onSigterm: string): Promise<Started> {
    const program = `process.on('SIGTERM', () => {${onSigterm}}); process.stdin.resume(); console.log('running');`;
    sandbox.main = sandbox.file('program.mjs', program);
    const started = sandbox.start(['--id', 'w1']);
    await started.sees(/running/);
    return started;
  }

  it('kills a process that hangs at exit, and fails with its command and output', async () => {
    const { child } = await start('');
    expect(await sandbox.clean(50).catch(String)).to.match(/program\.mjs --id w1\) has not exited .*\nrunning/);
    expect(child.signalCode).to.equal('SIGKILL');
  });

  it('lets a paused process exit', async () => {
    const { child } = await start('process.exit(0)');
    child.kill('SIGSTOP');
    await sandbox.clean();
    expect(child.exitCode).to.equal(0);
  });
});
