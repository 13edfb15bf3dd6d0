import { expect } from 'chai';
import { RELEASES, releasesUnderTest } from '../../compat/releases.js';

describe('the releases under test', () => {
  const releases = Object.entries(RELEASES);

  it('are all releases without a seed', () => {
    expect(releasesUnderTest('')).to.deep.equal(releases);
  });

  it('are the latest and one older release with a seed, and consecutive seeds reach each', () => {
    const older = releases.slice(0, -1);
    const chosen = older.map((_, index) => releasesUnderTest(String(123_456_789 + index)));
    expect(chosen).to.have.deep.members(older.map((release) => [release, releases.at(-1)]));
  });

  it('reject a seed that would choose no older release', () => {
    for (const seed of ['random', '-1', '1.5']) expect(() => releasesUnderTest(seed), seed).to.throw('SAMPLE_SEED');
  });
});
