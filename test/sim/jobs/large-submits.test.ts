import { expect } from 'chai';
import { StagedJobs } from '../../../src/jobs/broker/staged-jobs.js';
import { directorsOf } from '../../../src/jobs/directors.js';
import { jobs } from '../../../src/jobs/index.js';
import { jobCluster, Work } from './job-cluster.js';

const items = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ id: `${at}`, input: { data: Buffer.alloc(500_000, at) } }));

describe('a submit that exceeds one message', () => {
  const { add } = StagedJobs.prototype;
  afterEach(() => {
    StagedJobs.prototype.add = add;
  });

  it('stores all its jobs in order', async () => {
    const { work, run } = await jobCluster();
    const submitted = await run(work.safe.all(items(20)));
    expect(submitted.map(({ isDuplicate }) => isDuplicate)).to.deep.equal(Array(20).fill(false));
    expect((await run(work.safe.list())).map(({ id }) => id)).to.deep.equal(items(20).map(({ id }) => id));
  });

  it('stores nothing with a transaction, which has to fit into one command with its jobs', async () => {
    const { work, run, client } = await jobCluster();
    const submit = work.safe.all(items(10), { transaction: { do: [{ put: 'k', value: 'v' }] } });
    expect(await run(submit.catch((thrown) => thrown))).to.include({ reason: 'KV_TOO_LARGE', maybeExecuted: false });
    expect([await run(work.safe.list()), await run(client.metadata.get('k'))]).to.deep.equal([[], undefined]);
  });

  it('stores none if the last one is rejected', async () => {
    const { work, run } = await jobCluster();
    await run(work.safe({}, { id: '9' }));
    const error = await run(work.safe.all(items(10)).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'JOB_ID_CONFLICT', maybeExecuted: false });
    expect(await run(work.safe.list())).to.have.length(1);
  });

  it('stores none beyond the quota, and leaves that free', async () => {
    const { work, run } = await jobCluster('quota', 1, { metadata: { jobBytesMax: '8MiB' } });
    const error = await run(work.safe.all(items(20)).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'JOBS_FULL', maybeExecuted: false });
    expect(await run(work.safe.list())).to.have.length(0);
    expect(await run(work.safe.all(items(11)))).to.have.length(11);
  });

  it('frees the quota when its client has given up', async () => {
    const { work, run, advance } = await jobCluster('abandoned', 1, { metadata: { jobBytesMax: '8MiB' } });
    const abandoned = new AbortController();
    StagedJobs.prototype.add = function (request, peer) {
      add.call(this, request, peer);
      if (request.part === 9) abandoned.abort();
    };
    const error = await run(work.safe.all(items(11), { signal: abandoned.signal }).catch((thrown) => thrown));
    expect(error).to.include({ reason: 'CANCELLED_BY_CALLER', maybeExecuted: false });
    expect(await run(work.safe.all(items(7)).catch((thrown) => thrown))).to.include({ reason: 'JOBS_FULL' });
    await advance(31_000);
    expect(await run(work.safe.all(items(7)))).to.have.length(7);
  });

  it('leaves other submitters their share, however many are unfinished', async () => {
    const { client, operator, run } = await jobCluster('shares', 1, { metadata: { jobBytesMax: '8MiB' } });
    const part = { method: 'work.safe', part: 0, jobs: [{ id: 'a', input: Buffer.alloc(500_000) }] };
    const staged = Array.from({ length: 20 }, (_, at) => directorsOf(client).stage({ ...part, upload: `${at}` }));
    const outcomes = await run(Promise.allSettled(staged));
    expect(outcomes.filter(({ status }) => status === 'fulfilled')).to.have.length(12);
    expect(await run(jobs(operator).service(Work).safe.all(items(3)))).to.have.length(3);
  });

  it('is sent again to a new leader', async () => {
    const { work, run, kill, leader } = await jobCluster('new leader', 3);
    StagedJobs.prototype.add = function (request, peer) {
      add.call(this, request, peer);
      if (request.part < 4) return;
      StagedJobs.prototype.add = add;
      kill(leader()!);
    };
    await run(work.safe.all(items(10)));
    expect(await run(work.safe.list())).to.have.length(10);
  });
});
