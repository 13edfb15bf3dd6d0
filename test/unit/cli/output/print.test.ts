import { expect } from 'chai';
import { formatPairs, formatTable } from '../../../../src/cli/output/format.js';
import { toReadable } from '../../../../src/cli/output/print.js';
import { parseReadyLine, readyLine } from '../../../../src/cli/serving/ready-line.js';
import { toJson } from '../../../../src/observability/json.js';

describe('printed messages', () => {
  it('are JSON on one line, keys in their order', () => {
    expect(toJson({ counts: { a: 2, b: 1 }, total: 3 })).to.equal('{"counts":{"a":2,"b":1},"total":3}');
    expect(toJson([Float32Array.of(0.5), new Set([1]), new Map([['a', 2]])])).to.equal('[[0.5],[1],[["a",2]]]');
    expect(toJson(undefined)).to.equal('null');
  });

  it('have bytes as base64 and bigints as decimal text, at any depth', () => {
    const bytes = Buffer.from('hello').subarray(1, 3);
    expect(toJson({ list: [bytes, new Uint8Array([1]), 2n ** 64n], at: new Date(0) })).to.equal(
      '{"list":["ZWw=","AQ==","18446744073709551616"],"at":"1970-01-01T00:00:00.000Z"}',
    );
  });

  it('keep a key such as __proto__', () => {
    expect(toJson(JSON.parse('{"__proto__":{"constructor":1n}}'.replace('1n', '1')))).to.equal(
      '{"__proto__":{"constructor":1}}',
    );
  });

  it('are indented for humans, and strings are printed verbatim', () => {
    expect(toReadable('two\nlines')).to.equal('two\nlines');
    expect(toReadable({ n: 1n })).to.equal('{\n  "n": "1"\n}');
    expect(toReadable(Buffer.from('hi'))).to.equal('aGk=');
    expect(toReadable(undefined)).to.equal('undefined');
  });
});

describe('tables', () => {
  it('align their columns and leave no trailing space', () => {
    const rows = [
      { name: 'a', calls: 1 },
      { name: 'longer', calls: 1_000 },
    ];
    const text = formatTable(
      [
        { title: 'CALLS', value: (row) => String(row.calls), align: 'right' },
        { title: 'NAME', value: (row) => row.name },
      ],
      rows,
    );
    expect(text).to.equal('CALLS  NAME\n    1  a\n 1000  longer');
  });

  it('have headers even without rows', () => {
    expect(formatTable([{ title: 'ID', value: String }], [])).to.equal('ID');
  });

  it('of names and values align the values', () => {
    expect(
      formatPairs([
        ['id', 'd1'],
        ['address', ''],
      ]),
    ).to.equal('id       d1\naddress');
  });
});

describe('the ready line', () => {
  const line = 'flotilla: ready role=director id=d1 address=127.0.0.1:7401 http=127.0.0.1:9100';

  it('follows the documented format, with extra fields at the end', () => {
    const ready = { role: 'director', id: 'd1', address: '127.0.0.1:7401', http: '127.0.0.1:9100' };
    expect(readyLine(ready)).to.equal(line);
    expect(parseReadyLine(line)).to.deep.equal(ready);
  });

  it('is distinguished from other lines', () => {
    expect(parseReadyLine('flotilla: ready')).to.equal(undefined);
    expect(parseReadyLine('flotilla: ready role=worker id=w1')).to.equal(undefined);
    expect(parseReadyLine(` ${line}`)).to.equal(undefined);
  });
});
