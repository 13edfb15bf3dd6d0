import { expect } from 'chai';
import { failures, LoadedCluster } from './loaded-cluster.js';

describe('a burst of 100,000 calls to one worker', () => {
  it('succeeds in order, although a connection has fewer call ids', async () => {
    const loaded = await LoadedCluster.start('burst', 1, { rpc: { lanes: 1 } });
    const calls = loaded.burst(100_000, await loaded.client(), 'computing', { timeoutMs: 30_000 });
    for (const call of calls.slice(1)) call.size = 0.001;
    await loaded.finish();
    expect(failures(calls).slice(0, 3)).to.deep.equal([]);
    expect(loaded.started.findIndex((id, at) => id !== at)).to.equal(-1);
  });
});
