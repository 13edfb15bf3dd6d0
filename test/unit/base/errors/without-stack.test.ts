import { expect } from 'chai';
import { withoutStackTraces } from '../../../../src/base/index.js';

describe('withoutStackTraces', () => {
  it('omits the stack trace only while its function runs', () => {
    expect(withoutStackTraces(() => new Error('inside')).stack).not.to.match(/\n +at /);
    expect(new Error('after').stack).to.match(/\n +at /);
  });

  it('runs its function if the limit is read-only, as when Error is frozen', () => {
    Object.defineProperty(Error, 'stackTraceLimit', { writable: false });
    try {
      expect(withoutStackTraces(() => 'result')).to.equal('result');
    } finally {
      Object.defineProperty(Error, 'stackTraceLimit', { writable: true });
    }
  });
});
