import { expect } from 'chai';
import type { FlotillaError } from '../../../../src/base/index.js';
import { parsePeers } from '../../../../src/director/bootstrap/peers.js';

function rejectionOf(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    return `${(error as FlotillaError).code}: ${(error as FlotillaError).message}`;
  }
  return 'accepted';
}

describe('director: peers', () => {
  it('are read from a string, a list and an object alike', () => {
    const expected = [
      ['d1', { host: '127.0.0.1', port: 7401 }],
      ['d2', { host: '::1', port: 7402 }],
    ];
    expect([...parsePeers('d1=127.0.0.1:7401, d2=[::1]:7402')]).to.deep.equal(expected);
    expect([...parsePeers(['d1=127.0.0.1:7401', 'd2=[::1]:7402'])]).to.deep.equal(expected);
    expect([...parsePeers({ d1: '127.0.0.1:7401', d2: '[::1]:7402' })]).to.deep.equal(expected);
  });

  it('are rejected with the cause', () => {
    expect(rejectionOf(() => parsePeers('127.0.0.1:7401'))).to.match(/^OPTION_INVALID.*ID=HOST:PORT/);
    expect(rejectionOf(() => parsePeers('d1=127.0.0.1:1,d1=127.0.0.1:2'))).to.match(/names d1 twice/);
    expect(rejectionOf(() => parsePeers('d1=127.0.0.1:1,d2=127.0.0.1:1'))).to.match(/the same address/);
    expect(rejectionOf(() => parsePeers(''))).to.match(/names 0 directors/);
    expect(rejectionOf(() => parsePeers('d 1=127.0.0.1:1'))).to.match(/^ID_INVALID/);
    expect(rejectionOf(() => parsePeers('d1=127.0.0.1'))).to.match(/^ADDRESS_INVALID/);
  });
});
