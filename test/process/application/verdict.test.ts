import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { isAlive, runToVerdict } from '../../support/processes.js';
import { until } from '../cli/flotilla.js';

describe('a supervised test program', () => {
  for (const code of [0, 1]) {
    it(`keeps the result ${code} if it exits`, async () => {
      const program = `process.send(${code}, () => process.exit(${code}));`;
      expect(await runToVerdict(process.execPath, ['-e', program])).to.equal(code);
    });

    it(`fails, and is reported and killed, if it hangs in its exit after the result ${code}`, async () => {
      const program = `process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
        process.send(${code}, () => process.exit());`;
      const reports: string[] = [];
      expect(await runToVerdict(process.execPath, ['-e', program], 50, (text) => reports.push(text))).to.equal(1);
      const pid = Number(/^process (\d+) has not exited/.exec(reports.join())![1]);
      await until(() => !isAlive(pid));
    });
  }

  it('fails with the signal, and leaves no process behind, if it crashes', async () => {
    const file = join(temporaryDirectory(), 'pid');
    const reports: string[] = [];
    const args = ['-c', 'sleep 600 & echo $! >"$0"; kill -KILL $$', file];
    expect(await runToVerdict('sh', args, 50, (text) => reports.push(text))).to.equal(1);
    expect(reports.join()).to.include('SIGKILL');
    await until(() => !isAlive(Number(readFileSync(file, 'utf8'))));
  });
});
