import { expect } from 'chai';
import type { NodeReport } from '../../../src/admin/index.js';
import { pause, RpcError } from '../../../src/base/index.js';
import type { NodeReporter } from '../../../src/node/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { problemsOf } from '../../support/diagnose.js';
import { SimulatedCluster } from './simulated-cluster.js';

const Shop = defineService('shop', {
  /** Takes as many milliseconds as its input says. */
  work: unary<number, void>(),
  limited: unary<void, void>(),
  follow: serverStream<void, number>(),
});

async function start() {
  const cluster = new SimulatedCluster('mistakes');
  const { clock } = cluster;
  await cluster.director();
  const worker = cluster.worker('w1', [
    implement(Shop, {
      work: (ms) => pause(clock, ms),
      limited: () => Promise.reject(new RpcError('RESOURCE_EXHAUSTED', 'you have reached your rate limit')),
      async *follow() {
        yield 1;
        await pause(clock, 60_000);
      },
    }),
  ]);
  await cluster.until(() => worker.registered);
  const client = cluster.client('a');
  await cluster.run(client.begin(10_000));
  const shop = client.service(Shop);

  /** Returns the codes that the diagnosis reports after a call has failed five times. */
  async function reportedAfter(code: string, call: () => Promise<unknown>): Promise<string[]> {
    for (let count = 0; count < 5; count++) {
      expect(await cluster.run(call().catch((error: RpcError) => error.code))).to.equal(code);
      await clock.advance(100);
    }
    const activity = (worker as unknown as { reporter: NodeReporter }).reporter.activity(false);
    const reports = [{ member: { id: 'w1', role: 'worker' }, activity }] as NodeReport[];
    const problems = problemsOf({ answering: [], silent: [] }, [], clock.wallMs(), reports);
    return problems.flatMap(({ calls }) => calls?.codes.map((each) => each.code) ?? []);
  }
  return { cluster, shop, reportedAfter };
}

describe('the diagnosis of calls that fail because of their callers', () => {
  it("ignores a handler's rate limit", async () => {
    const { shop, reportedAfter } = await start();
    expect(await reportedAfter('RESOURCE_EXHAUSTED', () => shop.limited())).to.deep.equal([]);
  });

  it('ignores streams that their deadline ends', async () => {
    const { shop, reportedAfter } = await start();
    const follow = () => Array.fromAsync(shop.follow(undefined, { timeoutMs: 2_000 }));
    expect(await reportedAfter('DEADLINE_EXCEEDED', follow)).to.deep.equal([]);
  });

  it('ignores timeouts of a few milliseconds', async () => {
    const { cluster, shop, reportedAfter } = await start();
    await cluster.run(shop.work(0));
    expect(await reportedAfter('DEADLINE_EXCEEDED', () => shop.work(500, { timeoutMs: 8 }))).to.deep.equal([]);
  });

  it('ignores timeouts that are shorter than the method usually takes, but not longer ones', async () => {
    const { cluster, shop, reportedAfter } = await start();
    await cluster.run(shop.work(1_000));
    expect(await reportedAfter('DEADLINE_EXCEEDED', () => shop.work(1_000, { timeoutMs: 300 }))).to.deep.equal([]);
    const hang = () => shop.work(60_000, { timeoutMs: 2_000 });
    expect(await reportedAfter('DEADLINE_EXCEEDED', hang)).to.deep.equal(['DEADLINE_EXCEEDED']);
  });
});
