import { expect } from 'chai';
import { type Actor, defineActor, implementActor } from '../../../src/actors/index.js';
import { pause } from '../../../src/base/index.js';
import {
  batched,
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/index.js';
import { childrenOf, jobs } from '../../../src/jobs/index.js';
import { itemsOf, jobCluster, outcomesOf } from './job-cluster.js';

const Old = defineService('images', {
  thumb: unary<number, string>(),
  group: unary<number, number>(),
  down: serverStream<number, string>(),
  up: clientStream<number, number[]>(),
  both: bidiStream<number, number>(),
  album: unary<string[], string[]>({ idempotent: true }),
});

const Media = defineService('media', {
  thumbnail: unary<number, string>({ concurrency: 1, earlierNames: ['small', 'images.thumb'] }),
  batch: batched<number, number>({ sizeMax: 2, waitMs: 1_000, earlierNames: ['images.group'] }),
  download: serverStream<number, string>({ earlierNames: ['images.down'] }),
  upload: clientStream<number, number[]>({ earlierNames: ['images.up'] }),
  echo: bidiStream<number, number>({ earlierNames: ['images.both'] }),
  gallery: unary<string[], string[]>({ idempotent: true, earlierNames: ['images.album'] }),
});

async function renamed() {
  const sim = await jobCluster('earlier-names');
  const thumbnails = { started: 0, running: 0, runningMax: 0 };
  const media = implement(Media, {
    async thumbnail(ms, { method }) {
      thumbnails.started += 1;
      thumbnails.running += 1;
      thumbnails.runningMax = Math.max(thumbnails.runningMax, thumbnails.running);
      await pause(sim.cluster.clock, ms);
      thumbnails.running -= 1;
      return method;
    },
    batch: (inputs) => inputs.map(() => inputs.length),
    async *download(ms, { method }) {
      yield method;
      await pause(sim.cluster.clock, ms);
    },
    upload: (inputs) => collect(inputs),
    echo: (inputs) => inputs,
    async gallery(ids, context): Promise<string[]> {
      const items = ids.map((id) => ({ id, input: 0 }));
      const children = await jobs(context.client).service(Media).thumbnail.all(items, { parent: context });
      return await Promise.all(children.map((child) => child.result()));
    },
  });
  const grant = async (who: string, ...permissions: string[]) => {
    await sim.run(sim.operator.admin.setAccess(who, permissions));
    await sim.advance(500);
  };
  const deploy = async () => {
    sim.start(1, [media]);
    await sim.advance(2_000);
  };
  const { client } = sim;
  const stubs = {
    old: client.service(Old),
    current: client.service(Media),
    oldJobs: jobs(client).service(Old),
    currentJobs: jobs(client).service(Media),
  };
  return { ...sim, ...stubs, thumbnails, grant, deploy };
}

async function collect<T>(messages: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const message of messages) all.push(message);
  return all;
}

function reasonOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'succeeded',
    ({ reason }) => reason,
  );
}

