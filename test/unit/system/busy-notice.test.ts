import { expect } from 'chai';
import { isAuthenticNotice, readBusyNotice, sealBusyNotice } from '../../../src/system/busy-notice.js';

const KEY = new Uint8Array(48).fill(1);
const NOTICE = { id: 'w1', sequence: 7, wallMs: 1_000.5, methods: [3, 4] };

describe('the notice of a busy worker', () => {
  const sealed = sealBusyNotice(NOTICE, 'first', KEY);

  it('is authentic only for the process and the key that have sealed it', () => {
    expect(readBusyNotice(sealed)).to.eql(NOTICE);
    expect(isAuthenticNotice(sealed, 'first', KEY)).to.equal(true);
    expect(isAuthenticNotice(sealed, 'second', KEY)).to.equal(false);
    expect(isAuthenticNotice(sealed, 'first', new Uint8Array(48).fill(2))).to.equal(false);
  });

  it('is not accepted if any byte is changed, or if it is truncated anywhere', () => {
    for (const at of sealed.keys()) {
      for (const bytes of [sealed.map((byte, index) => (index === at ? byte ^ 1 : byte)), sealed.subarray(0, at)]) {
        const isAccepted = readBusyNotice(bytes) !== undefined && isAuthenticNotice(bytes, 'first', KEY);
        expect(isAccepted, `byte ${at} of ${bytes.length}`).to.equal(false);
      }
    }
  });
});
