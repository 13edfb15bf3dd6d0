import { expect } from 'chai';
import { AccessService } from '../../../src/access/service.js';
import { LIMITS } from '../../../src/base/index.js';
import type { Director } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { MetadataService } from '../../../src/metadata/service.js';
import { methodRef, type NodeChannel } from '../../../src/rpc/index.js';
import { jobCluster } from '../jobs/job-cluster.js';
import type { SimulatedCluster } from './simulated-cluster.js';

/** Together they exceed both a certificate's base share of the internal calls and `rpc.callsPerPeerMax`. */
const PROCESSES = 30;
const CALLS_EACH = 70;

describe('processes that share a certificate', () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  /** Starts calls that stay open, and returns the messages of those that fail. */
  async function failuresOf(
    cluster: SimulatedCluster,
    { address }: Director,
    call: (channel: NodeChannel) => Promise<unknown>,
  ): Promise<string[]> {
    const failures: string[] = [];
    for (let process = 0; process < PROCESSES; process++) {
      const { channel } = cluster.channels('thumbs', 'worker').acquire({ address, role: 'director', id: undefined });
      for (let count = 0; count < CALLS_EACH; count++) call(channel).catch(({ message }) => failures.push(message));
      await cluster.clock.advance(10);
    }
    await cluster.clock.advance(100);
    return failures;
  }
  const firstOf = (messages: AsyncIterable<unknown>) => messages[Symbol.asyncIterator]().next();
  const noRetries = { retry: { attemptsMax: 1 } };

  it('get 4 internal calls for each connection, and are told when those are used up', async () => {
    const { cluster, leader, warnings } = await jobCluster('internal', 1, noRetries);
    const watch = (channel: NodeChannel) => firstOf(channel.serverStream(methodRef(AccessService, 'watch'), {}));
    expect(await failuresOf(cluster, leader()!, watch)).to.deep.equal([]);
    const failures = await failuresOf(cluster, leader()!, watch);
    const share = LIMITS.clusterCallsMax / 4 + 4 * (2 * PROCESSES - 1);
    expect(failures).to.have.length(2 * PROCESSES * CALLS_EACH - share);
    expect(failures[0]).to.contain('clusterCallsMax');
    expect(warnings.filter((line) => line.includes('clusterCallsMax'))).to.have.length(1);
    const other = cluster.worker('other');
    await cluster.until(() => other.registered);
  });

  it('keep more streams of key-value watches open than they may have calls', async () => {
    const { cluster, leader } = await jobCluster('watches', 1, noRetries);
    async function* noRequests() {
      yield new Uint8Array();
      await new Promise(() => {});
    }
    const watch = (channel: NodeChannel) =>
      firstOf(channel.bidiStream(methodRef(MetadataService, 'watchMany'), noRequests()));
    expect(await failuresOf(cluster, leader()!, watch)).to.deep.equal([]);
  });

  it('poll for jobs through a follower without using up its slots at the leader', async () => {
    const { cluster, directors, leader, work, run } = await jobCluster('polls', 3, noRetries);
    await run(work.safe({}));
    let held = 0;
    JobBroker.prototype.handle = () => {
      held += 1;
      return new Promise(() => {});
    };
    const follower = directors.find((director) => director !== leader())!;
    const take = (channel: NodeChannel) => channel.unary(methodRef(JobService, 'take'), {});
    expect(await failuresOf(cluster, follower, take)).to.deep.equal([]);
    expect(held).to.equal(PROCESSES * CALLS_EACH);
  });

  it('spread over the remaining directors when they are clients of a lost one', async () => {
    const { cluster, directors, advance } = await jobCluster('spread', 3);
    await advance(3_000);
    for (let count = 0; count < 60; count++) cluster.client();
    await advance(1_000);
    cluster.kill(directors[0]!);
    await advance(30_000);
    for (const director of directors.slice(1)) {
      const clients = [...cluster.endpoint(director).connections()].filter(({ peer }) => peer?.id === 'c1');
      expect(clients.length, director.id).to.be.within(15, 45);
    }
  });
});
