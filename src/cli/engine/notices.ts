import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CommandFailure } from '../failure.js';

/** A package as `cargo metadata` describes it. */
export interface Crate {
  readonly name: string;
  readonly version: string;
  readonly license: string | null;
  readonly repository: string | null;
  readonly manifest_path: string;
}

/**
 * The licence notices that must accompany a binary that links these crates.
 *
 * @throws CommandFailure `NOTICE_MISSING` if one of them has no licence text
 */
export function noticesOf(crates: readonly Crate[]): string {
  const sections = crates.flatMap((crate) => {
    const { name, version, license, repository } = crate;
    const folder = dirname(crate.manifest_path);
    const holders = license === 'MIT' ? MIT_HOLDERS.get(repository ?? '') : undefined;
    const own = section(`${name} ${version} (${license})`, licenseFiles(folder) || (holders && mitLicense(holders)));
    const vendored = VENDORED.get(name);
    return vendored === undefined ? [own] : [own, section(vendored.title, licenseFiles(join(folder, vendored.folder)))];
  });
  const standardLibrary = section('The Rust standard library (MIT OR Apache-2.0)', mitLicense([RUST_HOLDERS]));
  return [...sections, standardLibrary].join('\n');
}

function section(title: string, text: string | undefined): string {
  if (!text) throw new CommandFailure(`the addon links ${title}, which has no licence file`, 'NOTICE_MISSING');
  return `==== ${title}\n\n${text.trimEnd()}\n`;
}

function licenseFiles(folder: string): string {
  if (!existsSync(folder)) return '';
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(?:LICEN[CS]E|COPYING|COPYRIGHT|NOTICE)/i.test(entry.name))
    .map(({ name }) => name)
    .sort()
    .map((name) => readFileSync(join(folder, name), 'utf8'))
    .join('\n\n');
}

function mitLicense(holders: readonly string[]): string {
  return `MIT License

${holders.map((holder) => `Copyright (c) ${holder}`).join('\n')}

Permission is hereby granted, free of charge, to any person obtaining a copy of this software and associated
documentation files (the "Software"), to deal in the Software without restriction, including without limitation the
rights to use, copy, modify, merge, publish, distribute, sublicense, and/or sell copies of the Software, and to permit
persons to whom the Software is furnished to do so, subject to the following conditions:

The above copyright notice and this permission notice shall be included in all copies or substantial portions of the
Software.

THE SOFTWARE IS PROVIDED "AS IS", WITHOUT WARRANTY OF ANY KIND, EXPRESS OR IMPLIED, INCLUDING BUT NOT LIMITED TO THE
WARRANTIES OF MERCHANTABILITY, FITNESS FOR A PARTICULAR PURPOSE AND NONINFRINGEMENT. IN NO EVENT SHALL THE AUTHORS OR
COPYRIGHT HOLDERS BE LIABLE FOR ANY CLAIM, DAMAGES OR OTHER LIABILITY, WHETHER IN AN ACTION OF CONTRACT, TORT OR
OTHERWISE, ARISING FROM, OUT OF OR IN CONNECTION WITH THE SOFTWARE OR THE USE OR OTHER DEALINGS IN THE SOFTWARE.`;
}

/** Projects that publish their crates without the licence file, with the copyright lines of the one in their repository. */
const MIT_HOLDERS: ReadonlyMap<string, readonly string[]> = new Map([
  ['https://github.com/napi-rs/napi-rs', ['2020 LongYinan', '2018 GitHub']],
]);
const RUST_HOLDERS = 'The Rust Project Contributors';
/** Code with its own licence that a crate compiles from a subfolder. */
const VENDORED = new Map([['boring-sys', { title: 'BoringSSL', folder: 'deps/boringssl' }]]);
