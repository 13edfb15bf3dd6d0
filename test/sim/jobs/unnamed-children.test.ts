import { expect } from 'chai';
import { type CallContext, defineService, implement, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster } from './job-cluster.js';

const Shop = defineService('shop', {
  order: unary<void, void>({ idempotent: true }),
  charge: unary<string, void>(),
  quote: unary<string, void>({ idempotent: true }),
});

/** The first attempt of an order throws after `submitChildren`. */
async function shop(submitChildren: (parent: CallContext) => Promise<unknown>) {
  const sim = await jobCluster('shop');
  const started: string[] = [];
  let attempts = 0;
  const start = (input: string) => void started.push(input);
  async function order(_: unknown, context: CallContext) {
    await submitChildren(context);
    if (++attempts === 1) throw new Error('try again');
  }
  await sim.run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  sim.start(1, [implement(Shop, { order, charge: start, quote: start })]);
  const submit = () => sim.run(jobs(sim.client).service(Shop).order(undefined, { id: 'a' }));
  return { ...sim, started, submit };
}

function child(method: 'charge' | 'quote', input: string, parent: CallContext): Promise<void> {
  return jobs(parent.client)
    .service(Shop)
    [method](input, { parent })
    .then((job) => job.result());
}

describe('a child without an id', () => {
  it('is rejected unless it is known to be idempotent, and nothing of its submit is stored', async () => {
    const errors: string[] = [];
    const { operator, run, submit } = await shop(async (parent) => {
      const all = jobs(parent.client);
      const submits = [
        all.service(Shop).charge('card', { parent }),
        all.service(Shop).charge.all([{ input: 'a', id: 'a' }, { input: 'b' }], { parent }),
        all.method('shop.quote')('by name', { parent }),
      ];
      await Promise.all(
        submits.map((each) => each.catch(({ reason, message }) => errors.push(`${reason} ${message}`))),
      );
    });
    await run((await submit()).result());
    expect(errors).to.have.length(6);
    for (const error of errors)
      expect(error).to.match(/^INPUT_INVALID a child of shop.\w+ needs an id.*jobOf\(context\).id/);
    expect((await run(jobs(operator).queues())).map(({ method }) => method)).to.deep.equal(['shop.order']);
  });

  it('is accepted in a direct call, which has no later attempt', async () => {
    const { client, run, started } = await shop((parent) => child('charge', 'card', parent));
    await rejects(run(client.service(Shop).order(undefined, { waitForReady: true })), /shop.order failed/);
    expect(started).to.deep.equal(['card']);
  });

  it('that is idempotent may have another input in each attempt', async () => {
    const { run, submit, started } = await shop((parent) => child('quote', `at ${jobOf(parent)?.attempt}`, parent));
    await run((await submit()).result());
    expect(started).to.deep.equal(['at 1', 'at 2']);
  });
});
