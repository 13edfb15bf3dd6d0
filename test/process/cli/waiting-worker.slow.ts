import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { Sandbox } from './flotilla.js';

describe('a worker that is started before its directors', () => {
  const sandbox = new Sandbox();
  after(async () => {
    await sandbox.clean();
  });

  it('reports that it is waiting, and becomes ready when a director starts', async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
    const [port] = await freePorts('127.0.0.1', 1);
    const address = `127.0.0.1:${port}`;
    const worker = sandbox.start(['worker', '--listen', '127.0.0.1:0', '--join', address, '--id', 'w1']);
    await worker.sees(/is waiting for a director/, 'stderr');
    expect(worker.stdout).to.equal('');
    sandbox.start(['director', '--id', 'd1', '--listen', address, '--data', 'data/d1']);
    await worker.sees(/^flotilla: ready role=worker id=w1 /m);
    expect((await worker.signal('SIGTERM')).code).to.equal(0);
  });
});
