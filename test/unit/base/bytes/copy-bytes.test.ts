import { expect } from 'chai';
import { copyBytes } from '../../../../src/base/index.js';

describe('copyBytes', () => {
  it('copies exactly the range, whether it is empty, short or long', () => {
    const source = Buffer.from(Array.from({ length: 80 }, (_, at) => at + 1));
    for (let length = 0; length <= 70; length += 1) {
      const target = Buffer.alloc(3 + length + 2);
      copyBytes(source, 5, 5 + length, target, 3);
      expect([...target]).to.deep.equal([0, 0, 0, ...source.subarray(5, 5 + length), 0, 0]);
    }
  });
});
