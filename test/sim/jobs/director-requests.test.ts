import { expect } from 'chai';
import { type Director, RpcError } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { jobCluster } from './job-cluster.js';

describe('a job request at the directors', () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  it("takes a slot of its client's certificate at the leader, whichever director forwards it", async () => {
    const options = { rpc: { callsPerPeerMax: 4 }, retry: { attemptsMax: 1 } };
    const { cluster, directors, leader, work, run } = await jobCluster('slots', 3, options);
    const { method, id } = await run(work.safe({}));
    const [first, second] = directors.filter((director) => director !== leader()) as [Director, Director];
    /** Makes 4 polls for each pair of a certificate and a director, and counts those that are answered. */
    async function answered(...callers: [string, Director][]): Promise<number> {
      const polls = callers.map(([certificate, { address }]) =>
        cluster.channels(certificate).use({ address, role: 'director', id: undefined }, (channel) => {
          const { wait } = serviceClient(JobService, channel);
          return Promise.allSettled(Array.from({ length: 4 }, () => wait({ jobs: [{ method, id }] })));
        }),
      );
      return (await run(Promise.all(polls))).flat().filter(({ status }) => status === 'fulfilled').length;
    }
    expect(await answered(['shop', first], ['billing', first], ['search', first])).to.equal(12);
    expect(await answered(['shop', first], ['shop', second], ['shop', leader()!])).to.equal(4);
    expect(await answered(['shop', second])).to.equal(4);
  });

  it('may have been executed if the leader is deposed after storing it, however the submit ends', async () => {
    const { client, work, run, advance } = await jobCluster();
    await run(work.safe.all([]));
    JobBroker.prototype.handle = async function (...args) {
      await handle.apply(this, args);
      throw RpcError.of('NO_LEADER', 'another director has taken over the jobs');
    };
    const submit = (signal?: AbortSignal) => work.safe({}, { signal }).catch((error: unknown) => error);
    expect(await run(submit())).to.include({ reason: 'NO_LEADER', maybeExecuted: true });
    const controller = new AbortController();
    const [aborted, closed] = [submit(controller.signal), submit()];
    await advance(1_000);
    controller.abort();
    expect(await run(aborted)).to.include({ reason: 'CANCELLED_BY_CALLER', maybeExecuted: true });
    await run(client.close());
    expect(await run(closed)).to.include({ reason: 'CLOSED', maybeExecuted: true });
  });
});
