import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- etcd', function () {
  this.timeout(240_000);

  it('the smoke size yields every case of the directors', async () => {
    const { rows } = await smokeRows('etcd');
    const cases = rows.filter(({ metric, value }) => metric === 'opsPerS' && value > 0).map((row) => row.case);
    expect(cases).to.deep.equal([
      ...['put-c1', 'put-c64', 'put-c512', 'linearizableRead-c256', 'serializableRead-c256', 'watches-1000'],
    ]);
  });
});
