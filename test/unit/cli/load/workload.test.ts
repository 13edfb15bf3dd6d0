import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { methodWorkload, whileConnected } from '../../../../src/cli/load/workload.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('writing or deleting the keys of a load test', () => {
  for (const [cluster, isConnected, outcome] of [
    ['a slow store', () => true, 'done'],
    ['repeated elections', (nowMs: number) => nowMs % 4_000 >= 3_000, 'done'],
    ['directors that do not answer', (nowMs: number) => nowMs < 10_000, 'NOT_CONNECTED'],
  ] as const) {
    it(`${outcome === 'done' ? 'waits' : 'does not wait'} for ${cluster}`, async () => {
      const clock = new SimulatedClock();
      const registry = {
        get connected() {
          return isConnected(clock.nowMs());
        },
      };
      const work = new Promise<void>((resolve) => clock.setTimer(20_000, () => resolve()));
      const waiting = whileConnected({ registry } as never, work, clock).then(
        () => 'done',
        (error: RpcError) => error.reason,
      );
      await clock.advance(21_000);
      expect(await waiting).to.equal(outcome);
    });
  }

  it('names the keys that are left, and the cause', async () => {
    const metadata = {
      put: async () => undefined,
      delete: () => Promise.reject(RpcError.of('NO_LEADER', 'no leader answered')),
    };
    const flags = { payload: 1, timeout: 1_000, threshold: [] };
    const workload = await methodWorkload('kv.put', { client: { metadata }, flags } as never);
    const error = await workload.cleanUp?.().catch(String);
    expect(error).to.match(/`flotilla kv del --prefix loadtest-[\w-]+\/`: no leader answered/);
  });
});
