import { readFileSync } from 'node:fs';
import { expect } from 'chai';
import {
  mergeOptions,
  parseConfig,
  parseOptions,
  RELEASE_DEFAULTS,
  releaseDefaults,
} from '../../../src/config/index.js';
import { defineService, inProcesses, inThreads, unary } from '../../../src/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { poolSettings, type ThreadedImplementation } from '../../../src/worker/threads/in-threads.js';
import { withCompatibility } from '../../support/compatibility.js';

describe('the option compatibility', () => {
  it('comes from code, from a file or from the environment, which the other two override', async () => {
    const expected = parseOptions({ compatibility: '0.4' });
    const current = parseOptions();
    expect(expected.rpc).to.include({ loadShedding: false, connectionsPerPeerMax: 1_024 });
    expect(parseOptions(parseConfig('compatibility = "0.4"', 'a.toml').options)).to.deep.equal(expected);
    await withCompatibility('0.4', () => {
      expect(parseOptions()).to.deep.equal(expected);
      expect(parseOptions({ compatibility: '0.6' })).to.deep.equal(current);
    });
    await withCompatibility('', () => expect(parseOptions()).to.deep.equal(current));
  });

  it('yields to options and presets', () => {
    const options = { compatibility: '0.3', rpc: { loadShedding: true, slotOrder: undefined } } as const;
    const { rpc, transport } = parseOptions(mergeOptions('wan', options));
    expect(rpc).to.include({ loadShedding: true, discardOnAbort: false, slotOrder: 'priority' });
    expect(transport.congestionControl).to.equal('bbr');
  });

  it('names an invalid value, its source and the allowed values', async () => {
    expect(() => parseOptions({ compatibility: '0.4.0' })).to.throw(
      'compatibility is "0.4.0"; allowed: 0.3, 0.4, 0.5, 0.6',
    );
    expect(() => parseConfig('\ncompatibility = 0.4', 'a.toml')).to.throw(/a.toml:2: .*write "0.4" in quotes/);
    expect(() => parseConfig('[rpc]\ncompatibility = "0.4"', 'a.toml')).to.throw('above the first [table]');
    await withCompatibility('old', () => expect(() => parseOptions()).to.throw('FLOTILLA_COMPATIBILITY is "old"'));
  });

  it('gives pools the defaults that they do not set', () => {
    const Work = defineService('work', { run: unary() });
    const settings = (pool: unknown, release: '0.3' | '0.4' | '0.6') =>
      poolSettings(pool as ThreadedImplementation, releaseDefaults(release));
    const current = { killPrograms: 'attached', whenBroken: 'unready', terminateWithAddons: true } as const;
    const threads = inThreads(Work, 'file:///a.js');
    expect(settings(threads, '0.6')).to.include(current);
    expect(settings(threads, '0.4')).to.include({
      killPrograms: 'all',
      whenBroken: 'fail',
      terminateWithAddons: false,
    });
    expect(settings(threads, '0.3')).to.include({ killPrograms: 'none', terminateWithAddons: true });
    expect(settings(inProcesses(Work, 'file:///a.js'), '0.3')).to.include({ killPrograms: 'all', whenBroken: 'fail' });
    expect(settings(inThreads(Work, 'file:///a.js', current), '0.4')).to.include(current);
    expect(() => inThreads(Work, 'file:///a.js', { whenBroken: 'x' as never })).to.throw('allowed: unready, fail');
  });

  it('accepts the cron expressions of 0.3.0', async () => {
    const define = (cron: string, strictCron?: boolean) => () => schedule('s', { cron, strictCron }, () => undefined);
    expect(define('0 12 * * ? *')).to.throw('EventBridge');
    expect(define('0 12 * * ? *', false)).not.to.throw();
    await withCompatibility('0.3', () => {
      expect(define('0 12 * * ? *')).not.to.throw();
      expect(define('0 12 * * ? *', true)).to.throw('EventBridge');
      expect(define('0 12 * * ? 2027')).to.throw('EventBridge');
    });
  });

  it('has the table that the book shows', () => {
    const page = readFileSync(new URL('../../../../book/src/reference/compatibility.md', import.meta.url), 'utf8');
    const lines = /^\| Option of .*\n.*\n((?:\|.*\n)+)/m.exec(page)![1]!.trimEnd().split('\n');
    const rows = lines.map((line) => line.replaceAll('`', '').split(/ *\| */));
    for (const [release, column] of [
      ['0.5', 3],
      ['0.4', 4],
      ['0.3', 5],
    ] as const) {
      const shown = rows
        .filter((cells) => cells[column] !== '')
        .map((cells) => `${NAMES_IN_CODE[cells[2]!] ?? `${cells[1]}.${cells[2]}`}=${cells[column]}`);
      expect(shown).to.have.members(flatten(RELEASE_DEFAULTS[release]));
    }
  });
});

const NAMES_IN_CODE: Record<string, string> = {
  '--connect-timeout': 'commands.connectTimeoutMs',
  'call:* for workers': 'developmentClusters.workersMayCall',
};

function flatten(options: object): string[] {
  return Object.entries(options).flatMap(([name, value]) =>
    typeof value === 'object' ? flatten(value).map((inner) => `${name}.${inner}`) : `${name}=${value}`,
  );
}
