import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { RejectionLog } from '../../../src/etcd/rejections.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('etcd: the log of rejected clients', () => {
  it('escapes the cause, counts repetitions, and lets no host crowd out another', async () => {
    const clock = new SimulatedClock();
    const lines: object[] = [];
    const log = new RejectionLog(clock, { ...silentLogger, warn: (fields) => void lines.push(fields) });
    for (let port = 1; port <= 3; port += 1) log.add({ host: '127.0.0.1', port }, 'CN=a\nforged');
    for (let count = 0; count < 100; count += 1) log.add({ host: '127.0.0.1', port: 1 }, `cause ${count}`);
    log.add({ host: '127.0.0.2', port: 1 }, 'other');
    expect(lines).to.have.length(11);
    expect(lines[0]).to.deep.equal({ from: '127.0.0.1:1', cause: 'CN=a\\nforged' });
    expect(lines.at(-1)).to.include({ cause: 'other' });
    await clock.advance(10_000);
    expect(lines.slice(11)).to.deep.equal([
      { from: '127.0.0.1', cause: 'CN=a\\nforged', times: 2 },
      { cause: 'too many causes to list', times: 91 },
    ]);
  });
});
