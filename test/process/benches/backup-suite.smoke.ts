import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- backup', function () {
  this.timeout(240_000);

  it('the smoke size yields latencies and memory during backups and between them, all positive', async () => {
    // The other state differs only in the size of its values.
    const names = ['1M-keys-quiet', '1M-keys-backup'];
    const { rows } = await smokeRows('backup', '--case', names.join());
    const values = new Map(rows.map((row) => [`${row.case} ${row.metric}`, row.value]));
    for (const name of names) {
      for (const metric of ['writeP99Ms', 'readP99Ms', 'rssMbMax']) {
        expect(values.get(`${name} ${metric}`), `${name} ${metric}`).to.be.greaterThan(0);
      }
    }
  });
});
