import { expect } from 'chai';
import { Cluster, connectDirectors, defineService, implement, unary } from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';

const Text = defineService('text', { count: unary<string, number>() });
const services = [implement(Text, { count: (text) => text.length })];

describe('option groups of other roles', () => {
  it('are accepted by clients and workers, as in release 0.1.0', async () => {
    await using cluster = await Cluster.local({ workers: 0, services });
    await cluster.addWorker({ raft: { electionTimeoutMs: '2s' } });
    const client = await cluster.client({
      raft: { electionTimeoutMs: '2s' },
      gossip: { profile: 'wan' },
      lease: { renewRatio: 0.3 },
    });
    expect(await client.service(Text).count('abc', { waitForReady: true })).to.equal(3);
    await using directors = await connectDirectors({
      directors: cluster.addresses,
      tls: await cluster.tls('client', 'script'),
      raft: { electionTimeoutMs: '2s' },
    });
    await directors.metadata.put('key', 'value');
    expect((await client.metadata.get('key'))?.text()).to.equal('value');
  });

  it('are validated', async () => {
    await using cluster = await Cluster.local({ workers: 0, services });
    await rejects(
      cluster.client({ raft: { electionTimeoutMs: -1 } }),
      /raft\.electionTimeoutMs is -1/,
      'OPTION_INVALID',
    );
  });
});
