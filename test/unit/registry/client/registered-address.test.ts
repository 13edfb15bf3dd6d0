import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { RegisteredAddress } from '../../../../src/registry/client/registered-address.js';

describe('the registered address of a worker', () => {
  /** Whether the worker has moved at each of 4 answers. The machine's address changes before the third. */
  function moves(host: string): boolean[] {
    let local = '';
    const address = new RegisteredAddress(host, silentLogger, () => local);
    return ['10.0.0.1', '10.0.0.1', '10.0.0.2', '10.0.0.2'].map((now) => {
      local = now;
      return address.hasMoved({ heardMs: 0 });
    });
  }

  it('is outdated when the machine gets another address, if the worker listens on all interfaces', () => {
    expect(moves('0.0.0.0')).to.deep.equal([false, false, true, false]);
    expect(moves('worker.example')).to.deep.equal([false, false, false, false]);
  });
});
