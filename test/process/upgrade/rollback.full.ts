import { expect } from 'chai';
import { LATEST_RELEASE } from '../../compat/releases.js';
import { THIS_VERSION } from './features.js';
import { RollingUpgrade } from './rolling-upgrade.js';
import type { Site } from './site.js';

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`a rolling upgrade from ${LATEST_RELEASE} over ${protocol}`, function () {
    this.timeout(1_200_000);
    let upgrade: RollingUpgrade | undefined;

    afterEach(async function () {
      await upgrade?.site.close(this.currentTest);
    });

    it('fails no call, and neither does the rollback', async function () {
      upgrade = await RollingUpgrade.prepare(this, protocol);
      await upgrade.start();
      await runScripts(upgrade.site, THIS_VERSION);

      await upgrade.replaceDirectors(THIS_VERSION, { eachLeads: true });
      await upgrade.replaceWorkers(THIS_VERSION);
      await upgrade.expectNodesOf(THIS_VERSION);
      await runScripts(upgrade.site, LATEST_RELEASE);
      await upgrade.site.output(LATEST_RELEASE, 'keys', 'rotate');

      // The directors go first again, so that workers of this version also run under those of the release.
      await upgrade.replaceDirectors(LATEST_RELEASE, { eachLeads: true });
      await upgrade.replaceWorkers(LATEST_RELEASE);
      await upgrade.expectNodesOf(LATEST_RELEASE);
      await upgrade.finish();
    });
  });
}

/** Runs an operator's usual commands with the command line of a release. */
async function runScripts(site: Site, release: string): Promise<void> {
  await site.output(release, 'backup', `${release}.backup`);
  await site.output(release, 'kv', 'put', 'from/script', release);
  expect(await site.output(release, 'kv', 'get', 'from/script')).to.include(release);
  expect(await site.output(release, 'call', 'calls.echo', '"hello"')).to.include('hello');
  expect(await site.output(release, 'status')).to.include('d1');
  expect(await site.output(release, 'jobs')).to.include('parts.safe');
  expect(await site.output(release, 'actors')).to.include('list');
  expect(await site.output(release, 'schedules')).to.include('tick');
}
