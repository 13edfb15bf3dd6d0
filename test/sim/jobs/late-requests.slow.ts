import { expect } from 'chai';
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
      const setup = await watching('follower');
      const { client, work, direct, run, advance } = setup;
      const operator = direct();
      await run(operator.once({}, { id: 'duplicate' }));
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
      await run(Promise.all(submitted.map(({ id }) => operator.once.get(id).remove())));
      await run(client.metadata.put('order', 'refunded'));
      hold(setup, false);
      await advance(4_000);
      expect(await run(operator.once.list())).to.deep.equal([]);
      expect((await run(client.metadata.get('order')))?.text()).to.equal('refunded');
      expect(setup.warnings.join()).not.to.include('transaction');
      expect(await run(work.once({}, { id: 'named' }))).to.include({ isDuplicate: false });
      expect(await run(operator.once.list())).to.have.length(1);
    });

    it('undo no later submit or change of settings', async () => {
      const setup = await watching('follower');
      const { work, direct, run, advance } = setup;
      const operator = direct();
      const job = await run(work.once({}, { id: 'again' }));
      hold(setup, true);
      // The submit makes the client look for another director.
      const requests = Promise.all([work.safe({}), job.remove(), work.once.configure({ paused: true })]);
      const later = requests.then(() =>
        Promise.all([operator.once({}, { id: 'again' }), operator.once.configure({ paused: false })]),
      );
      await advance(2_000);
      hold(setup, false);
      await run(later);
      await advance(4_000);
      expect(await run(job.status())).to.include({ state: 'waiting' });
      expect(await run(operator.once.configure({}))).to.include({ paused: false });
    });
  });
}

describe('the submits of one client', () => {
  it('move within 2 s and in their order if its follower dies during a burst', async () => {
    const { watched, work, kill, run, durationMs } = await watching('follower');
    // More than a client sends concurrently.
    const ids = Array.from({ length: 400 }, (_, at) => String(at));
    const submits = ids.map((id) => work.once({}, { id }));
    await run(submits[0]!);
    kill(watched);
    expect(await run(durationMs(Promise.all(submits)))).to.be.within(1_000, 2_000);
    expect((await run(work.once.list({ limit: 1_000 }))).map(({ id }) => id)).to.deep.equal(ids);
  });

  it('stay with a substitute that is slower than their own director, until it has answered them', async () => {
    const { cluster, client, directors, leader, watched, work, run, advance } = await watching('follower');
    const substitute = directors.find((director) => director !== watched && director !== leader())!;
    // The leader cannot be the substitute.
    cluster.network.cut(cluster.endpoint(client).address, leader()!.address);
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
      const { cluster, watched, work, run, advance } = await watching('follower');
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
