import { expect } from 'chai';
import { mergeOptions, type Options, optionWarnings, PRESET_NAMES, parseOptions } from '../../../src/config/index.js';

describe('combinations of options that are mistakes', () => {
  const mistakes = (options: Options) => optionWarnings(parseOptions(options));

  it('are named, with what to do instead', () => {
    const [early] = mistakes({ raft: { persistence: { strategy: 'memFirst', flushPolicy: 'immediate' } } });
    expect(early).to.include('use "diskFirst"');
    const [tight] = mistakes({ raft: { electionTimeoutMs: 1_000, heartbeatIntervalMs: 400 } });
    expect(tight).to.include('three heartbeats');
  });

  it('are in no preset, and not in the defaults', () => {
    for (const preset of [undefined, ...PRESET_NAMES])
      expect(mistakes(mergeOptions(preset, undefined))).to.deep.equal([]);
  });
});
