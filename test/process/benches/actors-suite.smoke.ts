import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- actors', function () {
  this.timeout(240_000);

  it('the smoke size yields the rates, the memory and the time after a kill', async () => {
    const { rows } = await smokeRows('actors');
    const values = new Map(rows.map((row) => [`${row.system} ${row.metric}`, row.value]));
    for (const name of ['flotilla rps', 'plain rps', 'saving rps', 'map rps', 'flotilla answerMs'])
      expect(values.get(name)).to.be.above(0);
    expect(values.get('flotilla bytesPerActor')).to.be.a('number');
  });
});
