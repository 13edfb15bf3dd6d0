import { expect } from 'chai';
import type { Sharing } from '../../../src/jobs/broker/record.js';
import { decodeRecord, encodeRecord } from '../../../src/jobs/broker/record-codec.js';
import { fromBytes } from '../../../src/jobs/protocol/messages.js';

/** The stored record of a succeeded job whose handler has read the user. It never changes. */
const FORMAT_4 =
  'dc001d0301010294a6636c69656e74a3616e6ec4010103de0000c401c00000c0c0c002c0c0c0c0c0c0c0c0c003a164c0c0c00492a93a6964656e74697479ad666c6f74696c6c612d75736572';

const READS_POSITION = 28;

describe('job record 4', () => {
  it('whose handler has read its caller is never shared, also after it was rewritten', () => {
    const record = decodeRecord(Buffer.from(FORMAT_4, 'hex'));
    expect(record).to.deep.include({ state: 'succeeded', inputDigest: 'd', sharing: 'never' });
    expect(decodeRecord(encodeRecord(record))).to.deep.equal(record);
  });
});

describe('job record 6', () => {
  it('marks a job that has started and is not shared as personal for a reader of format 5', () => {
    const claim = { token: 't', link: 'w1 a', worker: 'w1', isIdempotent: true };
    const record = { ...decodeRecord(Buffer.from(FORMAT_4, 'hex')), claim };
    const readsOf = (sharing: Sharing) =>
      (fromBytes(encodeRecord({ ...record, sharing })) as unknown[])[READS_POSITION];
    expect([readsOf('undeclared'), readsOf('declared')]).to.deep.equal([[':identity', ':headers'], null]);
    expect(decodeRecord(encodeRecord({ ...record, sharing: 'undeclared' })).sharing).to.equal('undeclared');
  });

  for (const sharing of ['declared', 'undeclared', 'never'] as const) {
    it(`keeps the sharing ${sharing}, with and without progress`, () => {
      for (const progress of [undefined, Buffer.from([1])]) {
        const record = { ...decodeRecord(Buffer.from(FORMAT_4, 'hex')), sharing, progress };
        expect(decodeRecord(encodeRecord(record))).to.deep.equal(record);
      }
    });
  }
});
