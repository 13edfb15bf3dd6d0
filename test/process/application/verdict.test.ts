import { expect } from 'chai';
import { isAlive, runToVerdict } from '../../support/processes.js';
import { until } from '../cli/flotilla.js';

describe('a supervised test program', () => {
  for (const code of [0, 1]) {
    it(`keeps the result ${code}, and is reported and killed, if it hangs in its exit`, async () => {
      const program = `process.on('exit', () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
        process.send(${code}, () => process.exit());`;
      const reports: string[] = [];
      expect(await runToVerdict(process.execPath, ['-e', program], 50, (text) => reports.push(text))).to.equal(code);
      const pid = Number(/^process (\d+) has not exited/.exec(reports.join())![1]);
      await until(() => !isAlive(pid));
    });
  }

  it('fails if it is killed before it has a result', async () => {
    expect(await runToVerdict(process.execPath, ['-e', 'process.kill(process.pid, "SIGKILL")'])).to.equal(1);
  });
});
