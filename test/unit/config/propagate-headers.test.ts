import { expect } from 'chai';
import { parseConfig } from '../../../src/config/config-file.js';
import { parseOptions } from '../../../src/config/index.js';

describe('the option rpc.propagateHeaders', () => {
  const parse = (names: unknown): unknown =>
    parseOptions({ rpc: { propagateHeaders: names as string[] } }).rpc.propagateHeaders;

  it('is off by default, and ignores case', () => {
    expect(parse(undefined)).to.equal(undefined);
    expect(parse(['X-Request-Id', 'baggage'])).to.deep.equal(['x-request-id', 'baggage']);
  });

  it('is read from a file', () => {
    const { options } = parseConfig('[rpc]\npropagate_headers = ["request_id"]', 'flotilla.toml');
    expect(parseOptions(options).rpc.propagateHeaders).to.deep.equal(['request_id']);
  });

  it('rejects invalid and reserved names, and anything but a short list', () => {
    const names = ['', 'a b', 'a,b', 'x-*', 'a\n', '__proto__', 'Flotilla-User', 'flotilla-job', 'x'.repeat(129), 7];
    for (const given of [...names.map((name) => [name]), 'x-request-id', {}, new Array(1), new Array(33).fill('a')]) {
      expect(() => parse(given), JSON.stringify(given)).to.throw(/rpc.propagateHeaders is .*; allowed: a list of/);
    }
  });
});
