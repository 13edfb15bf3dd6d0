import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import { isMissingFile, readLines, readText, readTextSync } from '../../../src/system/text-file.js';
import { temporaryDirectory } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';

describe('the reader of text files', () => {
  const clean = 'city = "Zürich 🚢 \uFFFD"\n\nnext = "a\uFEFFb"\n';
  const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');
  const forms: Record<string, Buffer> = {
    'UTF-8': Buffer.from(clean),
    'a byte order mark': Buffer.from(`\uFEFF${clean}`),
    'concatenated files with byte order marks': Buffer.from(`\uFEFF${clean.replace('next', '\uFEFFnext')}`),
    CRLF: Buffer.from(clean.replaceAll('\n', '\r\n')),
    'CRLF that was converted twice': Buffer.from(clean.replaceAll('\n', '\r\r\n')),
    CR: Buffer.from(clean.replaceAll('\n', '\r')),
    'Ctrl-Z at the end': Buffer.from(`${clean}\x1a`),
    'UTF-16 as PowerShell writes it': utf16(`\uFEFF${clean.replaceAll('\n', '\r\n')}`),
    'UTF-16 without a byte order mark': utf16(clean),
    'big-endian UTF-16': utf16(`\uFEFF${clean}`).swap16(),
    'big-endian UTF-16 without a byte order mark': utf16(clean).swap16(),
  };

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
        const lines: string[] = [];
        for await (const line of readLines(Readable.from(chunks), 'input')) lines.push(line);
        expect(lines.join('\n'), `chunks of ${size}`).to.equal(clean);
      }
    });
  }

  it('reads files that are too short to have an encoding', () => {
    for (const text of ['', '7', '\n']) expect(readTextSync(fileWith(Buffer.from(text)))).to.equal(text);
  });

  it('yields a line before the next one arrives', async () => {
    const input = new Readable({ read() {} });
    input.push('1\n');
    expect((await readLines(input, 'input').next()).value).to.equal('1');
  });

  it('rejects other encodings with the file, the line and the cause', async () => {
    const cases: [Buffer, RegExp][] = [
      [Buffer.from('a\r\nZürich\r\n', 'latin1'), /input\.txt:2: .* not valid UTF-8 at column 2.*save it as UTF-8/],
      [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /input\.txt:1: .*UTF-32/],
      [Buffer.concat([Buffer.from('a\n'), utf16('b\n')]), /input\.txt:2: .*mixed encodings/],
      [utf16('a\n\ud83d\n'), /input\.txt:2: .* not valid UTF-16/],
      [utf16('a\nbc').subarray(0, -1), /input\.txt:2: .* ends within a UTF-16 character/],
    ];
    for (const [bytes, message] of cases) await rejects(readText(fileWith(bytes)), message, 'FILE_UNUSABLE');
  });

  it('accepts any encoding in a comment, and only there', async () => {
    const format = { comment: /#/ };
    expect(await readText(fileWith(Buffer.from('a # Jürgen', 'latin1')), format)).to.equal('a # J\uFFFDrgen');
    await rejects(readText(fileWith(Buffer.from('ü # a', 'latin1')), format), /not valid UTF-8/, 'FILE_UNUSABLE');
  });

  it('distinguishes a missing file from one that cannot be read', async () => {
    const dir = temporaryDirectory();
    expect(await readText(join(dir, 'none')).catch(isMissingFile)).to.equal(true);
    expect(await readText(dir).catch(isMissingFile)).to.equal(false);
  });
});
