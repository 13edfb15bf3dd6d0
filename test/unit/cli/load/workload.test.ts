import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { methodWorkload } from '../../../../src/cli/load/workload.js';

describe('deleting the keys of a load test', () => {
  for (const [cluster, connected, timeoutMs] of [
    ['an overloaded store', true, 30_000],
    ['directors that do not answer', false, 3_000],
  ] as const) {
    it(`waits ${timeoutMs} ms for ${cluster}, and then names the prefix and the cause`, async () => {
      const deletes: { prefix: string; timeoutMs: number }[] = [];
      const metadata = {
        put: async () => undefined,
        delete: async (keys: { prefix: string }, options: { timeoutMs: number }) => {
          deletes.push({ ...keys, ...options });
          throw RpcError.of('NO_LEADER', 'no leader answered');
        },
      };
      const registry = { connected: true };
      const flags = { payload: 1, timeout: 1_000, threshold: [] };
      const workload = await methodWorkload('kv.put', { client: { metadata, registry }, flags } as never);
      registry.connected = connected;
      const error = (await workload.cleanUp?.().catch(RpcError.from)) as RpcError;
      expect(deletes.map((each) => each.timeoutMs)).to.deep.equal([timeoutMs]);
      expect(error.reason).to.equal('NO_LEADER');
      expect(error.message).to.include(`kv del --prefix ${deletes[0]!.prefix}`).and.include('no leader answered');
    });
  }
});
