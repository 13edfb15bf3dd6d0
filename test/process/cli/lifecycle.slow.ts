import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { Sandbox } from './flotilla.js';

const MODULE = fileURLToPath(new URL('../../integration/worker/lifecycle-handlers.js', import.meta.url));

describe('the lifecycle hooks of a service module', () => {
  const sandbox = new Sandbox();
  after(async () => {
    await sandbox.clean();
  });

  it('get their permissions from flotilla up, and run once per worker, the drain hook at SIGTERM', async () => {
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '1', '--service', MODULE]);
    const [, address = ''] = await up.sees(/^flotilla: ready role=cluster id=local address=(\S+)/m);
    const flags = ['--listen', '127.0.0.1:0', '--join', address, '--id', 'w2', '--service', MODULE, '--threads', '2'];
    const worker = sandbox.start(['worker', ...flags]);
    await worker.sees(/^flotilla: ready role=worker id=w2 /m);
    expect((await worker.signal('SIGTERM')).code).to.equal(0);
    const { stdout } = await sandbox.run(['kv', 'range', 'marks/'], { env: { FLOTILLA_CONNECT: address } });
    expect(stdout.match(/(?<=marks\/)\w+\/\w+/g)).to.deep.equal(['drain/w2', 'start/w1', 'start/w2']);
  });
});
