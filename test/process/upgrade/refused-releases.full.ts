import { expect } from 'chai';
import { ClusterClient, silentLogger } from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';
import { FAILOVER_TIMEOUTS } from '../cli/timeouts.js';
import { clientOptions } from './application.js';
import { THIS_VERSION } from './features.js';
import { DIRECTORS, Site } from './site.js';

/** The last release whose directors and workers are refused. */
const REFUSED = '0.6.0';

const refusal = (node: string) => new RegExp(`the ${node} runs a Flotilla before 0\\.7\\.0: .*upgrade`);

describe(`nodes of ${REFUSED}`, function () {
  this.timeout(1_200_000);
  let site: Site | undefined;

  afterEach(async function () {
    await site?.close(this.currentTest);
  });

  it('are refused as workers, and both sides log the upgrade path', async function () {
    site = await Site.prepare(this, REFUSED, FAILOVER_TIMEOUTS);
    await site.start(DIRECTORS, THIS_VERSION);
    const worker = site.launch('w1', REFUSED);

    await worker.sees(refusal('worker w1'), 'stderr');
    await site.directors.running.get('d1')!.sees(refusal('worker w1'), 'stderr');
    expect(worker.stdout).to.not.include('ready');
    const members: { id: string }[] = JSON.parse(await site.output(THIS_VERSION, 'members', '--json'));
    expect(members.map(({ id }) => id)).to.have.members(DIRECTORS);
  });

  it('are refused as directors by a worker and a client, which name the upgrade path', async function () {
    site = await Site.prepare(this, REFUSED, FAILOVER_TIMEOUTS);
    await site.start(DIRECTORS, REFUSED);
    const worker = site.launch('w1', THIS_VERSION);

    await worker.sees(refusal('director d\\d'), 'stderr');
    const options = { ...clientOptions(site.dir, 'client', site.addresses), logger: silentLogger };
    await rejects(ClusterClient.connect(options), refusal('director d\\d'));
    expect(worker.stdout).to.not.include('ready');
  });

  it('keep their data when one director is upgraded alone, which logs the upgrade path and can go back', async function () {
    site = await Site.prepare(this, REFUSED, FAILOVER_TIMEOUTS);
    await site.start(DIRECTORS, REFUSED);
    await site.output(REFUSED, 'kv', 'put', 'before', 'first');

    await site.stop('d1');
    const upgraded = site.launch('d1', THIS_VERSION);
    for (const id of ['d2', 'd3']) await upgraded.sees(refusal(`director ${id}`), 'stderr');
    await site.output(REFUSED, 'kv', 'put', 'during', 'second');
    expect(upgraded.stdout).to.not.include('ready');

    await site.stop('d1');
    await site.start(['d1'], REFUSED);
    await site.output(REFUSED, 'member', 'transfer', 'd1');
    expect(await site.output(REFUSED, 'kv', 'get', 'before')).to.equal('first\n');
    expect(await site.output(REFUSED, 'kv', 'get', 'during')).to.equal('second\n');
  });
});
