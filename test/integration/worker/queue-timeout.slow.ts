import { expect } from 'chai';
import { Cluster, silentLogger } from '../../../src/index.js';
import { inThreads } from '../../../src/worker/index.js';
import { Press } from './queue-timeout-handlers.js';

describe('queueTimeoutMs in a pool', () => {
  let cluster: Cluster;
  before(async () => {
    const service = inThreads(Press, new URL('./queue-timeout-handlers.js', import.meta.url), { threads: 1 });
    cluster = await Cluster.local({ workers: 1, services: [service], logger: silentLogger });
  });
  after(() => cluster.close());

  it('fails each kind of call while the thread is busy, and runs the rest of a batch afterwards', async () => {
    const press = (await cluster.client()).service(Press);
    const occupying = press.occupy()[Symbol.asyncIterator]();
    await occupying.next();
    const options = { queueTimeoutMs: 1_000, timeoutMs: 0 };
    const patient = press.pair(undefined, { timeoutMs: 0 });
    const calls: Promise<unknown>[] = [
      press.pair(undefined, options),
      press.one(undefined, options),
      press.upload([null], options),
      press.download(undefined, options)[Symbol.asyncIterator]().next(),
      press.chat([null], options)[Symbol.asyncIterator]().next(),
    ];
    for (const error of await Promise.all(calls.map((call) => call.catch((thrown) => thrown)))) {
      expect(error).to.deep.include({ reason: 'OVERLOADED', maybeExecuted: false, details: { limit: 'queueTimeout' } });
    }
    await occupying.return?.();
    expect(await Promise.all([patient, press.pair()])).to.have.members([1, 2]);
  });
});
