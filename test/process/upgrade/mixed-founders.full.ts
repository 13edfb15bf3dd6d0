import { expect } from 'chai';
import { LATEST_RELEASE } from '../../compat/releases.js';
import { PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { THIS_VERSION } from './features.js';
import { DIRECTORS, Site } from './site.js';

describe(`a cluster with directors of this version and of ${LATEST_RELEASE}`, () => {
  let site: Site;

  beforeEach(async function () {
    site = await Site.prepare(this, LATEST_RELEASE, PATIENT_TIMEOUTS);
  });

  afterEach(async function () {
    await site.close(this.currentTest);
  });

  /** Writes a key, and returns its revision once each director has applied it with that same revision. */
  async function agreedRevision(): Promise<number> {
    const { revision } = JSON.parse(await site.output(LATEST_RELEASE, 'kv', 'put', 'key', 'value', '--json'));
    for (const id of DIRECTORS) {
      const read = ['kv', 'get', 'key', '--json'];
      expect(JSON.parse(await site.directors.output(read, [id])).modRevision, id).to.equal(revision);
    }
    return revision;
  }

  it('agrees on its revisions if they bootstrap it together', async () => {
    await Promise.all([site.start(['d1', 'd2'], THIS_VERSION), site.start(['d3'], LATEST_RELEASE)]);
    expect(await agreedRevision()).to.be.above(0);
  });

  it('agrees on the high revisions of a bootstrap by this version', async () => {
    await site.start(DIRECTORS, THIS_VERSION);
    await site.stop('d3');
    await site.start(['d3'], LATEST_RELEASE);
    expect(await agreedRevision()).to.be.above(1e13);
  });
});
