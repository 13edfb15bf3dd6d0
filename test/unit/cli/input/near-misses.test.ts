import { expect } from 'chai';
import { Command } from 'commander';
import { warnOfNearMisses } from '../../../../src/cli/input/near-misses.js';
import { filterAdvice } from '../../../../src/client/balancing/filter-advice.js';
import { tagWarnings } from '../../../../src/registry/index.js';

function warnings(args: string[], env = {}): string[] {
  const program = new Command();
  program
    .command('worker')
    .option('--tags <K=V,...>')
    .option('--certs <DIR>')
    .action(() => undefined);
  const lines: string[] = [];
  warnOfNearMisses(program, env, (line) => lines.push(line.replace('flotilla: warning: ', '')));
  program.parse(['worker', ...args], { from: 'user' });
  return lines;
}

describe('a likely mistake', () => {
  it('in the flags is reported: a repeated one replaces the first', () => {
    expect(warnings(['--tags', 'a=1', '--certs', 'x'])).to.deep.equal([]);
    expect(warnings(['--tags', 'a=1', '--tags=b=2'])).to.deep.equal([
      'only the last --tags takes effect; separate several values with commas',
    ]);
  });

  it('in the name of an environment variable is reported', () => {
    const env = { flotilla_connect: 'a', FLOTILLA_CONECT: 'a', 'FLOTILLA_LOG ': 'a', FLOTILLA_CERTS: 'a' };
    expect(warnings([], env).map((line) => line.split('; ')[1])).to.deep.equal([
      'did you mean FLOTILLA_CONNECT?',
      'did you mean FLOTILLA_CONNECT?',
      'did you mean FLOTILLA_LOG?',
      'use --certs',
    ]);
    const others = {
      FLOTILLA_CONNECT: 'a',
      FLOTILLA_PORT: 'a',
      FLOTILLA_SERVICE_HOST: 'a',
      FLOTILLA_ROOT: 'a',
      PATH: 'a',
    };
    expect(warnings([], others)).to.deep.equal([]);
  });

  it('in a filter is explained', () => {
    const workers = [{ zone: 'b', gpu: 'A100 ' }];
    expect(filterAdvice('zone=a,b', workers)).to.equal('; did you mean "zone in (a,b)"?');
    expect(filterAdvice('zone=a, b,gpu!=x', workers)).to.equal('; did you mean "zone in (a, b),gpu!=x"?');
    for (const text of ['Zone=b', 'zone=B', 'gpu=a100'])
      expect(filterAdvice(text, workers), text).to.include('"A100 "');
    expect(filterAdvice('zone=c', workers)).to.equal('');
  });

  it('in the tags of a worker is reported', () => {
    for (const tags of [{ Weight: '2' }, { ZONE: 'a' }, { 'disk ': 'ssd' }, { disk: 'ssd ' }, { zone: 'a,disk=ssd' }]) {
      expect(tagWarnings(tags), JSON.stringify(tags)).to.have.length(1);
    }
    expect(tagWarnings({ weight: '2', zone: 'a', GPU: 'A100, 80 GB' })).to.deep.equal([]);
  });
});
