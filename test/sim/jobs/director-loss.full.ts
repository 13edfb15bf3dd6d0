import { expect } from 'chai';
import type { NodeClient } from '../../../src/client/index.js';
import { type Director, RpcError } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { RpcChannel } from '../../../src/rpc/index.js';
import { Work } from './job-cluster.js';
import { type Watching, watching } from './watched-director.js';

const FAULTS = {
  dies: ({ kill }: Watching, director: Director) => kill(director),
  'is cut off from the other directors': ({ setLinks }: Watching, director: Director) => setLinks('cut', director),
};

for (const role of ['follower', 'leader'] as const) {
  for (const [fault, inject] of Object.entries(FAULTS)) {
    describe(`a ${role} that ${fault}, in virtual time`, () => {
      it("delays its clients' requests by less than 2 s, and their polls by less than 4 s", async () => {
        const setup = await watching(role);
        const { client, watched, work, start, run, durationMs } = setup;
        start(2);
        const job = await run(work.safe({}));
        await run(job.result());
        await run(client.metadata.put('a', '1'));
        inject(setup, watched);
        const requests = [client.metadata.put('a', '2'), work.safe({}), job.status(), job.result()];
        const [putMs, submitMs, statusMs, resultMs] = await run(Promise.all(requests.map(durationMs)));
        expect(putMs).to.be.below(role === 'follower' ? 1 : 2_000);
        expect(submitMs).to.be.below(2_000);
        expect(statusMs).to.be.below(2_000);
        expect(resultMs).to.be.below(4_000);
      });

      it('delays the start of a job on its workers by less than 4 s', async () => {
        const setup = await watching('follower');
        const { cluster, directors, runs, lead, start, run, durationMs } = setup;
        const worker = start();
        const submitter = (director: Director) =>
          jobs(cluster.client('c2', directors.indexOf(director) + 1)).service(Work);
        await run(setup.work.safe({ ms: 1e6 }));
        await cluster.until(() => runs.length === 1);
        const { jobClient } = worker as unknown as { readonly jobClient: NodeClient };
        const { id } = await run(jobClient.client.status());
        const polled = directors.find((director) => director.id === id)!;
        const other = directors.find((director) => director !== polled)!;
        await lead(role === 'leader' ? polled : other);
        const work = submitter(other);
        await run(work.safe.list());
        inject(setup, polled);
        void work.safe({});
        expect(await durationMs(cluster.until(() => runs.length === 2))).to.be.below(4_000);
        expect(runs[1]?.worker).to.equal(worker);
      });
    });
  }
}

describe('the job requests of a client, in virtual time', () => {
  const { handle } = JobBroker.prototype;
  const { begin } = RpcChannel.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
    RpcChannel.prototype.begin = begin;
  });

  /** Submits 50 jobs in 5 s, which the leader answers after `delayMs`. */
  async function loadOf(role: 'leader' | 'follower', delayMs: number) {
    const { cluster, client, work, run, advance } = await watching(role);
    await advance(1_000);
    const load = { submits: 0, probes: 0 };
    JobBroker.prototype.handle = async function (...args) {
      load.submits += 1;
      await new Promise<void>((resolve) => cluster.clock.setTimer(delayMs, resolve));
      return await handle.apply(this, args);
    };
    RpcChannel.prototype.begin = function (...args) {
      if (args[0].name === 'flotilla.metadata.leader') load.probes += 1;
      begin.apply(this, args);
    };
    const submits: Promise<unknown>[] = [];
    while (submits.push(work.safe({})) < 50) await advance(100);
    await run(Promise.all(submits));
    return { ...load, connections: [...cluster.endpoint(client).connections()].length };
  }

  for (const [role, connections] of [
    ['follower', 2],
    ['leader', 1],
  ] as const) {
    it(`need no further message, and no connection but the leader's, at a healthy ${role}`, async () => {
      expect(await loadOf(role, 0)).to.deep.equal({ submits: 50, probes: 0, connections });
    });

    it(`add only one probe per second at a ${role} while the leader is slow`, async () => {
      expect(await loadOf(role, 3_000)).to.deep.equal({ submits: 50, probes: 8, connections });
    });
  }

  it('leave only one connection open after they have returned from a substitute', async () => {
    const { cluster, client, watched, work, run, advance } = await watching('relay');
    cluster.pause(watched);
    await run(work.safe({}));
    cluster.resume(watched);
    await advance(15_000);
    expect([...cluster.endpoint(client).connections()]).to.have.length(1);
  });

  it('stay at a paused follower if no other director can be reached', async () => {
    const { cluster, client, directors, watched, work, run, advance, durationMs } = await watching('relay');
    for (const { address } of directors.slice(1)) cluster.network.cut(cluster.endpoint(client).address, address);
    cluster.pause(watched);
    const submit = work.safe({});
    await advance(1_500);
    cluster.resume(watched);
    expect(await run(durationMs(submit))).to.be.below(100);
  });

  it('may have been executed if they fail after a move', async () => {
    const { cluster, watched, work, run } = await watching('relay');
    JobBroker.prototype.handle = () => Promise.reject(RpcError.of('JOBS_FULL', 'no space'));
    cluster.pause(watched);
    expect(await run(work.safe({}).catch((error: unknown) => error))).to.include({ maybeExecuted: true });
  });

  it('do not tie a later key-value request to a director that has died since', async () => {
    const { client, watched, kill, run, advance, durationMs } = await watching('follower');
    kill(watched);
    await advance(6_000);
    expect(await run(durationMs(client.metadata.watch('a').ready()))).to.equal(0);
  });

  it('still move after the client has closed its key-value store', async () => {
    const { client, watched, work, kill, run, durationMs } = await watching('follower');
    await run(client.metadata.put('a', '1'));
    await run(client.metadata.close());
    kill(watched);
    expect(await run(durationMs(work.safe({})))).to.be.below(2_000);
  });
});
