// biome-ignore-all lint/suspicious/useErrorMessage: errors without a message are the subject

import { expect } from 'chai';
import { causesOf, describeThrown, errorFields, LIMITS, messageOrCause } from '../../../src/base/index.js';
import { standardLogger } from '../../../src/system/index.js';
import { failedFetch, REFUSED, refusedConnection, THROWN } from '../../support/thrown-values.js';

describe('the description of a thrown value', () => {
  for (const [name, create] of Object.entries(THROWN)) {
    it(`names the cause, also in the standard log: ${name}`, () => {
      expect(errorFields(create()).cause).to.include('ECONNREFUSED');
      const lines: string[] = [];
      standardLogger({ level: 'error', write: (line) => lines.push(line) }).error({ err: create() }, 'failed');
      expect(lines.join()).to.include('ECONNREFUSED');
    });
  }

  it('says everything once', () => {
    const error = new Error('no rates: fetch failed', { cause: failedFetch() });
    expect(describeThrown(error)).to.equal(`no rates: fetch failed: ${REFUSED}`);
    expect(describeThrown(new Error(REFUSED, { cause: refusedConnection() }))).to.equal(REFUSED);
    expect(errorFields(new Error('plain'))).to.have.keys('err');
  });

  it('replaces only an empty message', () => {
    const values = [failedFetch(), refusedConnection(), new RangeError(), 'text', 7, null];
    expect(values.map((value) => messageOrCause(value))).to.deep.equal([
      'fetch failed',
      REFUSED,
      'RangeError',
      'text',
      '7',
      'null',
    ]);
  });

  it('quotes no data of an object', () => {
    expect(describeThrown({ status: 503, token: 'secret' })).to.equal('status 503');
    expect(describeThrown({ token: 'secret', errors: ['secret'] })).to.equal('an object with the keys token, errors');
  });

  it('is bounded for endless causes, and empty for a value that cannot be read', () => {
    const endless = (depth: number): object => ({
      message: `${depth}`.padEnd(100_000, 'x'),
      get cause() {
        return endless(depth + 1);
      },
    });
    expect(causesOf(endless(0))).to.have.length(LIMITS.errorCausesMax);
    expect(describeThrown(endless(0))).to.have.length(4_096);
    const { proxy, revoke } = Proxy.revocable({}, {});
    revoke();
    expect(describeThrown(proxy)).to.equal('');
  });
});
