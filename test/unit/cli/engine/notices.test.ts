import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { type Crate, noticesOf } from '../../../../src/cli/engine/notices.js';
import { temporaryDirectory } from '../../../support/certs.js';

function crate(name: string, fields: Partial<Crate> = {}, licenseFile?: string): Crate {
  const folder = temporaryDirectory();
  if (licenseFile !== undefined) writeFileSync(join(folder, licenseFile), `The licence of ${name}`);
  return {
    name,
    version: '1.0.0',
    license: 'MIT',
    repository: null,
    manifest_path: join(folder, 'Cargo.toml'),
    ...fields,
  };
}

describe("the addon's licence notices", () => {
  const repository = 'https://github.com/napi-rs/napi-rs';

  it('cover crates with a licence file, napi without one, and the standard library', () => {
    const sections = noticesOf([crate('a', {}, 'license-mit'), crate('napi', { repository })]).split('==== ');
    expect(sections[1]).to.equal('a 1.0.0 (MIT)\n\nThe licence of a\n\n');
    expect(sections[2]).to.match(/^napi 1\.0\.0 .*Copyright \(c\) 2020 LongYinan.*Permission is hereby granted/s);
    expect(sections[3]).to.match(/^The Rust standard library/);
  });

  it('fail the build if a text is missing, also that of BoringSSL or of a crate whose licence has changed', () => {
    expect(() => noticesOf([crate('a')])).to.throw('a 1.0.0 (MIT), which has no licence file');
    expect(() => noticesOf([crate('napi', { repository, license: 'ISC' })])).to.throw('napi 1.0.0 (ISC)');
    expect(() => noticesOf([crate('boring-sys', {}, 'LICENSE-MIT')])).to.throw('BoringSSL');
  });
});
