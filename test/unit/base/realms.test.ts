import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { isDate, isError, isPromise, isRangeError } from '../../../src/base/index.js';

describe('the checks of built-in types', () => {
  const make =
    '[new Error("a"), new RangeError("b"), Promise.resolve(), new Date(0), { then() {} }, "c", null, undefined]';

  it('accept the values of another realm, and no others', () => {
    const values: unknown[] = [...runInNewContext(make)];
    const accepted = (check: (value: unknown) => boolean): number[] =>
      values.flatMap((value, index) => (check(value) ? [index] : []));
    expect([isError, isRangeError, isPromise, isDate].map(accepted)).to.deep.equal([[0, 1], [1], [2], [3]]);
  });
});
