import { expect } from 'chai';
import * as fc from 'fast-check';
import type { MetadataWatch } from '../../../../src/metadata/index.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';

/** Collects the events of a watch. */
class Reader {
  readonly told: string[] = [];
  readonly ended: Promise<unknown>;

  constructor(watch: MetadataWatch) {
    this.ended = this.read(watch);
    this.ended.catch(() => undefined);
  }

  private async read(watch: MetadataWatch): Promise<void> {
    for await (const { type, key, revision, entry } of watch) {
      this.told.push(type === 'put' ? `${revision} ${key}=${entry?.text()}` : `${revision} -${key}`);
    }
  }
}

// The first write of an identity takes one more revision, for the record of its owner number.
describe('metadata watches', () => {
  let cluster: MetadataCluster;
  let client: TestClient;
  beforeEach(() => {
    cluster = new MetadataCluster();
    client = cluster.connect();
  });
  afterEach(() => cluster.close());
  const put = (key: string, value: string) => cluster.run(cluster.leader.metadata.put(key, value));

  for (const where of ['client', 'director'] as const) {
    it(`of a ${where} deliver what changes after they have begun`, async () => {
      const metadata = where === 'client' ? client.metadata : cluster.follower.metadata;
      await put('a/1', 'before');
      const watch = metadata.watch({ prefix: 'a/' });
      expect(await cluster.run(watch.ready())).to.equal(2);
      const reader = new Reader(watch);
      await put('a/1', '1');
      await put('b', 'other');
      await cluster.run(metadata.txn({ do: [{ put: 'a/2', value: '2' }, { delete: 'a/1' }] }));
      await cluster.clock.advance(100);
      expect(reader.told).to.deep.equal(['3 a/1=1', '6 -a/1', '6 a/2=2']);
      expect(watch.revision).to.equal(6);
      await cluster.run(watch.close());
      await cluster.run(reader.ended);
      await cluster.clock.advance(100);
      expect(cluster.directors.map(({ store }) => store.machine.watchCount)).to.deep.equal([0, 0, 0]);
    });

    it(`of a ${where} deliver the history from a revision on, with previous values if asked for`, async () => {
      const metadata = where === 'client' ? client.metadata : cluster.follower.metadata;
      for (const value of ['1', '2', '3']) await put('k', value);
      const events: (string | undefined)[] = [];
      const read = async (): Promise<void> => {
        for await (const { previous } of metadata.watch('k', { fromRevision: 3, withPrevious: true })) {
          events.push(previous?.text());
          if (events.length === 2) return;
        }
      };
      await cluster.run(read());
      expect(events).to.deep.equal(['1', '2']);
      await cluster.clock.advance(100);
      expect(cluster.directors.map(({ store }) => store.machine.watchCount)).to.deep.equal([0, 0, 0]);
    });

    it(`of a ${where} end with an error that has the oldest revision when the history does not reach back`, async () => {
      const metadata = where === 'client' ? client.metadata : cluster.follower.metadata;
      for (const value of ['1', '2', '3']) await put('k', value);
      await cluster.run(metadata.compact(3));
      const error = await cluster.failure(
        metadata
          .watch('k', { fromRevision: 2 })
          .ready()
          .then(() => undefined),
      );
      expect(error.reason).to.equal('KV_COMPACTED');
    });
  }

  it('deliver every event once, while directors come and go', async () => {
    await fc.assert(
      fc.property(
        fc.array(
          fc.record({
            director: fc.nat(2),
            what: fc.constantFrom('cut', 'cutOff', 'lag', 'none'),
            lastsMs: fc.integer({ min: 1, max: 12_000 }),
            puts: fc.integer({ min: 1, max: 5 }),
          }),
          { minLength: 1, maxLength: 8 },
        ),
        fc.boolean(),
        async (troubles, fromNow) => {
          const world = new MetadataCluster();
          const reading = world.connect();
          const writing = world.connect();
          const watch = reading.metadata.watch({ prefix: '' }, fromNow ? {} : { fromRevision: 1 });
          await world.run(watch.ready());
          const reader = new Reader(watch);
          const expected: string[] = [];
          let revision = 1;
          for (const { director, what, lastsMs, puts } of troubles) {
            const { group } = world.director(director);
            if (what === 'cut') world.cut(reading, [world.director(director)]);
            if (what === 'lag') group.isLagging = true;
            if (what === 'cutOff' && director !== 0) group.isCutOff = true;
            for (let count = 0; count < puts; count += 1) {
              revision += 1;
              expected.push(`${revision} k=${revision}`);
              const isLeaderSlow = what === 'lag' && director === 0;
              const write = writing.metadata.put('k', String(revision), { timeoutMs: 300_000 });
              if (isLeaderSlow) group.isLagging = false;
              await world.run(write);
            }
            await world.clock.advance(lastsMs);
            world.heal(reading);
            group.isLagging = false;
            group.isCutOff = false;
          }
          await world.clock.advance(60_000);
          expect(reader.told).to.deep.equal(expected);
          await world.close();
        },
      ),
      { numRuns: 25 },
    );
  });

  it('continue after the last reported revision, not after the last event', async () => {
    await put('k', '1');
    const watch = client.metadata.watch('k', { fromRevision: 1 });
    const reader = new Reader(watch);
    await cluster.clock.advance(100);
    for (let at = 0; at < 5; at += 1) await put('other', String(at));
    await cluster.clock.advance(3_000);
    expect(watch.revision).to.equal(7);
    for (const director of cluster.directors) cluster.cut(client, [director]);
    await cluster.run(cluster.leader.metadata.compact(7));
    cluster.heal(client);
    await put('k', '2');
    await cluster.clock.advance(60_000);
    expect(reader.told).to.deep.equal(['2 k=1', '8 k=2']);
  });

  it('keep no events for a slow reader, and report when it has missed some', async () => {
    const watch = client.metadata.watch({ prefix: '' });
    await cluster.run(watch.ready());
    const value = 'x'.repeat(200_000);
    for (let at = 0; at < 60; at += 1) await put(`k${at % 5}`, value);
    await cluster.run(cluster.leader.metadata.compact(61));
    await put('k', 'last');
    const reader = new Reader(watch);
    const error = await cluster.failure(reader.ended as Promise<unknown>);
    expect(error.reason).to.equal('KV_COMPACTED');
    expect(error.details).to.deep.equal({ oldestRevision: 62 });
    // Events that were already sent are delivered in order, and nothing after them.
    expect(reader.told.length).to.be.within(1, 50);
    expect(reader.told.map((line) => Number(line.split(' ')[0]))).to.deep.equal(reader.told.map((_, at) => at + 2));
  });

  it('deliver a revision as a whole even if it is larger than a message', async () => {
    const reader = new Reader(client.metadata.watch({ prefix: '' }, { fromRevision: 1, withPrevious: true }));
    const value = 'x'.repeat(100_000);
    const ops = Array.from({ length: 28 }, (_, at) => ({ put: `k${at}`, value }));
    for (let round = 0; round < 2; round += 1) await cluster.run(client.metadata.txn({ do: ops }));
    const batches: number[] = [];
    const read = async (): Promise<void> => {
      const watch = client.metadata.watch({ prefix: '' }, { fromRevision: 1, withPrevious: true });
      for await (const { events } of watch.batches()) {
        batches.push(events.length);
        if (events.some(({ revision }) => revision === 3)) return;
      }
    };
    await cluster.run(read());
    expect(batches.every((length) => length % 28 === 0)).to.equal(true);
    await cluster.clock.advance(1_000);
    expect(reader.told).to.have.length(56);
  });

  it('are rejected for reserved keys', async () => {
    const error = await cluster.failure(client.metadata.watch({ prefix: '\u0000registry/' }).ready());
    expect(error.reason).to.equal('KV_RESERVED');
  });

  it('are rejected for keys above the maximum length, because the director would store them', async () => {
    const error = await cluster.failure(client.metadata.watch({ prefix: 'a'.repeat(5_000) }).ready());
    expect(error.reason).to.equal('KV_TOO_LARGE');
  });

  it('end when their signal is aborted or the client closed', async () => {
    const abort = new AbortController();
    const readers = [
      new Reader(client.metadata.watch({ prefix: '' }, { signal: abort.signal })),
      new Reader(client.metadata.watch({ prefix: '' })),
    ];
    await cluster.clock.advance(100);
    abort.abort();
    await cluster.run(readers[0]?.ended as Promise<unknown>);
    await cluster.run(client.metadata.close());
    await cluster.run(readers[1]?.ended as Promise<unknown>);
  });

  it('keep no events at the director once these are sent', async () => {
    await cluster.run(client.metadata.put('a', '1'));
    const { machine } = cluster.leader.store;
    const watch = machine.watch.bind(machine);
    const read: (readonly unknown[])[] = [];
    machine.watch = (...args) => {
      const made = watch(...args);
      const poll = made.poll.bind(made);
      made.poll = (...limits) => {
        const answer = poll(...limits);
        if (answer.type === 'events' && answer.events.length > 0) read.push(answer.events);
        return answer;
      };
      return made;
    };
    const only = cluster.connect([cluster.leader]);
    const reader = new Reader(only.metadata.watch('a', { fromRevision: 1 }));
    await cluster.clock.advance(100);
    expect(reader.told).to.deep.equal(['2 a=1']);
    expect(read).to.deep.equal([[]]);
  });

  it('do not block the director while they deliver a long history', async () => {
    for (let at = 0; at < 12_000; at += 1) {
      cluster.leader.store.execute({
        type: 'put',
        key: at % 4_000 === 0 ? 'wanted' : 'other',
        value: Buffer.from(String(at)),
        lease: 0,
        returnPrevious: false,
      });
    }
    await cluster.clock.advance(100);
    const reader = new Reader(client.metadata.watch('wanted', { fromRevision: 1 }));
    await cluster.clock.advance(100);
    expect(reader.told).to.deep.equal(['1 wanted=0', '4001 wanted=4000', '8001 wanted=8000']);
  });
});
