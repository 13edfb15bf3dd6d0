import { expect } from 'chai';
import { FlotillaError } from '../../../src/base/index.js';
import { type Options, optionGroups } from '../../../src/config/index.js';

interface Own extends Options {
  readonly listen?: string;
}

describe('the options of a role', () => {
  it('give their groups, without the role’s own and without what is undefined', () => {
    const options: Own = { listen: '127.0.0.1:0', rpc: { lanes: 2 }, transport: undefined };
    expect(optionGroups(options, { listen: true })).to.deep.equal({ rpc: { lanes: 2 } });
  });

  it('are rejected when one does not exist, with a suggestion', () => {
    const options = { listen: '127.0.0.1:0', transprot: {} } as Own;
    expect(() => optionGroups(options, { listen: true }))
      .to.throw(FlotillaError, 'unknown option transprot; did you mean transport?')
      .with.property('code', 'OPTION_INVALID');
  });
});
