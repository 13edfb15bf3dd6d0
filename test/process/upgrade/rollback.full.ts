import { expect } from 'chai';
import { ClusterClient, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { LATEST_RELEASE } from '../../compat/releases.js';
import { clientOptions, Shared } from './application.js';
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
      await upgrade.withLateLoads(() => upgrade!.replaceWorkers(THIS_VERSION));
      await upgrade.expectNodesOf(THIS_VERSION);
      await runScripts(upgrade.site, LATEST_RELEASE);
      await upgrade.site.output(LATEST_RELEASE, 'keys', 'rotate');
      await storeNewData(upgrade.site);

      await upgrade.replaceWorkers(LATEST_RELEASE);
      await upgrade.replaceDirectors(LATEST_RELEASE, { eachLeads: true });
      await upgrade.expectNodesOf(LATEST_RELEASE);
      await expectNewData(upgrade.site);
      await upgrade.finish();
    });
  });
}

/** Stores what the release cannot write: the record of a shared job, and a rule with a new kind of permission. */
async function storeNewData(site: Site): Promise<void> {
  const options = { ...clientOptions(site.dir, 'client', site.addresses), logger: silentLogger };
  await using client = await ClusterClient.connect(options);
  const job = await jobs(client).service(Shared).shout('shared result', { id: 'new' });
  await job.result();
  await site.output(THIS_VERSION, 'access', 'set', 'client:pauser', 'call:*', 'configure:parts.safe');
}

async function expectNewData(site: Site): Promise<void> {
  expect(await site.output(LATEST_RELEASE, 'jobs', 'show', 'shared.shout', 'new')).to.include('SHARED RESULT');
  expect(await site.output(LATEST_RELEASE, 'access', 'show')).to.include('configure:parts.safe');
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
