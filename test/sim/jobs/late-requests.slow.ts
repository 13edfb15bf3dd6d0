import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import type { NodeClient } from '../../../src/client/index.js';
import {
  type ClientInterceptor,
  type ClusterCallOptions,
  defineService,
  implement,
  serverStream,
} from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { Work } from './job-cluster.js';
import { type Watching, watching } from './watched-director.js';

/** The ways in which a follower holds a request back, and delivers it later. */
const DELAYS: Record<string, (setup: Watching, isHeld: boolean) => void> = {
  'is paused': ({ cluster, watched }, isHeld) => cluster[isHeld ? 'pause' : 'resume'](watched),
  'is cut off from the leader': ({ setLinks }, isHeld) => setLinks(isHeld ? 'cut' : 'heal'),
  'is cut off from the client': ({ cluster, client, watched }, isHeld) =>
    cluster.network[isHeld ? 'cut' : 'heal'](cluster.endpoint(client).address, watched.address),
};

for (const [delay, hold] of Object.entries(DELAYS)) {
  describe(`job requests through a follower that ${delay}`, () => {
    it('revive no removed job, and repeat no transaction', async () => {
      const setup = await watching('relay');
      const { client, work, direct, run, advance } = setup;
      const twin = direct();
      await run(twin.once({}, { id: 'duplicate' }));
      hold(setup, true);
      const transaction = { do: [{ put: 'order', value: 'paid' }] };
      const submitted = await run(
        Promise.all([
          work.once({}),
          work.once({}, { id: 'named' }),
          work.once({}, { id: 'duplicate' }),
          work.once({}, { id: 'paid', transaction }),
        ]),
      );
      expect(submitted.map(({ isDuplicate }) => isDuplicate)).to.deep.equal([false, false, true, false]);
      await run(Promise.all(submitted.map(({ id }) => twin.once.get(id).remove())));
      await run(client.metadata.put('order', 'refunded'));
      hold(setup, false);
      await advance(4_000);
      expect(await run(twin.once.list())).to.deep.equal([]);
      expect((await run(client.metadata.get('order')))?.text()).to.equal('refunded');
      expect(setup.warnings.join()).not.to.include('transaction');
      expect(await run(work.once({}, { id: 'named' }))).to.include({ isDuplicate: false });
      expect(await run(twin.once.list())).to.have.length(1);
    });

    it('revive no job that was removed minutes ago, even if connections outlast the delay', async () => {
      const setup = await watching('relay', 'watched', { transport: { idleTimeoutMs: '10m' } });
      const { work, direct, run, advance } = setup;
      const twin = direct();
      hold(setup, true);
      const { id } = await run(work.once({}));
      await run(twin.once.get(id).remove());
      for (let round = 0; round < 3; round += 1) {
        await advance(31_000);
        // Such requests make the leader forget older ones.
        const other = await run(twin.once({}));
        await run(other.remove());
      }
      hold(setup, false);
      await advance(100_000);
      expect(await run(twin.once.list())).to.deep.equal([]);
    });

    it('store nothing after a submit has failed', async () => {
      const setup = await watching('relay');
      const { client, work, direct, run, advance } = setup;
      const twin = direct();
      await run(client.metadata.put('lock', 'held'));
      hold(setup, true);
      const transaction = { if: [{ key: 'lock', exists: false }], do: [{ put: 'order', value: 'paid' }] };
      const error = await run(work.once({}, { transaction }).catch((thrown: unknown) => thrown));
      expect(error).to.include({ reason: 'JOB_CONDITION_FAILED' });
      await run(client.metadata.delete('lock'));
      hold(setup, false);
      await advance(4_000);
      expect(await run(twin.once.list())).to.deep.equal([]);
      expect(await run(client.metadata.get('order'))).to.equal(undefined);
    });

    it('undo nothing after the client has repeated them elsewhere', async () => {
      const setup = await watching('relay');
      const { work, direct, run, advance } = setup;
      const twin = direct();
      const [removed, cancelled] = await run(work.once.all(['removed', 'cancelled'].map((id) => ({ input: {}, id }))));
      hold(setup, true);
      await run(Promise.all([removed!.remove(), cancelled!.cancel(), work.once.configure({ paused: true })]));
      await run(Promise.all([twin.once({}, { id: 'removed' }), twin.once.get('cancelled').retry()]));
      await run(twin.once.configure({ paused: false }));
      hold(setup, false);
      await advance(4_000);
      expect((await run(twin.once.list())).map(({ state }) => state)).to.deep.equal(['waiting', 'waiting']);
      expect(await run(twin.once.configure({}))).to.include({ paused: false });
    });

    it('undo no later submit or change of settings', async () => {
      const setup = await watching('relay');
      const { work, direct, run, advance } = setup;
      const twin = direct();
      await run(work.once({}, { id: 'again' }));
      hold(setup, true);
      // The submit makes the client look for another director.
      const requests = Promise.all([
        work.safe({}),
        work.once.get('again').remove(),
        work.once.configure({ paused: true }),
      ]);
      const later = requests.then(() =>
        Promise.all([twin.once({}, { id: 'again' }), twin.once.configure({ paused: false })]),
      );
      await advance(2_000);
      hold(setup, false);
      await run(later);
      await advance(4_000);
      expect(await run(work.once.get('again').status())).to.include({ state: 'waiting' });
      expect(await run(twin.once.configure({}))).to.include({ paused: false });
    });
  });
}

