import { expect } from 'chai';
import { prefixRange } from '../../../../../src/metadata/index.js';
import { watchStream } from '../../../../../src/metadata/store/watches/watch-set.js';
import { WatchTicker } from '../../../../../src/metadata/store/watches/watch-ticker.js';
import { MetadataCluster } from '../../../../support/metadata-cluster.js';

describe('a watch reads many changes only after its client has consumed the earlier ones', () => {
  for (const isPast of [true, false]) {
    it(isPast ? 'from the history' : 'from one new revision', async () => {
      const cluster = new MetadataCluster({ directors: 1 });
      const { store, metadata } = cluster.leader;
      const puts = Array.from({ length: 100 }, (_, at) => ({ put: `a${at}`, value: '' }));
      if (isPast) await cluster.run(metadata.txn({ do: puts }));
      const receiver = { user: 'historian', unsentBytes: 100_000_000 };
      const stream = watchStream({
        store,
        receiver,
        user: 'historian',
        heartbeatMs: 1_000,
        sendsHeartbeats: false,
        request: { range: prefixRange('a'), fromRevision: isPast ? 1 : undefined, withPrevious: false },
        signal: new AbortController().signal,
        ticker: new WatchTicker(cluster.clock, 500),
      });
      expect((await cluster.run(stream.next())).value).to.include({ type: 'started' });
      let hasRead = false;
      const next = stream.next().finally(() => {
        hasRead = true;
      });
      if (!isPast) await cluster.run(metadata.txn({ do: puts }));
      await cluster.clock.advance(100);
      expect(hasRead).to.equal(false);
      receiver.unsentBytes = 0;
      expect((await cluster.run(next)).value)
        .to.have.property('events')
        .with.length(100);
      await stream.return();
      await cluster.close();
    });
  }
});
