import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { LIMITS } from '../../../../src/base/index.js';
import { readImportFile } from '../../../../src/cli/kv/import-file.js';
import { runImport } from '../../../../src/cli/kv/transfer-keys.js';
import { temporaryDirectory } from '../../../support/certs.js';

describe('the file of kv import', () => {
  function fileWith(content: string | Buffer): string {
    const file = join(temporaryDirectory(), 'keys.jsonl');
    writeFileSync(file, content);
    return file;
  }

  async function read(content: string | Buffer): Promise<Record<string, string>> {
    const { pairs } = await readImportFile(fileWith(content));
    return Object.fromEntries([...pairs].map(({ key, value }) => [key, value.toString('hex')]));
  }

  const failureOf = (work: Promise<unknown>): Promise<string> => work.then(String, (error: Error) => error.message);

  it('may have a byte order mark and CRLF', async () => {
    expect(await read('\uFEFF{"key":"ü","value":"ü"}\r\n\r\n')).to.deep.equal({ ü: 'c3bc' });
  });

  it('is rejected in UTF-16, with or without a byte order mark', async () => {
    for (const mark of ['\uFEFF', '']) {
      const bytes = Buffer.from(`${mark}{"key":"k","value":"v"}\r\n`, 'utf16le');
      expect(await failureOf(read(bytes))).to.match(/keys\.jsonl:1: the text is not UTF-8.*PowerShell/);
    }
  });

  it('may have base64 that is URL-safe, unpadded or wrapped', async () => {
    for (const base64 of ['+/+/aA==', '-_-_aA', '+/+/\r\naA==\n']) {
      expect(await read(JSON.stringify({ key: 'k', base64 })), base64).to.deep.equal({ k: 'fbffbf68' });
    }
  });

  it('gives a repeated key its last value, with a note', async () => {
    const file = fileWith(['x'.repeat(100_000), 'last'].map((value) => JSON.stringify({ key: 'k', value })).join('\n'));
    const { pairs, duplicates } = await readImportFile(file);
    expect([...pairs]).to.deep.equal([{ key: 'k', value: Buffer.from('last') }]);
    expect(duplicates).to.equal(`${file}:2 repeats the key "k"; the last value is used`);
  });

  it('is rejected with file, line and cause', async () => {
    const cases: [string, RegExp][] = [
      ['{"key":"k","value":"Zürich"}', /not UTF-8/],
      ['{"key":"k","base64":"data:text/plain;base64,aGk="}', /not valid base64.*data URL/],
      ['{"key":"k","base64":"aGk=aGk="}', /not valid base64: it contains "="/],
      ['{"key":"k","base64":"aGkha"}', /not valid base64.*truncated/],
      ['{"key":"k","value":"a","base64":"aGk="}', /both "value" and "base64"/],
      ['{"key":"k","value":7}', /"value" is missing or not a string/],
      ['{"Key":"k","value":"a"}', /"Key" is an unknown field/],
      ['{"value":"a"}', /"key" is missing/],
      ['{"key":"","value":"a"}', /key is empty/],
      ['{"key":"k","value":"a', /is not JSON/],
      ['{', /one whole JSON value/],
      ['[{"key":"k","value":"a"}]', /not an object/],
      [JSON.stringify({ key: 'k'.repeat(LIMITS.kvKeyBytesMax + 1), value: '' }), /key has \d+ bytes/],
      [JSON.stringify({ key: 'k', value: '\n'.repeat(LIMITS.kvLargeValueBytesMax + 1) }), /value has 2048001 bytes/],
    ];
    for (const [line, cause] of cases) {
      const message = await failureOf(read(Buffer.from(`{"key":"a","value":"b"}\n\n${line}\n`, 'latin1')));
      expect(message).to.include('keys.jsonl:3: ').and.to.match(cause);
    }
  });

  it('may have the entries that kv get prints', async () => {
    const entry = { key: 'k', value: 'v', createRevision: 2, modRevision: 3, version: 2, lease: 7 };
    expect(await read(JSON.stringify(entry))).to.deep.equal({ k: '76' });
  });

  it('is rejected with the conversion if it is an export of etcd or Consul, in any layout', async () => {
    const etcd = { key: 'YQ==', create_revision: 2, mod_revision: 2, version: 1, value: 'Yg==' };
    const protobufJson = { key: 'YQ==', createRevision: '2', modRevision: '2', version: '1', value: 'Yg==' };
    const consul = { key: 'a', flags: 0, value: 'Yg==' };
    const consulHttp = { LockIndex: 0, Key: 'a', Flags: 0, Value: 'Yg==' };
    const whole = { header: { revision: 2 }, kvs: [etcd], count: 1 };
    for (const value of [whole, [etcd], etcd, protobufJson, [consul], consul, consulHttp]) {
      for (const text of [JSON.stringify(value), JSON.stringify(value, undefined, '\t')]) {
        expect(await failureOf(read(text)), text).to.match(/keys\.jsonl:1: .*are in base64.*@base64d.*base64: \.value/);
      }
    }
  });

  it('is validated completely before the command connects', async () => {
    const lines = Array.from({ length: 1_000 }, (_, at) => `{"key":"k${at}","value":""}\n`);
    // Without flags, an attempt to connect would fail in another way.
    expect(await failureOf(runImport(fileWith(`${lines.join('')}oops`), {} as never))).to.include('keys.jsonl:1001: ');
  });
});
