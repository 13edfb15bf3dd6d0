import { expect } from 'chai';
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { batched, defineService, implement, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { jobCluster } from './job-cluster.js';

describe('a job that is not idempotent, and waits on its worker', () => {
  for (const what of ['a batch', 'its schema']) {
    it(`for ${what} runs once elsewhere if the drain times out`, async () => {
      const { cluster, client, run, advance } = await jobCluster();
      const slowCheck = () => new Promise<boolean>((resolve) => cluster.clock.setTimer(10_000, () => resolve(true)));
      const send =
        what === 'a batch'
          ? batched<unknown, number>({ sizeMax: 8, waitMs: 10_000 })
          : batched({ sizeMax: 1, input: v.customAsync(slowCheck) });
      const Mail = defineService('mail', { send });
      const starts: string[] = [];
      const start = (id: string) => cluster.worker(id, [implement(Mail, { send: () => [starts.push(id)] })]);
      const first = start('w1');
      const job = await run(jobs(client).method('mail.send')(1));
      await advance(1_000);
      start('w2');
      await run(first.drain({ timeoutMs: 2_000 }));
      await run(job.result());
      expect(starts).to.deep.equal(['w2']);
    });
  }

  it('for a busy actor fails at its time limit, and never starts', async () => {
    const { cluster, client, operator, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['read:*', 'write:*', 'watch:*']));
    const Till = defineActor('till', { charge: unary<number, void>() });
    const starts: number[] = [];
    function charge(_actor: unknown, ms: number): Promise<void> {
      starts.push(ms);
      return new Promise((resolve) => cluster.clock.setTimer(ms, resolve));
    }
    cluster.worker('w1', [implementActor(Till, { state: () => 0, handlers: { charge } })]);
    await advance(1_000);
    const call = Till.at(client, 'a').charge(9_000, { timeoutMs: 60_000 });
    await cluster.until(() => starts.length === 1);
    const job = await run(jobs(client).service(Till).charge({ key: 'a', input: 3_000 }, { timeoutMs: '2s' }));
    await run(Promise.allSettled([call, job.result()]));
    expect([starts, (await run(job.status()))?.state]).to.deep.equal([[9_000], 'failed']);
  });
});
