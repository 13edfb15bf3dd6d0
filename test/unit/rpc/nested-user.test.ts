import { expect } from 'chai';
import { userOf } from '../../../src/http/index.js';
import { headersWithKey } from '../../../src/rpc/fairness-key.js';

const ANN = { 'flotilla-user': 'ann' };
const BOB = { 'flotilla-user': 'bob' };

describe('the user of a nested call', () => {
  for (const [name, outer, headers, user] of [
    ['is that of the outer call', ANN, undefined, 'ann'],
    ['is kept beside other headers', ANN, { trace: '1' }, 'ann'],
    ['is the one that the handler names', ANN, BOB, 'bob'],
    ['is absent if the outer call has none', {}, undefined, undefined],
  ] as const) {
    it(name, () => {
      for (const fairnessKey of ['', 'key']) {
        const context = { method: 'a.outer', headers: outer, fairnessKey };
        expect(userOf({ headers: headersWithKey('a.inner', { context, headers } as never) ?? {} })).to.equal(user);
      }
    });
  }
});
