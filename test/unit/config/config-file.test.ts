import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { loadConfigFile, parseConfig } from '../../../src/config/index.js';
import { parseOptions } from '../../../src/config/parse-options.js';
import { temporaryDirectory } from '../../support/certs.js';

describe('loadConfigFile', () => {
  let dir: string;
  before(() => {
    dir = mkdtempSync(join(tmpdir(), 'flotilla-config-'));
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  it('reads tables and snake_case keys, and names the file in errors', () => {
    const file = join(dir, 'flotilla.toml');
    writeFileSync(file, '[network.bulk]\nwindow_bytes = "64MiB"\n');
    expect(loadConfigFile(file)).to.deep.equal({
      preset: undefined,
      options: { network: { bulk: { windowBytes: '64MiB' } } },
    });
    writeFileSync(file, '\n[rpc]\nlanes = 0\n');
    expect(() => loadConfigFile(file))
      .to.throw(`${file}: option rpc.lanes is 0; allowed: 1..64`)
      .with.property('code', 'OPTION_INVALID');
  });

  it('explains that a value with a unit needs quotes', () => {
    for (const value of ['8MB', '1m30s']) {
      expect(() => parseConfig(`[rpc]\r\ntimeout_ms = ${value}\r\n`, 'a.toml')).to.throw(`needs quotes: "${value}"`);
    }
  });

  it('reports an unreadable file', () => {
    expect(() => loadConfigFile(join(dir, 'none.toml')))
      .to.throw(/none\.toml cannot be read \(ENOENT\)$/)
      .with.property('code', 'FILE_UNUSABLE');
  });
});

describe('a configuration file from Windows or a web page', () => {
  function load(bytes: Buffer): unknown {
    const file = join(temporaryDirectory(), 'f.toml');
    writeFileSync(file, bytes);
    return loadConfigFile(file).preset;
  }

  it('may have a byte order mark and CRLF', () => {
    expect(load(Buffer.from('\uFEFFpreset = "lan" # Jürgen\r\n'))).to.equal('lan');
  });

  it('is rejected in another encoding', () => {
    for (const encoding of ['utf16le', 'latin1'] as const) {
      expect(() => load(Buffer.from('preset = "lan" # Jürgen\r\n', encoding))).to.throw(/f\.toml: .*not UTF-8/);
    }
  });

  it('is rejected with the line of a no-break space', () => {
    expect(() => load(Buffer.from('\npreset =\u00A0"lan"'))).to.throw(/f\.toml:2: .*U\+00A0/);
  });
});

describe('parseConfig', () => {
  function errorOf(text: string): string {
    try {
      parseConfig(text, 'f.toml');
    } catch (error) {
      expect(error).to.have.property('code', 'OPTION_INVALID');
      return (error as Error).message;
    }
    return 'no error';
  }

  it('returns options that parseOptions accepts', () => {
    const text = `
      preset = "wan"          # a comment
      rpc.timeout_ms = "5s"
      [transport]
      idle_timeout_ms = 40_000
      congestion_control = 'reno'
      [retry]
      budget = { tokens_max = 7 }
    `;
    const { preset, options } = parseConfig(text, 'f.toml');
    const settings = parseOptions(options);
    expect(preset).to.equal('wan');
    expect(settings.transport).to.include({ idleTimeoutMs: 40_000, congestionControl: 'reno' });
    expect(settings.rpc.timeoutMs).to.equal(5_000);
    expect(settings.retry.budget.tokensMax).to.equal(7);
  });

  it('names each wrong option by its full path, however its key is written', () => {
    expect(errorOf('[ transport ]\n"idleTimeoutMs" = -5\n[retry]\nbackoff = { base_ms = 0 }')).to.match(
      /^f\.toml: option transport\.idle_timeout_ms is -5; allowed: 100\.\.3600000; option retry\.backoff\.base_ms is 0/,
    );
  });

  it('names unknown keys in the file’s spelling', () => {
    expect(errorOf('[transport]\nidle_timeot_ms = 5\n')).to.equal(
      'f.toml: unknown option transport.idle_timeot_ms; did you mean transport.idle_timeout_ms?',
    );
    expect(errorOf('idle_timeout_ms = 5')).to.equal(
      'f.toml: unknown option idle_timeout_ms; did you mean transport.idle_timeout_ms?',
    );
  });

  it('accepts camelCase keys but not both spellings of one', () => {
    expect(parseConfig('[rpc]\ntimeoutMs = 5', 'f.toml').options).to.deep.equal({ rpc: { timeoutMs: 5 } });
    expect(errorOf('[rpc]\ntimeoutMs = 5\ntimeout_ms = 6')).to.equal(
      'f.toml: option rpc.timeout_ms is given twice, in two spellings',
    );
  });

  it('names the line of text that is not TOML', () => {
    expect(errorOf('[rpc]\nlanes = = 1\n')).to.match(/^f\.toml:2: [^\n]+$/);
    expect(errorOf('[rpc]\nlanes = 1\nlanes = 2\n')).to.match(/^f\.toml:3: [^\n]+$/);
    expect(errorOf('__proto__ = { polluted = 1 }')).to.match(/^f\.toml:1: [^\n]+$/);
    expect(errorOf(`x = ${'['.repeat(50_000)}`)).to.match(/^f\.toml:1: [^\n]+$/);
    expect(({} as { polluted?: unknown }).polluted).to.equal(undefined);
  });

  it('rejects unknown presets', () => {
    expect(errorOf('\npreset = "moon"')).to.equal(
      'f.toml: option preset is "moon"; allowed: local, lan, cloud, wan, development',
    );
  });
});
