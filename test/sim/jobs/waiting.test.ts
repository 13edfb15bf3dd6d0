import { expect } from 'chai';
import { type CallContext, defineService, implement, RpcError, unary } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { rejects } from '../../support/rejects.js';
import { jobCluster, shared, Work } from './job-cluster.js';

const Shop = defineService('shop', { order: unary<string, unknown>() });
const { handle } = JobBroker.prototype;

/** Counts the polls that reach the leader, and fails them while `error` is set. */
function watchPolls() {
  const polls = { count: 0, error: undefined as RpcError | undefined };
  JobBroker.prototype.handle = async function (request, ...rest) {
    if (request.operation === 'wait') {
      polls.count += 1;
      if (polls.error !== undefined) throw polls.error;
    }
    return await handle.call(this, request, ...rest);
  };
  return polls;
}

/** A cluster with a worker whose handler may use jobs, and with the shared, delayed job `later`. */
async function shopCluster(order: (id: string, context: CallContext) => Promise<unknown>) {
  const parts = await jobCluster();
  const { operator, client, work, run, start, advance } = parts;
  await run(operator.admin.setAccess('worker:*', ['call:*']));
  const worker = start(1, [implement(Shop, { order })], shared(Work));
  const later = await run(work.safe({}, { id: 'later', delayMs: '1h' }));
  await advance(1_000);
  return { ...parts, worker, later, order: client.service(Shop).order };
}

function jobIn({ client }: CallContext, id: string) {
  return jobs(client).service(Work).safe.get(id);
}

function outcomeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'ok',
    (error: RpcError) => error.reason,
  );
}

describe('the wait for a job', () => {
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  it('outlasts every transient error, without a busy loop', async () => {
    const { work, run, start, advance } = await jobCluster();
    const polls = watchPolls();
    const [job, stream] = await run(Promise.all([work.safe({}), work.steps(1)]));
    const outcomes = Promise.all([job.result(), stream.progress().next()].map(outcomeOf));
    const reasons = ['OVERLOADED', 'DRAINING', 'STARTING', 'DEADLINE', 'CLOSED', 'DISK_FULL', 'KV_FULL'] as const;
    for (const reason of reasons) {
      polls.count = 0;
      polls.error = RpcError.of(reason, 'not now');
      await advance(25_000);
      expect(polls.count, reason).to.be.within(1, 150);
    }
    polls.error = undefined;
    start();
    expect(await run(outcomes)).to.deep.equal(['ok', 'ok']);
  });

  it('ends at a permanent error, with its signal, and with its client', async () => {
    const { client, work, run, advance } = await jobCluster();
    const polls = watchPolls();
    const job = await run(work.safe({}));
    polls.error = RpcError.of('INPUT_INVALID', 'never');
    const rejected = await run(Promise.all([job.result(), job.result()].map(outcomeOf)));
    expect(rejected).to.deep.equal(['INPUT_INVALID', 'INPUT_INVALID']);
    polls.error = RpcError.of('DISK_FULL', 'not now');
    const controller = new AbortController();
    const aborted = job.result({ signal: controller.signal });
    const closed = outcomeOf(job.result());
    await advance(1_000);
    controller.abort();
    await rejects(run(aborted), /the wait has ended, but not the job/, 'CANCELLED');
    await run(client.close());
    expect(await run(closed)).to.equal('CLOSED');
  });

  it('gets results that exceed rpc.messageBytesMax only together, and fails only for its own job', async () => {
    const { work, run, start, advance } = await jobCluster('sizes', 1, { rpc: { messageBytesMax: 8_192 } });
    start();
    const all = await run(work.safe.all(Array(9).fill({ input: { resultBytes: 3_000 } })));
    await advance(5_000);
    const oversized = work.safe.get('x'.repeat(9_000));
    const outcomes = await run(Promise.all([oversized, ...all].map((job) => outcomeOf(job.result()))));
    expect(outcomes).to.deep.equal(['MESSAGE_TOO_LARGE', ...Array(9).fill('ok')]);
  });

  it('shares a few polls among all handlers of a node, and ends with its own call', async () => {
    const ended: string[] = [];
    const { order, advance } = await shopCluster(async (id, context) =>
      ended.push(await outcomeOf(jobIn(context, id).result())),
    );
    const polls = watchPolls();
    const controller = new AbortController();
    for (let call = 0; call < 50; call++) {
      void outcomeOf(order('later', { timeoutMs: 10_000 }));
      void outcomeOf(order('later', { timeoutMs: 0, signal: controller.signal }));
      await advance(10);
    }
    polls.count = 0;
    await advance(2_000);
    expect(polls.count).to.be.within(1, 20);
    await advance(10_000);
    expect(ended.splice(0)).to.deep.equal(Array(50).fill('DEADLINE'));
    controller.abort();
    await advance(100);
    expect(ended).to.deep.equal(Array(50).fill('CANCELLED_BY_CALLER'));
    polls.count = 0;
    await advance(5_000);
    expect(polls.count).to.equal(0);
  });

  it('outlasts an outage during which a node uses its client for the first time', async () => {
    const { order, worker, later, run, advance, setConnected } = await shopCluster((id, context) =>
      outcomeOf(jobIn(context, id).result()),
    );
    setConnected(worker, false);
    const outcome = order('later', { timeoutMs: 0 });
    await advance(45_000);
    setConnected(worker, true);
    await run(later.cancel());
    expect(await run(outcome)).to.equal('JOB_CANCELLED');
  });
});

describe('a handler whose call has ended', () => {
  it('can cancel and remove jobs, but not start any', async () => {
    const outcomes: string[] = [];
    const { order, later, run, advance } = await shopCluster(async (id, context) => {
      const job = jobIn(context, id);
      const submit = () => jobs(context.client).service(Work).safe({});
      for (const step of [() => job.result(), () => job.cancel(), () => job.retry(), submit, () => job.remove()]) {
        outcomes.push(await outcomeOf(step()));
      }
    });
    void outcomeOf(order('later', { timeoutMs: 1_000 }));
    await advance(2_000);
    expect(outcomes).to.deep.equal(['DEADLINE', 'ok', 'DEADLINE', 'DEADLINE', 'ok']);
    expect(await run(later.status())).to.equal(undefined);
  });
});
