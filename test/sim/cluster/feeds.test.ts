import { getEventListeners, once } from 'node:events';
import { Readable } from 'node:stream';
import { types } from 'node:util';
import { expect } from 'chai';
import { jobCluster } from '../jobs/job-cluster.js';

describe("the library's feeds", () => {
  let parts: Awaited<ReturnType<typeof jobCluster>>;
  const feeds: Record<string, (options: { signal: AbortSignal }) => AsyncGenerator<unknown, void, undefined>> = {
    'metadata.watch': (options) => parts.operator.metadata.watch({ prefix: 'a/' }, options)[Symbol.asyncIterator](),
    'watch.batches': (options) => parts.operator.metadata.watch({ prefix: 'a/' }, options).batches(),
    'election.observe': (options) => parts.operator.metadata.election('leader').observe(options),
    'registry.watch': (options) => parts.client.registry.watch(options),
    'job.progress': (options) => parts.work.steps.get('later').progress(options),
  };

  before(async () => {
    parts = await jobCluster();
    parts.start();
    parts.start();
    await parts.run(parts.work.steps(1, { id: 'later', delayMs: '24h' }));
    await parts.advance(1_000);
  });

  for (const [name, open] of Object.entries(feeds)) {
    for (const waitMs of [0, 100]) {
      it(`${name} ends at return() ${waitMs === 0 ? 'while it starts' : 'while it is quiet'}`, async () => {
        const { signal } = new AbortController();
        const feed = open({ signal });
        expect(types.isGeneratorObject(feed)).to.equal(true);
        const reads = Promise.all([feed.next(), feed.next(), feed.next()]);
        if (waitMs > 0) await parts.advance(waitMs);
        await parts.cluster.run(feed.return(), 10);
        expect((await reads)[2]).to.deep.equal({ value: undefined, done: true });
        expect(getEventListeners(signal, 'abort')).to.have.length(0);
      });
    }

    it(`${name} ends when its Readable is destroyed with an error`, async () => {
      const { signal } = new AbortController();
      const readable = Readable.from(open({ signal })).resume();
      await parts.advance(100);
      const error = new Error('the destination has failed');
      expect(await once(readable.destroy(error), 'error')).to.deep.equal([error]);
      expect(getEventListeners(signal, 'abort')).to.have.length(0);
    });
  }

  it('a watch that is ready ends at return() before its first next()', async () => {
    const { signal } = new AbortController();
    const watch = parts.operator.metadata.watch({ prefix: 'a/' }, { signal });
    await parts.run(watch.ready());
    await watch.batches().return();
    expect(getEventListeners(signal, 'abort')).to.have.length(0);
  });

  it('a watch drops the rest of a batch at an abort, and its revision does not cover that', async () => {
    const { metadata } = parts.operator;
    for (const key of ['b/1', 'b/2']) await parts.run(metadata.put(key, ''));
    const controller = new AbortController();
    const watch = metadata.watch({ prefix: 'b/' }, { fromRevision: 1, signal: controller.signal });
    const events = watch[Symbol.asyncIterator]();
    const { value } = await parts.run(events.next());
    controller.abort();
    expect(await parts.run(events.next())).to.include({ done: true });
    expect(value).to.include({ key: 'b/1', revision: watch.revision });
  });

  it('deliver no unread changes after an abort', async () => {
    const { operator, work, run, advance } = parts;
    const controller = new AbortController();
    const { signal } = controller;
    const leadership = await run(operator.metadata.election('leader').campaign('0'));
    const ending = ['watch.batches', 'election.observe', 'registry.watch'].map((name) => feeds[name]!({ signal }));
    const progress = (await run(work.steps(9))).progress({ signal });
    for (const feed of [...ending, progress]) void feed.next();
    for (let change = 1; change <= 4; change++) {
      await advance(1_000);
      await run(Promise.all([operator.metadata.put('a/1', ''), leadership.proclaim(`${change}`)]));
    }
    controller.abort();
    for (const feed of ending) expect(await run(feed.next())).to.include({ done: true });
    expect(await run(progress.next().catch(({ code }) => code))).to.equal('CANCELLED');
  });
});
