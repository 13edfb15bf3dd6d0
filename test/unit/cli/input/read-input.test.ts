import { expect } from 'chai';
import { parseJson, readJson, readJsonLines } from '../../../../src/cli/input/read-input.js';

describe('JSON input', () => {
  const parse = (text: string) => () => parseJson(text, 'txn.json');

  it('reads a string with millions of escapes', () => {
    const text = '\n"'.repeat(2_000_000);
    expect(parseJson(JSON.stringify(text), 'file') === text).to.equal(true);
  });

  it('may begin with a byte order mark, also in an argument that the shell has read from a file', async () => {
    expect(await readJson('\uFEFF{"text":\r\n"\uFEFFä"}')).to.deep.equal({ text: '\uFEFFä' });
  });

  it('is rejected in one line that locates a syntax error, and without advice about the shell', () => {
    expect(parse('{\n"do": [\n1,\n]\n}')).to.throw(
      /^txn\.json: the text is not JSON \(Unexpected token '\]'.* 1, \].*\)$/,
    );
    expect(parse('{\n"a": 1\n"b": 2\n}')).to.throw(/^txn\.json: .* at position 9/);
    expect(() => parseJson('{a}', 'keys.jsonl', 7)).to.throw(/^keys\.jsonl:7: the text is not JSON/);
    expect(parse('\n')).to.throw('txn.json is empty');
  });

  it('is rejected with advice when a stream of messages is an array of several lines', async () => {
    const error = await readJsonLines('[\n1,\n2\n]').next().catch(String);
    expect(error).to.match(/:1: each line must be one whole JSON value; `jq/);
  });

  it('is rejected where parsing would lose something', () => {
    expect(parse('{"do":[{"a":1}],\n"d\\u006f":[]}')).to.throw(/^txn\.json:2: has the field .* twice/);
    expect(parse('[12345678901234567891]')).to.throw('12345678901234567891, which would become 12345678901234567000');
    expect(parse('[1e999]')).to.throw('would become Infinity');
    expect(parse('["\\ud83d"]')).to.throw('an unpaired surrogate');
  });

  it('may have the same field in different objects, and anything in strings', () => {
    const value = { a: { a: 1 }, b: [{ a: 2 ** 60 }, { a: 0.1 }], c: '{"c":1,"c":12345678901234567891}\\', d: 'c' };
    expect(parse(JSON.stringify(value))()).to.deep.equal(value);
    expect(parse('"\\ud83d\\udea2"')()).to.equal('🚢');
  });
});