describe('a method with earlier names', () => {
  it('serves every kind of call under them, and its handler sees the current name', async () => {
    const { client, old, current, run, deploy } = await renamed();
    await deploy();
    expect(await run(old.thumb(0))).to.equal('media.thumbnail');
    expect(await run(client.callWorker('media.small', 0))).to.equal('media.thumbnail');
    expect(await run(collect(old.down(0)))).to.deep.equal(['media.download']);
    expect(await run(old.up([1, 2]))).to.deep.equal([1, 2]);
    expect(await run(collect(old.both([1, 2])))).to.deep.equal([1, 2]);
    expect(await run(Promise.all([old.group(0), current.batch(0)]))).to.deep.equal([2, 2]);
  });

  it('shares its slots among the calls and jobs of all names', async () => {
    const { old, current, oldJobs, currentJobs, thumbnails, run, deploy } = await renamed();
    const stored = await run(oldJobs.thumb.all(itemsOf(5, 100)));
    await deploy();
    for (const method of [oldJobs.thumb, currentJobs.thumbnail])
      stored.push(...(await run(method.all(itemsOf(5, 100)))));
    await run(Promise.all([1, 2, 3].flatMap(() => [old.thumb(100), current.thumbnail(100)])));
    expect(await run(outcomesOf(stored))).to.deep.equal(stored.map(() => 'succeeded'));
    expect(thumbnails).to.include({ started: 21, runningMax: 1 });
  });

  it('does not wait for its own limit per key when it calls itself by an earlier name', async () => {
    const { client, start, run, grant } = await renamed();
    await grant('worker:*', 'call:*');
    const Tree = defineService('tree', {
      walk: unary<number, unknown>({ concurrencyPerKey: 1, earlierNames: ['visit'] }),
    });
    const tree = implement(Tree, {
      walk: (depth, context) => (depth === 0 ? 'leaf' : context.client.callWorker('tree.visit', depth - 1)),
    });
    start(1, [tree]);
    expect(await run(client.service(Tree).walk(2, { fairnessKey: 'acme' }))).to.equal('leaf');
  });

  for (const [permission, outcome] of [
    ['call:images.thumb', 'succeeded'],
    ['call:media.thumbnail', 'succeeded'],
    ['call:media.batch', 'FORBIDDEN'],
  ] as const) {
    it(`has the same outcome under all names with ${permission}`, async () => {
      const { old, current, oldJobs, currentJobs, operator, run, grant, deploy } = await renamed();
      const { id } = await run(oldJobs.thumb(0));
      await grant('client:c1', permission);
      await deploy();
      const results = [
        ...[1, 2].flatMap(() => [old.thumb(100), current.thumbnail(100)]),
        jobs(operator).service(Old).thumb.get(id).result(),
        currentJobs.thumbnail(0).then((job) => currentJobs.thumbnail.get(job.id).result()),
      ];
      expect(await run(Promise.all(results.map(reasonOf)))).to.deep.equal(results.map(() => outcome));
    });
  }

  it('ends a stream only when the permissions for all names are revoked', async () => {
    const { old, advance, grant, deploy } = await renamed();
    await deploy();
    const outcomes: string[] = [];
    void reasonOf(collect(old.down(60_000))).then((reason) => outcomes.push(reason));
    await advance(500);
    await grant('client:c1', 'call:media.*');
    expect(outcomes).to.deep.equal([]);
    await grant('client:c1');
    expect(outcomes).to.deep.equal(['FORBIDDEN']);
  });

  for (const permission of ['call:*', 'call:images.*']) {
    it(`lets a stored parent find its old children and submit new ones with ${permission}`, async () => {
      const { cluster, oldJobs, currentJobs, thumbnails, start, kill, run, grant, deploy } = await renamed();
      await grant('worker:*', permission);
      let hasChild = false;
      const { thumb, album } = Old.methods;
      const before = implement(defineService('images', { thumb, album }), {
        thumb: () => 'old',
        async album(_ids, context): Promise<string[]> {
          await (await jobs(context.client).service(Old).thumb(0, { id: 'b', parent: context })).result();
          hasChild = true;
          return await new Promise(() => undefined);
        },
      });
      const worker = start(1, [before]);
      const parent = await run(oldJobs.album(['a', 'b', 'c']));
      await cluster.until(() => hasChild);
      kill(worker);
      await deploy();
      expect(await run(parent.result())).to.deep.equal(['media.thumbnail', 'old', 'media.thumbnail']);
      expect(thumbnails.started).to.equal(2);
      const children = await run(childrenOf(currentJobs.gallery.get(parent.id)));
      expect(children.map(({ id }) => id)).to.have.members(['a', 'b', 'c']);
    });
  }

  it('finds an old job by its id', async () => {
    const { oldJobs, currentJobs, run, deploy } = await renamed();
    await run(oldJobs.thumb(7, { id: 'a' }));
    expect(await run(currentJobs.thumbnail(7, { id: 'a' }))).to.include({ method: 'images.thumb', isDuplicate: true });
    const job = currentJobs.thumbnail.get('a');
    expect([await run(job.input()), await run(job.cancel()), await run(job.retry())]).to.deep.equal([7, true, true]);
    const result = job.result();
    await deploy();
    expect(await run(result)).to.equal('media.thumbnail');
    await run(job.remove());
    expect(await run(job.status())).to.equal(undefined);
    expect(await run(reasonOf(job.result()))).to.equal('JOB_UNKNOWN');
  });

  it("keeps an actor's state while old and new workers run", async () => {
    const { client, start, run, advance, grant } = await renamed();
    await grant('worker:*', '*');
    const Before = defineActor('counter', { inc: unary<void, number>() });
    const After = defineActor('counter', { add: unary<void, number>({ earlierNames: ['inc'] }) });
    const add = async (actor: Actor<number>) => {
      await actor.save(actor.state + 1);
      return actor.state;
    };
    start(1, [implementActor(Before, { state: () => 0, handlers: { inc: add } })]);
    start(1, [implementActor(After, { state: () => 0, handlers: { add } })]);
    await advance(5_000);
    for (const key of ['a', 'b', 'c', 'd']) {
      const calls = [Before.at(client, key).inc, After.at(client, key).add];
      for (const [at, call] of [...calls, ...calls].entries()) expect(await run(call(undefined))).to.equal(at + 1);
    }
  });

  it('fails at startup for a name that is taken or invalid', async () => {
    const { start } = await renamed();
    const cases = [
      [['b'], 'also names the method s.b'],
      [['c'], 'also names the method s.a'],
      [['work.once'], 'also names the method work.once'],
      [['a'], 'repeats the name s.a'],
      [['x', 's.x'], 'repeats the name s.x'],
      [['flotilla.jobs.submit'], 'reserved'],
      [['images.*'], 'not the name of a method'],
      [[''], 'not the name of a method'],
      ['x', 'must be a list'],
      [[7], 'must be a list'],
    ] as const;
    for (const [names, message] of cases) {
      const service = defineService('s', {
        a: unary({ earlierNames: names as never }),
        b: unary({ earlierNames: ['c'] }),
      });
      expect(() => start(1, [implement(service, { a: () => 1, b: () => 2 })])).to.throw(message);
    }
    const Moved = defineActor('counter', { add: unary({ earlierNames: ['tally.add'] }) });
    expect(() => implementActor(Moved, { state: () => 0, handlers: { add: () => 1 } })).to.throw('stored by type');
  });
});
