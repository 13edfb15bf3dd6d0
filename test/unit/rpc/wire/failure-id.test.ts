import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { readErrorBody } from '../../../../src/rpc/wire/error-body.js';
import { encodeMessage, joinedMessage } from '../../../../src/rpc/wire/message.js';

const LOGGED = { failureId: '0123456789abcdef', failedNode: 'w1' };

function received(fields: object): RpcError {
  const body = Buffer.concat([Buffer.from([0, 0, 13]), joinedMessage(encodeMessage(fields, 'error'))]);
  return readErrorBody(body, 0, body.length);
}

describe('the id of a failure', () => {
  it('stays with a copy of the error, and with an error that wraps it', () => {
    const cause = received(LOGGED);
    expect(cause.copy({ details: 1 }, 'other')).to.include(LOGGED);
    expect(new RpcError('UNAVAILABLE', 'try later', { cause })).to.include(LOGGED);
  });

  it('is ignored if a peer sends anything else in its place', () => {
    for (const wrong of [7, null, [LOGGED.failureId], `${LOGGED.failureId}\n`, 'a'.repeat(65)]) {
      expect(received({ ...LOGGED, failureId: wrong })).to.not.have.any.keys('failureId', 'failedNode');
      expect(received({ ...LOGGED, failedNode: wrong })).to.not.have.property('failedNode');
    }
  });
});
