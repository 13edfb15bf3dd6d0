import { expect } from 'chai';
import { implementActor } from '../../../src/actors/index.js';
import { Cluster, inThreads, silentLogger } from '../../../src/index.js';
import { Caller, Counter } from './thread-caller.js';

describe('actors in Cluster.local', () => {
  it('are reachable through interceptors and from handler threads, and outlive a closed worker', async () => {
    const counters = implementActor(Counter, {
      state: () => 0,
      leaseMs: '30s',
      handlers: { add: (counter, amount) => counter.save(counter.state + amount).then(() => counter.state) },
    });
    const services = [counters];
    await using cluster = await Cluster.local({ workers: 2, services, operators: ['ops-*'], logger: silentLogger });
    const seen: unknown[] = [];
    const client = await cluster.client({
      timeoutMs: 120_000,
      interceptors: [
        (next) => (request) => {
          seen.push(request.input);
          return next(request);
        },
      ],
    });
    expect(await Counter.at(client, 'a').add(2)).to.equal(2);
    expect(seen).to.deep.equal([{ key: 'a', input: 2 }]);

    const threaded = inThreads(Caller, new URL('./thread-caller.js', import.meta.url), { threads: 1 });
    await cluster.addWorker({ services: [threaded, counters] });
    await Promise.all(cluster.workers.slice(0, 2).map((worker) => worker.close()));
    expect(await client.service(Caller).add('a', { waitForReady: true })).to.equal(3);
  });
});
