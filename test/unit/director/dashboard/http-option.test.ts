import { expect } from 'chai';
import { dashboardOptionsOf } from '../../../../src/director/dashboard/http-option.js';

describe("the dashboard's options", () => {
  const listen = '127.0.0.1:0';
  const actionToken = 'the-action-token-of-this-test';
  const checking = (more: object) => () => dashboardOptionsOf({ listen, actionToken, ...more });

  it('enables actions only with an action token', () => {
    expect(dashboardOptionsOf(listen)).to.deep.equal({ metadata: 'read' });
    expect(dashboardOptionsOf({ listen, token: actionToken, metadata: 'write' })).to.deep.equal({ metadata: 'write' });
    expect(dashboardOptionsOf({ listen, actionToken })).to.deep.equal({ metadata: 'read', actionToken });
  });

  it('rejects an action token that is weak, is the read token, or could not be used', () => {
    for (const weak of ['', 'short', `${actionToken}\n`, null, Buffer.from(actionToken)])
      expect(checking({ actionToken: weak })).to.throw('16 or more');
    expect(checking({ token: actionToken })).to.throw('must differ');
    expect(checking({ metadata: 'none' })).to.throw('--http-metadata');
  });
});
