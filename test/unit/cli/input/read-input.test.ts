import { expect } from 'chai';
import { parseJson } from '../../../../src/cli/input/read-input.js';

describe('JSON input', () => {
  it('may begin with a byte order mark, which Windows tools write', () => {
    expect(parseJson('\uFEFF{"text":"\uFEFFa"}', 'standard input')).to.deep.equal({ text: '\uFEFFa' });
  });
});
