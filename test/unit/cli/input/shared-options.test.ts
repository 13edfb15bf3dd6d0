import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { servingOptionsOf } from '../../../../src/cli/input/shared-options.js';
import { parseOptions } from '../../../../src/config/index.js';

describe('forced garbage collections', () => {
  const flags = { certs: 'certs', logLevel: 'info' };

  it('are off in the library, and on in a director or worker of the command line', () => {
    expect(parseOptions({}).transport.collectAfterBytes).to.equal(0);
    expect(parseOptions(servingOptionsOf(flags)).transport.collectAfterBytes).to.equal(6 * 1024 * 1024);
  });

  it('can be turned off in the configuration file', () => {
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-options-'));
    try {
      const config = join(dir, 'flotilla.toml');
      writeFileSync(config, '[transport]\ncollectAfterBytes = 0\n');
      expect(parseOptions(servingOptionsOf({ ...flags, config })).transport.collectAfterBytes).to.equal(0);
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});
