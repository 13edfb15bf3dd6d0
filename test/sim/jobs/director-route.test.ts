import { expect } from 'chai';
import { anyDirectorAt } from '../../../src/discovery/index.js';
import { RpcError } from '../../../src/index.js';
import { JobBroker } from '../../../src/jobs/broker/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { registrationOf } from '../cluster/simulated-cluster.js';
import { Work } from './job-cluster.js';
import { watching } from './watched-director.js';

describe("a client's connections to the directors", () => {
  const { handle } = JobBroker.prototype;
  afterEach(() => {
    JobBroker.prototype.handle = handle;
  });

  it('do not grow while the leader rejects its jobs as overloaded', async () => {
    const { cluster, client, watched, leader, work, run, advance } = await watching('follower');
    JobBroker.prototype.handle = () => Promise.reject(RpcError.of('OVERLOADED', 'at capacity'));
    const submit = work.once({});
    await advance(2_000);
    const ports = [...cluster.endpoint(client).connections()].map(({ remote }) => remote.port);
    expect(ports).to.deep.equal([watched.address.port, leader()!.address.port]);
    JobBroker.prototype.handle = handle;
    await run(submit);
  });

  it('do not include a leader that was removed while the client wrote to it', async () => {
    const { cluster, operator, start, leader, run, advance } = await watching('follower');
    await run(grantToWorkers(operator.admin, ['write:*']));
    const worker = start();
    await run(worker.ready(10_000));
    const { metadata } = await run(worker.client());
    await run(metadata.put('key', 'first'));
    await advance(100);
    const removed = leader()!;
    const isHeld = () => registrationOf(worker).directors.channels.isInUse(anyDirectorAt(removed.address));
    expect(isHeld()).to.equal(true);
    const calls: Promise<unknown>[] = [operator.admin.removeDirector(removed.id)];
    for (let count = 0; count < 20; count += 1) {
      calls.push(metadata.put('key', 'later'));
      await advance(1);
    }
    await run(Promise.all(calls));
    await cluster.until(() => !isHeld(), 20_000);
  });
});

describe('the client of a worker', () => {
  it('ends its calls to the directors when it is closed, although the worker keeps the connections', async () => {
    const { cluster, directors, operator, start, run, advance, durationMs } = await watching('leader');
    await run(grantToWorkers(operator.admin, ['call:*']));
    const worker = start();
    await run(worker.ready(10_000));
    const client = await run(worker.client());
    const work = jobs(client).service(Work);
    const job = await run(work.safe({}, { delayMs: 1e9 }));
    for (const director of directors) cluster.pause(director);
    const calls = [job.result(), work.safe({}), client.status()];
    const errors = Promise.all(calls.map((call) => call.catch((error: unknown) => error)));
    await advance(10);
    await run(client.close());
    expect(await run(durationMs(errors))).to.equal(0);
    for (const error of await errors) expect(error).to.include({ reason: 'CLOSED', maybeExecuted: true });
  });
});
