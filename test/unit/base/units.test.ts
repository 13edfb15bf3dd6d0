import { expect } from 'chai';
import { parseDuration, parseSize } from '../../../src/base/index.js';

describe('parseDuration', () => {
  it('reads numbers, quoted numbers, units and sums of units', () => {
    const forms = { 250: 250, ' 250 ': 250, '250ms': 250, '1.1s': 1_100, '5 S': 5_000, '1m30s': 90_000 };
    const words = { '1h 30min': 5_400_000, '2 hours': 7_200_000, '30d': 2_592_000_000, '1w': 604_800_000 };
    for (const [text, ms] of Object.entries({ ...forms, ...words })) expect(parseDuration(text), text).to.equal(ms);
    expect(parseDuration(0.5)).to.equal(0.5);
  });

  it('does not guess', () => {
    const texts = [
      '',
      ' ',
      's',
      '5M',
      '1m30',
      '30s1m',
      '1s1s',
      '1,5s',
      '1,000',
      '-5s',
      '1e3',
      '0x10',
      '5 years',
      '1:30',
    ];
    for (const input of [...texts, null, undefined, true, [5], 5n])
      expect(parseDuration(input), String(input)).to.be.NaN;
  });
});

describe('parseSize', () => {
  it('tells decimal from binary units', () => {
    const forms = { 4096: 4_096, '17B': 17, '8MB': 8e6, '8 mb': 8e6, '1.1MB': 1_100_000, '64KiB': 65_536 };
    const binary = { '512Mi': 2 ** 29, '1.5GiB': 1.5 * 2 ** 30, '0.1KiB': 102 };
    for (const [text, bytes] of Object.entries({ ...forms, ...binary })) expect(parseSize(text), text).to.equal(bytes);
  });

  it('does not guess', () => {
    for (const input of [
      '',
      '8M',
      '8m',
      '64k',
      '1,5MB',
      '1.5',
      '1.5B',
      1.5,
      '-1',
      '1MB1KB',
      '99999999TB',
      null,
      true,
    ]) {
      expect(parseSize(input), String(input)).to.be.NaN;
    }
  });
});
