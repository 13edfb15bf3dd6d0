import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ClusterClient, ensureNodeCertificate, type Metadata } from '../../../src/index.js';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import { RELEASES } from '../../compat/releases.js';
import { rejects } from '../../support/rejects.js';
import { until } from '../cli/flotilla.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import { defineList } from './application.js';
import { hasFeature, THIS_VERSION } from './features.js';
import { DIRECTORS, Site } from './site.js';
import { PLACES, SNAPSHOT_ENTRIES, StoredData } from './stored-data.js';
import { StoredJobs } from './stored-jobs.js';

const OPTIONS = {
  ...FAILOVER_TIMEOUTS,
  raft: { ...FAILOVER_TIMEOUTS.raft, snapshot: { logEntries: SNAPSHOT_ENTRIES, keepEntries: 10 } },
};

for (const release of Object.keys(RELEASES)) {
  describe(`the directories of a cluster of ${release}`, function () {
    this.timeout(1_200_000);
    let site: Site | undefined;
    let data: StoredData | undefined;

    afterEach(async function () {
      await data?.client.close();
      await site?.close(this.currentTest);
    });

    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      it(`open in this version with all their data, after ${signal}`, async function () {
        site = await Site.prepare(this, release, OPTIONS);
        const { contents, acknowledged } = await fillAndStop(site, release, signal);

        await site.start(DIRECTORS, THIS_VERSION);
        data = await StoredData.connect(release, site.dir, site.addresses);
        const { client } = data;
        expect(await data.contents()).to.deep.equal(contents);
        for (const key of acknowledged) expect((await client.metadata.get(key))?.text()).to.equal(key);
        await until(async () => (await client.status()).featureLevel === COMMAND_LEVEL);

        if (hasFeature(release, 'settings')) await expectSettingsApply(site, client.metadata);
        else await site.permitWorkers(THIS_VERSION);
        await site.start(['w1'], THIS_VERSION);
        await expectWorkContinues(site, client, release);
        await expectLeasesContinue(client.metadata);
      });
    }
  });
}

/** Stops the cluster while a client writes. Returns what the release has read from its own data, and the last keys that it stored. */
async function fillAndStop(site: Site, release: string, signal: 'SIGTERM' | 'SIGKILL') {
  await site.start(DIRECTORS, release);
  if (hasFeature(release, 'settings')) await site.permitWorkers(release);
  await site.start(['w1'], release, '--drain-timeout', '500');
  const program = site.startProgram('fill-program.js', release);
  const [, contents = ''] = await program.sees(/^contents (.*)\n/m);
  const hasSnapshot = (id: string) =>
    readdirSync(join(site.directors.data(id), 'groups/0/snapshots')).some(
      (file) => file.endsWith('.snap') && Number.parseInt(file, 10) >= SNAPSHOT_ENTRIES,
    );
  await until(() => DIRECTORS.every(hasSnapshot));
  if (hasFeature(release, 'schedules')) await site.ticksUntilNow();
  await program.sees(/^acknowledged written\/5$/m);

  if (signal === 'SIGTERM') for (const id of ['w1', ...DIRECTORS]) await site.stop(id);
  await site.kill();
  return { contents: JSON.parse(contents), acknowledged: program.stdout.match(/(?<=^acknowledged ).*(?=\n)/gm)! };
}

async function expectSettingsApply(site: Site, metadata: Metadata): Promise<void> {
  for (const place of PLACES) {
    await rejects(metadata.put(`quota/${place}/second`, ''), /quota/, 'RESOURCE_EXHAUSTED');
    const tls = await ensureNodeCertificate({ dir: join(site.dir, 'certs'), role: 'client', id: place });
    await using restricted = await ClusterClient.connect({ directors: site.addresses, tls });
    expect((await restricted.metadata.get(`data/${place}/text`))?.text()).to.equal('changed');
    await rejects(restricted.metadata.put(`data/${place}/text`, ''), /write/, 'PERMISSION_DENIED');
  }
}

/** Actors, schedules and jobs continue on a worker of this version. What the release lacked starts from nothing. */
async function expectWorkContinues(site: Site, client: ClusterClient, release: string): Promise<void> {
  const jobs = await StoredJobs.of(client);
  if (hasFeature(release, 'jobs')) await jobs.finishSingleJobs(site.dir);
  if (hasFeature(release, 'childJobs')) {
    await jobs.finishFamilies();
    const notIdempotent = ['first', 'second', 'last', 'paid'];
    expect(site.printed('run ').filter((id) => notIdempotent.includes(id))).to.have.members(notIdempotent);
  }
  const List = await defineList();
  for (const place of PLACES) {
    // The client may learn of the new worker only after that has reported itself ready.
    expect(await List.at(client, place).add(3, { waitForReady: true })).to.deep.equal(
      hasFeature(release, 'actors') ? [1, 2, 3] : [3],
    );
  }
  await until(() => site.printed('tick ').length > 0);
  await site.ticksUntilNow();
}

/** The lease whose holder is gone expires, and the long ones accept further keys. */
async function expectLeasesContinue(metadata: Metadata): Promise<void> {
  await until(async () => (await metadata.get('short-lease')) === undefined);
  for (const place of PLACES) {
    const { lease } = (await metadata.get(`data/${place}/leased`))!;
    await metadata.put(`data/${place}/added`, '', { lease });
    expect(await metadata.get(`data/${place}/added`)).to.include({ lease });
    expect(lease).to.not.equal(0);
  }
}
