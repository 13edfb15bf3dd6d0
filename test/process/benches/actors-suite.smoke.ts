import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- actors', function () {
  this.timeout(240_000);

  it('the smoke size yields the rates, the memory and the time after a kill', async () => {
    const { rows } = await smokeRows('actors');
    for (const system of ['saving', 'map']) expect(findValue(rows, 'calls', system, 'rps'), system).to.be.above(0);
    for (const name of ['calls', 'partition-100B', 'partition-100KB']) {
      for (const system of ['flotilla', 'plain']) {
        expect(findValue(rows, name, system, 'rps'), `${name} ${system}`).to.be.above(0);
      }
    }
    expect(findValue(rows, 'kill', 'flotilla', 'answerMs')).to.be.above(0);
    expect(findValue(rows, 'idle', 'flotilla', 'bytesPerActor')).to.be.a('number');
  });
});
