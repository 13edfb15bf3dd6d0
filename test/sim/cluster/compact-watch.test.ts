import { expect } from 'chai';
import { nodeId } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import { RegistryService, type WorkerTable } from '../../../src/registry/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { ids, SimulatedCluster } from './simulated-cluster.js';

const [W1, W2] = [nodeId('w1'), nodeId('w2')];

async function start() {
  const cluster = new SimulatedCluster('compact');
  const director = await cluster.director();
  const workers = [cluster.worker(W1), cluster.worker(W2)] as const;
  const registry = cluster.registry();
  await cluster.until(() => registry.workerCount() === 2);
  const { table } = (registry as unknown as { deps: { table: WorkerTable } }).deps;
  const { liveness } = (director as unknown as { cluster: ClusterRuntime }).cluster;
  const { channel } = cluster.channels().acquire({ address: director.address, role: 'director', id: undefined });
  function watch(request: object): unknown[] {
    const messages: unknown[] = [];
    void (async () => {
      for await (const message of channel.serverStream(methodRef(RegistryService, 'watch'), request))
        messages.push(message);
    })();
    return messages;
  }
  return { cluster, workers, registry, table, liveness, watch };
}

describe('the compact registry watch', () => {
  it('sends only the changes of liveness, and whole lists to a client that did not ask for it', async () => {
    const { cluster, table, liveness, watch } = await start();
    const [compact, plain] = [watch({ compact: true }), watch({})];
    const states = () =>
      table.list().map((worker) => [table.livenessOf(worker.id), table.busyWith(worker) !== undefined].join());
    for (const id of [W1, W2]) {
      liveness.setBusy(id, []);
      await cluster.clock.advance(100);
    }
    expect(compact.at(-1)).to.deep.include({ type: 'livenessChanges', suspected: [W2] });
    expect(plain.at(-1)).to.deep.include({ type: 'liveness', suspected: [W1, W2] });
    liveness.setBusy(W1, undefined);
    await cluster.clock.advance(100);
    expect(states()).to.deep.equal(['alive,false', 'suspected,true']);

    liveness.setBusy(W2, undefined);
    for (let change = 0; change < 5_000; change += 1) liveness.setBusy(W1, [change]);
    await cluster.clock.advance(100);
    expect(states(), 'after more changes than the log holds').to.deep.equal(['suspected,true', 'alive,false']);
  });

  it('replaces a copy that does not fit a change by a snapshot', async () => {
    const { cluster, workers, registry, table } = await start();
    table.reset({ ...table.position!, workers: [] }, 0, 0);
    await cluster.run(workers[0].close());
    await cluster.until(() => registry.workerCount() > 0, 5_000);
    expect(ids(registry.workers())).to.deep.equal([W2]);
  });
});
