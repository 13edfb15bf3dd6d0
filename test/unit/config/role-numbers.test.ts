import { expect } from 'chai';
import { numberOption } from '../../../src/config/index.js';

describe('a numeric option of a role', () => {
  it('may be text, with a unit if it is a duration', () => {
    expect(numberOption('registerTimeoutMs', '1m30s' as never)).to.equal(90_000);
    expect(numberOption('bulkPort', '7402' as never)).to.equal(7_402);
    expect(() => numberOption('bulkPort', '5s' as never)).to.throw('option bulkPort is 5s');
    expect(() => numberOption('heartbeatMs', 'often' as never)).to.throw(/heartbeatMs is often.*1m30s/);
  });
});
