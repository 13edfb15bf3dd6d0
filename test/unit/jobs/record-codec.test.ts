import { expect } from 'chai';
import { decodeRecord, encodeRecord } from '../../../src/jobs/broker/record-codec.js';

/** The stored record of a succeeded job whose handler has read the user. It never changes. */
const FORMAT_4 =
  'dc001d0301010294a6636c69656e74a3616e6ec4010103de0000c401c00000c0c0c002c0c0c0c0c0c0c0c0c003a164c0c0c00492a93a6964656e74697479ad666c6f74696c6c612d75736572';

describe('job record 4', () => {
  it('keeps what the handler has read, after the fields of format 3', () => {
    const record = decodeRecord(Buffer.from(FORMAT_4, 'hex'));
    expect(record).to.deep.include({ state: 'succeeded', inputDigest: 'd', reads: [':identity', 'flotilla-user'] });
    expect(Buffer.from(encodeRecord(record)).toString('hex')).to.equal(FORMAT_4);
  });
});
