import { readdir, rm, stat } from 'node:fs/promises';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { recoverCluster } from '../../../src/entries/admin.js';
import { type Director, formatAddress, type RpcError } from '../../../src/index.js';
import { codeOf, Directors } from './directors.js';

describe('the survivor of a lost majority', () => {
  let directors: Directors;
  beforeEach(() => {
    directors = new Directors();
  });
  afterEach(() => directors.close());

  async function three() {
    const [d1, d2, d3] = (await freePorts('127.0.0.1', 3)).map((port) => `127.0.0.1:${port}`) as [
      string,
      string,
      string,
    ];
    const peers = { d1, d2, d3 };
    const all = Object.entries(peers).map(([id, listen]) => directors.start(id, { listen, peers }));
    return { all: await Promise.all(all), peers };
  }

  it('is the only voter of a new cluster with the data, revisions and leases of the former one', async () => {
    const { all, peers } = await three();
    const survivor = all[1] as Director;
    const lease = await survivor.metadata.lease(60_000);
    await survivor.metadata.put('leased', 'a', { lease });
    const { revision } = await survivor.metadata.put('plain', 'b');
    const formerId = survivor.clusterId;
    expect(await codeOf(recoverCluster(directors.dataDir('d2')))).to.equal('DATA_DIR_LOCKED');
    await Promise.all(all.map((director) => director.close()));
    await rm(directors.dataDir('d3'), { recursive: true });

    const groups = `${directors.dataDir('d2')}/groups`;
    const modified = async () => {
      const names = await readdir(groups, { recursive: true });
      return await Promise.all(names.map(async (name) => [name, (await stat(`${groups}/${name}`)).mtimeMs]));
    };
    const before = await modified();
    const seen = await recoverCluster(directors.dataDir('d2'), { dryRun: true });
    expect(await modified(), 'a dry run writes no log or snapshot').to.deep.equal(before);
    expect(seen).to.include({ director: 'd2', formerClusterId: formerId, clusterId: undefined });
    expect(seen.revision).to.be.at.least(revision);
    const report = await recoverCluster(directors.dataDir('d2'));
    expect(report.lost).to.deep.equal(['d1', 'd3']);

    // The old command line is still valid.
    const recovered = await directors.start('d2', { listen: peers.d2, peers });
    expect(recovered.clusterId).to.equal(report.clusterId).and.not.equal(formerId);
    expect(recovered.status().groups[0]?.members.map(({ node }) => node)).to.deep.equal(['d2']);
    const found = await recovered.metadata.get('leased');
    expect(found?.lease).to.equal(lease.id);
    expect((await recovered.metadata.get('plain'))?.modRevision).to.equal(revision);
    expect((await recovered.metadata.put('more', 'c')).revision).to.be.greaterThan(revision);

    // A former member with its data is rejected, and one without data gets instructions.
    const raft = { electionTimeoutMs: 100, heartbeatIntervalMs: 20 };
    const former = await directors.start('d1', { listen: peers.d1, peers, raft });
    expect(former.status().groups[0]?.leader).to.equal(undefined);
    expect(recovered.status().counters.refusedCluster).to.be.greaterThan(0);
    await former.close();
    expect(await codeOf(directors.start('d3', { listen: peers.d3, peers }))).to.equal('MEMBER_DATA_LOST');
    await directors.add(recovered, 'd3');
    const join = formatAddress(recovered.address);
    const added = await directors.start('d3', { listen: peers.d3, join }, directors.emptyDisk('d3'));
    expect(await added.metadata.get('more')).to.not.equal(undefined);
  });

  it('uses no revision again that the lost majority had used without it', async () => {
    const { all, peers } = await three();
    const [d1, d2, d3] = all as [Director, Director, Director];
    await d2.metadata.put('key', 'known');
    await d2.close();
    const lost = await Promise.all(Array.from({ length: 100 }, () => d1.metadata.put('key', 'lost')));
    const revision = Math.max(...lost.map((result) => result.revision));
    await Promise.all([d1.close(), d3.close()]);

    await recoverCluster(directors.dataDir('d2'));
    const { metadata } = await directors.start('d2', { listen: peers.d2, peers });
    expect((await metadata.get('key'))?.text()).to.equal('known');
    expect((await metadata.put('key', 'new')).revision).to.be.greaterThan(revision);
    const watch = metadata.watch('key', { fromRevision: revision + 1 });
    expect(await watch.ready().catch((error: RpcError) => error.reason)).to.equal('KV_COMPACTED');
  });
});
