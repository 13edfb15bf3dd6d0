import { createReadStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import { isMissingFile, readLines, readText, readTextSync } from '../../../src/system/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';

describe('the reader of text files', () => {
  const clean = 'city = "Zürich 🚢 \uFFFD \u2028 \u0085"\n\nnext = "a\uFEFFb"\n';
  const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
  const forms: Record<string, Buffer> = {
    'UTF-8': Buffer.from(clean),
    'a byte order mark': Buffer.from(`\uFEFF${clean}`),
    CRLF: Buffer.from(clean.replaceAll('\n', '\r\n')),
    CR: Buffer.from(clean.replaceAll('\n', '\r')),
  };
  const otherEncodings: Record<string, Buffer> = {
    'UTF-16 as PowerShell writes it': utf16('\uFEFFab\r\n'),
    'UTF-16 without a byte order mark, which is valid UTF-8': utf16('ab\n'),
    'big-endian UTF-16': utf16('\uFEFFab\n').swap16(),
    'big-endian UTF-16 without a byte order mark': utf16('ab\n').swap16(),
    'UTF-16 that was appended to a comment': Buffer.concat([Buffer.from('# '), utf16('ab\r\n')]),
    'Windows-1252': Buffer.from('Zürich\r\n', 'latin1'),
    'a truncated character': Buffer.from('Zü').subarray(0, -1),
  };

  async function linesOf(input: Readable): Promise<string[]> {
    const lines: string[] = [];
    for await (const line of readLines(input, 'input')) lines.push(line);
    return lines;
  }

  const streamOf = (...chunks: Buffer[]): Readable => Readable.from(chunks, { objectMode: false });

  function fileWith(bytes: Uint8Array): string {
    const file = join(temporaryDirectory(), 'input.txt');
    writeFileSync(file, bytes);
    return file;
  }

  for (const [name, bytes] of Object.entries(forms)) {
    it(`returns the clean text for ${name}, wherever a stream is split`, async () => {
      const file = fileWith(bytes);
      expect(readTextSync(file)).to.equal(clean);
      expect(await readText(file)).to.equal(clean);
      for (const size of [1, 2, 3, 7]) {
        const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) =>
          bytes.subarray(at * size, (at + 1) * size),
        );
        expect(await linesOf(streamOf(...chunks)), `chunks of ${size}`).to.deep.equal(clean.trimEnd().split('\n'));
      }
    });
  }

  for (const [name, bytes] of Object.entries(otherEncodings)) {
    it(`rejects ${name}, and says how to save the file`, async () => {
      const message = /input\.txt: the text is not UTF-8; save it as UTF-8 .*PowerShell 5 write UTF-16/;
      await rejects(readText(fileWith(bytes)), message, 'FILE_UNUSABLE');
      expect(() => readTextSync(fileWith(bytes))).to.throw(message);
      await rejects(linesOf(streamOf(Buffer.from('a\n'), bytes)), /^input:2: the text is not UTF-8/, 'FILE_UNUSABLE');
    });
  }

  it('reads the lines of concatenated files that each have a byte order mark', async () => {
    expect(await linesOf(streamOf(Buffer.from('\uFEFFa\r\n\uFEFFb')))).to.deep.equal(['a', 'b']);
  });

  it('yields all lines to a reader that is slower than the stream', async () => {
    let count = 0;
    for await (const _line of readLines(streamOf(Buffer.from('a\n'.repeat(5_000))), 'input')) {
      count += 1;
      await new Promise(setImmediate);
    }
    expect(count).to.equal(5_000);
  });

  it('yields a line before the next one arrives, and releases a stream that is not read to its end', async () => {
    const input = new Readable({ read() {} });
    input.push('1\n');
    const lines = readLines(input, 'input');
    expect((await lines.next()).value).to.equal('1');
    await lines.return();
    expect(input.destroyed).to.equal(true);
  });

  it('distinguishes a missing file from one that cannot be read', async () => {
    const dir = temporaryDirectory();
    expect(await readText(join(dir, 'none')).catch(isMissingFile)).to.equal(true);
    expect(await linesOf(createReadStream(join(dir, 'none'))).catch(isMissingFile)).to.equal(true);
    expect(await readText(dir).catch(isMissingFile)).to.equal(false);
  });
});
