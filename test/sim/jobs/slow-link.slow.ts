import { expect } from 'chai';
import { Prng, pause, RpcError, type SocketAddress } from '../../../src/base/index.js';
import { loadJobBroker } from '../../../src/director/jobs.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { Bottleneck } from '../bottleneck/bottleneck.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';
import { itemsOf, Work } from './job-cluster.js';

const DATA = new Prng('incompressible').bytes(500_000);
/** They fit into one message, which needs 28 s. */
const ITEMS = itemsOf(7, { data: DATA });

describe('a submit that needs more than 20 s on a slow link', () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  for (const director of ['leader', 'follower'] as const) {
    it(`is stored through the ${director}, in its first attempt`, async () => {
      const { work, run, cluster } = await behindSlowLink(director);
      let copies = 0;
      JobBroker.prototype.handle = function (request, ...others) {
        if (request.operation === 'submit') copies += 1;
        return handle.call(this, request, ...others);
      };
      const startMs = cluster.clock.nowMs();
      await run(work.safe.all(ITEMS));
      expect(cluster.clock.nowMs() - startMs).to.be.above(28_000);
      expect(copies).to.equal(1);
      expect(await run(work.safe.list())).to.have.length(ITEMS.length);
    });
  }

  it("ends at its caller's signal", async () => {
    const { work, run, cluster } = await behindSlowLink();
    const caller = new AbortController();
    cluster.clock.setTimer(25_000, () => caller.abort());
    const error = await run(work.safe.all(ITEMS, { signal: caller.signal }).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'CANCELLED_BY_CALLER' });
  });

  it('fails when the directors become silent', async () => {
    const { work, cluster, directors } = await behindSlowLink();
    const submit = work.safe.all(ITEMS).catch((thrown) => thrown);
    await cluster.clock.advance(25_000);
    for (const director of directors) cluster.pause(director);
    expect(await cluster.run(submit, 10_000)).to.include({ reason: 'NO_LEADER' });
  });

  it('is not sent again once it may have been stored, because its job may be gone when the copy arrives', async () => {
    const { work, run } = await behindSlowLink();
    await run(work.safe.all([]));
    JobBroker.prototype.handle = async function (...request) {
      JobBroker.prototype.handle = handle;
      await handle.apply(this, request);
      throw RpcError.of('NO_LEADER', 'the leader has changed');
    };
    const error = await run(work.safe.all(ITEMS).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'NO_LEADER', maybeExecuted: true });
  });

  it('does not fail the submits that wait behind it', async () => {
    const { work, run, cluster, directors } = await behindSlowLink();
    const replicated = pause(cluster.clock, 25_000);
    // The log is slow, but makes progress.
    cluster.clock.setTimer(15_000, () => void directors[0]!.metadata.put('key', 'earlier'));
    JobBroker.prototype.handle = async function (...request) {
      await replicated;
      return await handle.apply(this, request);
    };
    // More than a client sends concurrently.
    await run(Promise.all(Array.from({ length: 260 }, () => work.safe({}))));
    expect(await run(work.safe.list({ limit: 1_000 }))).to.have.length(260);
  });
});

/** Three directors, and a client with an uplink of 1 Mbit/s that receives the registry from a director with the given role. */
async function behindSlowLink(role: 'leader' | 'follower' = 'leader') {
  await loadJobBroker();
  let slowPort: number | undefined;
  const extraDelayMs = ({ port }: SocketAddress, _to: SocketAddress, bytes = 0): number =>
    port === slowPort ? uplink.pass(bytes) : 0;
  const cluster: SimulatedCluster = new SimulatedCluster('slow link', {}, undefined, { latencyMs: 5, extraDelayMs });
  const uplink = new Bottleneck(cluster.clock, 1);
  const directors = await cluster.directors(3);
  await cluster.run(directors[0]!.metadata.put('key', ''));
  const at = directors.findIndex((director) => director.group(0).leadership.isLeading === (role === 'leader'));
  const client = cluster.client('c1', at + 1);
  const work = jobs(client).service(Work);
  await cluster.run(work.safe.list());
  slowPort = cluster.endpoint(client).address.port;
  return { cluster, directors, work, run: <T>(promise: Promise<T>) => cluster.run(promise, 200_000) };
}