describe('the submits of one client', () => {
  it('move within 2 s and in their order if its follower dies during a burst', async () => {
    const { watched, work, kill, run, durationMs } = await watching('relay');
    // More than a client sends concurrently.
    const ids = Array.from({ length: 400 }, (_, at) => String(at));
    const submits = ids.map((id) => work.once({}, { id }));
    await run(submits[0]!);
    kill(watched);
    expect(await run(durationMs(Promise.all(submits)))).to.be.within(1_000, 2_000);
    expect((await run(work.once.list({ limit: 1_000 }))).map(({ id }) => id)).to.deep.equal(ids);
  });

  it('stay with a substitute that is slower than their own director, until it has answered them', async () => {
    const { cluster, directors, leader, watched, work, run, advance } = await watching('relay');
    const substitute = directors.find((director) => director !== watched && director !== leader())!;
    cluster.pause(watched);
    const moved = work.once({}, { id: 'moved' });
    await run(moved);
    cluster.resume(watched);
    await advance(4_500);
    cluster.pause(substitute);
    const earlier = work.once({}, { id: 'earlier' });
    await advance(800);
    const later = work.once({}, { id: 'later' });
    await advance(100);
    cluster.resume(substitute);
    await run(Promise.all([earlier, later]));
    expect((await run(work.once.list())).map(({ id }) => id)).to.deep.equal(['moved', 'earlier', 'later']);
  });

  for (const pauseMs of [500, 2_000]) {
    it(`are stored in their order while its follower pauses for ${pauseMs} ms`, async () => {
      const { cluster, watched, work, run, advance } = await watching('relay');
      cluster.clock.setTimer(100, () => cluster.pause(watched));
      cluster.clock.setTimer(100 + pauseMs, () => cluster.resume(watched));
      const submits: Promise<{ readonly id: string }>[] = [];
      // It continues until the client has returned to its follower.
      for (let at = 0; at < 75; at += 1) {
        submits.push(work.once({}, { id: String(at) }));
        await advance(100);
      }
      const submitted = await run(Promise.all(submits));
      const stored = await run(work.once.list({ limit: 1_000 }));
      expect(stored.map(({ id }) => id)).to.deep.equal(submitted.map(({ id }) => id));
    });
  }
});

describe('a request that is sent again', () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  it('stores its job if the duplicate that its first copy has found is gone', async () => {
    const { watched, work, direct, kill, run, advance } = await watching('relay');
    const twin = direct();
    await run(twin.once({}, { id: 'x' }));
    JobBroker.prototype.handle = function (...args) {
      JobBroker.prototype.handle = handle;
      kill(watched);
      return handle.apply(this, args);
    };
    const submit = work.once({}, { id: 'x' });
    await advance(300);
    await run(twin.once.get('x').remove());
    expect(await run(submit)).to.include({ isDuplicate: false });
    expect(await run(twin.once.list())).to.have.length(1);
  });

  it('can be repeated by an interceptor after it has moved and failed', async () => {
    const { cluster, client, watched, kill, run } = await watching('follower');
    const unlockAndRetry: ClientInterceptor<ClusterCallOptions> = (next) => (request) =>
      (next(request) as Promise<unknown>).catch(async () => {
        await client.metadata.delete('lock');
        return await next(request);
      });
    const intercepted = cluster.client('c2', 1, [unlockAndRetry]);
    await run(intercepted.status());
    await run(client.metadata.put('lock', 'held'));
    kill(watched);
    const work = jobs(intercepted).service(Work);
    await run(work.once({}, { transaction: { if: [{ key: 'lock', exists: false }], do: [] } }));
    expect(await run(work.once.list())).to.have.length(1);
  });

  it('leaves a substitute that leads but is out of reach', async () => {
    const { cluster, client, directors, leader, watched, work, run, durationMs } = await watching('follower');
    const { address } = cluster.endpoint(client);
    const other = directors.find((director) => director !== watched && director !== leader())!;
    cluster.network.cut(address, other.address);
    cluster.pause(watched);
    await run(work.once({}));
    cluster.resume(watched);
    cluster.network.cut(address, leader()!.address);
    expect(await run(durationMs(work.once({})))).to.be.below(3_000);
  });

  it("does not set a job's progress back", async () => {
    const { cluster, directors, work, lead, setLinks, start, run, advance } = await watching('follower');
    const Video = defineService('video', { encode: serverStream<null, number>({ idempotent: true }) });
    async function* encode() {
      await pause(cluster.clock, 2_100);
      for (let percent = 10; percent < 100; percent += 10) {
        yield percent;
        await pause(cluster.clock, 200);
      }
      await pause(cluster.clock, 20_000);
    }
    const worker = start(1, [implement(Video, { encode })]);
    await run(work.safe({}));
    await advance(1_000);
    const { id } = await run((worker as unknown as { readonly jobClient: NodeClient }).jobClient.client.status());
    const polled = directors.find((director) => director.id === id)!;
    const other = directors.find((director) => director !== polled)!;
    await lead(other);
    cluster.network.cut(worker.address, other.address);
    const job = await run(
      jobs(cluster.client('c2', directors.indexOf(other) + 1))
        .service(Video)
        .encode(null),
    );
    await advance(2_000);
    setLinks('cut', polled);
    await advance(2_100);
    setLinks('heal', polled);
    await advance(5_000);
    expect(await run(job.status())).to.include({ progress: 90 });
  });
});
