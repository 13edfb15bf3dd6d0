import { expect } from 'chai';
import { defineService, implement, unary } from '../../../src/index.js';
import { type JobStatus, jobs } from '../../../src/jobs/index.js';
import { USER_HEADER } from '../../../src/rpc/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, Work } from './job-cluster.js';

const Staff = defineService('staff', {
  badge: unary<void, string>(),
  menu: unary<void, string>(),
  file: unary<void, string>(),
  print: unary<void, string>({ idempotent: true }),
  users: unary<void, unknown[]>(),
});

const namesIn = (list: readonly JobStatus[]) => list.map(({ user, fairnessKey }) => `${user} ${fairnessKey}`);

const staff = implement(Staff, {
  badge: (_input, { fairnessKey }) => `badge of ${fairnessKey}`,
  menu: () => 'soup',
  file: (_input, { peer }) => (peer.may('payroll') ? 'name and salary' : 'name'),
  print: async (_input, parent) =>
    await (await jobs(parent.client).service(Staff).badge(undefined, { id: 'child', parent })).result(),
  users: async (_input, { client }) => namesIn(await jobs(client).service(Staff).badge.list()),
});

/** The options with which a gateway submits. */
const as = (user: string) => ({ fairnessKey: user, headers: { [USER_HEADER]: user } });

async function office() {
  const sim = await jobCluster();
  await sim.run(sim.operator.admin.setAccess('client:*', ['call:*', 'write:*']));
  for (const who of ['client:hr', 'worker:*']) await sim.run(sim.operator.admin.setAccess(who, ['call:*', 'payroll']));
  sim.cluster.worker('office', [staff]);
  const jobsOf = (id: string) => jobs(sim.cluster.client(id)).service(Staff);
  return { ...sim, gateway: jobsOf('gateway'), other: jobsOf('other'), hr: jobsOf('hr') };
}

describe('a child that answers by its fairness key', () => {
  it('is not shared between the users of a gateway', async () => {
    const { gateway, run } = await office();
    const print = async (user: string) => await (await gateway.print(undefined, as(user))).result();
    expect(await run(print('ann'))).to.equal('badge of ann');
    await rejects(run(print('bob')), /has another caller/);
  });
});

describe("an error about another's job", () => {
  it('advises neither its removal nor its result, nor a grant', async () => {
    const { work, cluster, gateway, other, run } = await office();
    const transaction = { do: [{ put: 'order', value: 'paid' }] };
    const foreign = jobs(cluster.client('other')).service(Work);
    await run(work.safe({}, { id: 'a' }));
    for (const [input, options] of [
      [{ ms: 1 }, { id: 'a' }],
      [{}, { id: 'a', transaction }],
    ] as const) {
      await rejects(run(work.safe(input, options)), /remove that job/);
      await rejects(run(work.safe(input, { ...options, ...as('bob') })), /begins with the tenant or user$/);
      await rejects(run(foreign.safe(input, options)), /begins with the tenant or user$/);
    }
    await run((await run(gateway.badge(undefined, { id: 'a', ...as('ann') }))).result());
    const job = other.badge.get('a');
    for (const use of ['result', 'status', 'remove'] as const)
      await rejects(run<unknown>(job[use]()), /^the job is personal(?!.*grant)/);
  });
});

describe("the conflict of a child with another client's job", () => {
  it('advises only another id', async () => {
    const { work, cluster, run, start } = await office();
    start();
    await run(jobs(cluster.client('other')).service(Work).safe({ ms: 1 }, { id: 'a/0' }));
    await rejects(run((await run(work.safe({ children: [{}] }, { id: 'a' }))).result()), /tenant or user$/);
  });
});

describe('the user of a job', () => {
  it('is hidden from other clients and users if the job is personal, or is expected to be', async () => {
    const { client, gateway, other, run } = await office();
    await run((await run(gateway.print(undefined, as('ann')))).result());
    await run(gateway.badge(undefined, { id: 'later', delayMs: '1d', ...as('ann'), fairnessKey: 'acme' }));
    expect(namesIn(await run(gateway.badge.list()))).to.deep.equal(['ann ann', 'ann acme']);
    expect(namesIn(await run(other.badge.list()))).to.deep.equal(['undefined undefined', 'undefined acme']);
    expect((await run(other.badge.get('later').status()))?.user).to.equal(undefined);
    const firstFor = async (user: string) => (await run(client.service(Staff).users(undefined, as(user))))[0];
    expect([await firstFor('ann'), await firstFor('bob')]).to.deep.equal(['ann ann', 'undefined undefined']);
  });

  it('is visible if the job is shared', async () => {
    const { gateway, other, run } = await office();
    await run((await run(gateway.menu(undefined, as('ann')))).result());
    expect(namesIn(await run(other.menu.list()))).to.deep.equal(['ann ann']);
  });
});

describe('a job whose handler has checked a permission that its submitter lacks', () => {
  it('is no duplicate for another client, which can still ask for it by its id', async () => {
    const { other, hr, run } = await office();
    await run(other.file(undefined, { id: 'a', delayMs: '1m' }));
    await rejects(run((await run(hr.file(undefined, { id: 'a' }))).result()), /has another caller/);
    await rejects(run(hr.file(undefined, { id: 'a' })), /has another caller/);
    expect(await run(hr.file.get('a').result())).to.equal('name');
    expect(await run((await run(other.file(undefined, { id: 'a' }))).result())).to.equal('name');
  });

  it("does not affect the method's other jobs", async () => {
    const { other, hr, run } = await office();
    await run((await run(other.file(undefined))).result());
    await run(other.file(undefined, { id: 'later', delayMs: '1d' }));
    expect(await run((await run(hr.file(undefined, { id: 'later' }))).cancel())).to.equal(true);
  });
});
