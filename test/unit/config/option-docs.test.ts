import { expect } from 'chai';
import { OPTION_DOCS, type Settings } from '../../../src/config/index.js';
import { parseOptions } from '../../../src/config/parse-options.js';

describe('OPTION_DOCS', () => {
  it('describes every option that the defaults have', () => {
    const keys = OPTION_DOCS.map(({ key }) => key);
    expect(new Set(keys).size).to.equal(keys.length);
    for (const key of leaves(parseOptions())) expect(keys, key).to.include(key);
  });

  it('gives the meaning, default and allowed values of each, in one line', () => {
    for (const { key, what, default: standard, allowed } of OPTION_DOCS) {
      for (const text of [what, standard, allowed]) {
        expect(text, key).to.be.a('string').with.length.above(0);
        expect(text, key).to.not.match(/\n|undefined|\[object/);
      }
    }
  });

  it('states the effect of a larger or smaller value only for numbers, as a clause', () => {
    const docs = OPTION_DOCS.filter(({ larger, smaller }) => larger !== undefined || smaller !== undefined);
    expect(docs.find(({ key }) => key === 'raft.electionTimeoutMs')).to.include.keys('larger', 'smaller');
    for (const { key, kind, larger, smaller } of docs) {
      expect(kind, key).to.be.oneOf(['duration', 'size', 'integer', 'ratio']);
      for (const text of [larger, smaller]) if (text !== undefined) expect(text, key).to.match(/^[^\n]+[^.\n]$/);
    }
  });

  it('gives the key as it is written in a file, and the presets that set it', () => {
    const doc = OPTION_DOCS.find(({ key }) => key === 'network.bulk.windowBytes');
    expect(doc).to.include({ fileKey: 'network.bulk.window_bytes', allowed: '65536..268435456', kind: 'size' });
    expect(doc?.presets).to.include({ lan: '32MiB' });
    expect(doc?.presets).to.not.have.property('local');
  });
});

function leaves(settings: Settings): string[] {
  const walk = (value: unknown, path: string): string[] =>
    typeof value === 'object' && value !== null
      ? Object.entries(value).flatMap(([key, inner]) => walk(inner, path === '' ? key : `${path}.${key}`))
      : [path];
  return walk(settings, '');
}
