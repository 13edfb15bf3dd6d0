import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/director.js';
import type { Metadata } from '../../../src/metadata/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

/** No renewal and no expiry is due within a test. */
const LONG = { ttlMs: 600_000 };
const SEGMENT_BYTES = 1024 * 1024;

function reasonOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'ok',
    ({ reason }: RpcError) => reason,
  );
}

describe('the key-value client of a running node', () => {
  const clients: Record<string, (cluster: SimulatedCluster) => Metadata> = {
    'a cluster client': (cluster) => cluster.client('app').metadata,
    'the command line': (cluster) => cluster.directorClient('app').metadata,
  };

  for (const [kind, connect] of Object.entries(clients)) {
    it(`follows a restore, and the return to the original cluster with its lower revisions, in ${kind}`, async () => {
      const cluster = new SimulatedCluster('new history', {}, SEGMENT_BYTES);
      let director = await cluster.director();
      const metadata = connect(cluster);
      await cluster.run(metadata.put('mode', 'backed up'));
      const backup = await cluster.backup(cluster.client('operator'));
      await cluster.run(metadata.put('mode', 'original'));
      const leaders: (string | undefined)[] = [];
      void (async () => {
        for await (const leader of metadata.election('e').observe()) leaders.push(leader?.text());
      })();

      const steps: [mode: string, next: () => Promise<Director>][] = [
        ['backed up', () => cluster.restored(backup)],
        ['original', () => cluster.restarted(1, 1)],
      ];
      for (const [mode, next] of steps) {
        const lock = await cluster.run(metadata.lock(mode, LONG));
        const watch = metadata.watch('mode');
        await cluster.run(watch.ready());
        const watching = reasonOf(watch.batches().next());
        const { revision } = await cluster.run(metadata.put('last', mode));
        await cluster.run(director.close());
        await cluster.clock.advance(1_000);
        const timeoutMs = 60_000;
        const swapping = reasonOf(metadata.txn({ if: [{ key: 'last', modRevision: revision }] }, { timeoutMs }));
        const writing = reasonOf(metadata.put('queued', mode, { timeoutMs }));
        director = await next();
        await cluster.run(director.begin());

        expect(await cluster.run(Promise.all([watching, swapping, writing]))).to.deep.equal([
          'KV_COMPACTED',
          'KV_COMPACTED',
          'ok',
        ]);
        expect(lock.lost.reason?.reason).to.equal('LOCK_LOST');
        expect((await cluster.run(metadata.get('mode')))?.text()).to.equal(mode);
        const late = metadata.watch('last', { fromRevision: revision + 1 }).ready();
        expect(await cluster.run(reasonOf(late))).to.equal('KV_COMPACTED');
        const leadership = await cluster.run(director.metadata.election('e').campaign(mode, { ttlMs: 5_000 }));
        await cluster.until(() => leaders.at(-1) === mode);
        await cluster.run(leadership.resign());
      }
    });
  }
});
