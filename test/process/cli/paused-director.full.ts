import { expect } from 'chai';
import { Sandbox, until } from './flotilla.js';

const READY = /^flotilla: ready role=\w+ id=\S+ address=(\S+)$/m;

for (const protocol of ['quic', 'tcp']) {
  describe(`commands whose director is paused, over ${protocol}`, () => {
    const sandbox = new Sandbox();
    after(() => sandbox.clean());

    it('report it as slow after --connect-timeout, and otherwise wait until it continues', async () => {
      sandbox.env = { FLOTILLA_PROTOCOL: protocol };
      await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
      const director = sandbox.start(['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--data', 'data/d1']);
      const env = { FLOTILLA_CONNECT: (await director.sees(READY))[1] ?? '' };
      director.child.kill('SIGSTOP');
      const waiting = [['status'], ['jobs', 'list']].map((args) => sandbox.start(args, env));
      try {
        const { code, stderr } = await sandbox.run(['members'], { env: { ...env, FLOTILLA_CONNECT_TIMEOUT: '1s' } });
        expect(code).to.equal(1);
        expect(stderr).to.match(/slow or paused; wait longer with --connect-timeout\n$/);
        await Promise.all(waiting.map((command) => until(() => command.stderr.includes('waiting up to'))));
      } finally {
        director.child.kill('SIGCONT');
      }
      for (const command of waiting) expect((await command.ended).stderr).to.not.contain('CONNECT_FAILED');
    });
  });
}
