import { expect } from 'chai';
import { type CallContext, defineService, implement, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';
import { jobCluster, outcomesOf } from './job-cluster.js';

const Shop = defineService('shop', {
  order: unary<void, void>({ idempotent: true }),
  charge: unary<string, void>(),
  quote: unary<string, void>({ idempotent: true }),
});

/** The first attempt of an order ends as `firstEnd` says, after `submitChildren`. */
async function shop(
  submitChildren: (parent: CallContext) => Promise<unknown>,
  firstEnd: 'throws' | 'hangs' = 'throws',
) {
  const sim = await jobCluster('shop', firstEnd === 'hangs' ? 3 : 1);
  const started: string[] = [];
  let attempts = 0;
  const start = (input: string) => void started.push(input);
  async function order(_: unknown, context: CallContext) {
    await submitChildren(context);
    if (++attempts > 1) return;
    if (firstEnd === 'hangs') await new Promise(() => undefined);
    throw new Error('try again');
  }
  await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  const startWorker = () => sim.start(1, [implement(Shop, { order, charge: start, quote: start })]);
  const submit = () => sim.run(jobs(sim.client).service(Shop).order(undefined, { id: 'a' }));
  return { ...sim, started, worker: startWorker(), startWorker, submit };
}

function child(method: 'charge' | 'quote', input: string, parent: CallContext): Promise<void> {
  return jobs(parent.client)
    .service(Shop)
    [method](input, { parent })
    .then((job) => job.result());
}

describe('a child without an id', () => {
  it('that is not idempotent runs once for each submit of an attempt, and not again for the next attempt', async () => {
    const { run, submit, started } = await shop(async (parent) => {
      for (const input of ['same', 'same']) await child('charge', input, parent);
      const all = await jobs(parent.client)
        .method('shop.charge')
        .all([{ input: 'b' }, { input: 'c' }], { parent });
      await outcomesOf(all);
    });
    await run((await submit()).result());
    expect(started).to.have.members(['same', 'same', 'b', 'c']);
  });

  it("is not repeated after the loss of its parent's worker and of the leader", async () => {
    const sim = await shop((parent) => child('charge', 'card', parent), 'hangs');
    const job = await sim.submit();
    await sim.advance(2_000);
    sim.startWorker();
    await sim.advance(1_000);
    for (const node of [sim.worker, sim.leader()!]) sim.kill(node);
    await sim.run(job.result());
    expect(sim.started).to.deep.equal(['card']);
  });

  it('conflicts with another input in the next attempt, however often that tries', async () => {
    const { run, submit, started } = await shop((parent) => {
      const charge = () => child('charge', `at ${jobOf(parent)?.attempt}`, parent);
      return charge().catch(charge);
    });
    expect([await run(outcomesOf([await submit()])), started]).to.deep.equal([['JOB_ID_CONFLICT'], ['at 1']]);
  });

  it('is found although only one attempt has had a rejected submit', async () => {
    const { run, submit, started } = await shop(async (parent) => {
      const rejected = { parent, attempts: 1_001 };
      if (jobOf(parent)?.attempt === 1)
        await Promise.allSettled([jobs(parent.client).service(Shop).charge('', rejected)]);
      await child('charge', 'card', parent);
    });
    await run((await submit()).result());
    expect(started).to.deep.equal(['card']);
  });

  it("is new work for a later job with its parent's id", async () => {
    const { run, submit, started } = await shop((parent) => child('charge', 'card', parent));
    for (const _ of [1, 2]) {
      const job = await submit();
      await run(job.result().then(() => job.remove()));
    }
    expect(started).to.deep.equal(['card', 'card']);
  });

  it('that is idempotent may have another input in each attempt', async () => {
    const { run, submit, started } = await shop((parent) => child('quote', `at ${jobOf(parent)?.attempt}`, parent));
    await run((await submit()).result());
    expect(started).to.deep.equal(['at 1', 'at 2']);
  });
});
