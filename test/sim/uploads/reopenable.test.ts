import { expect } from 'chai';
import { reopenable } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { chunks, photoCluster, stalled } from './photo-cluster.js';

describe('an upload with a reopenable input', () => {
  it('survives the death of its worker if it is idempotent, and closes the abandoned input', async () => {
    const { cluster, photos, starts, crashRunningWorker } = await photoCluster(2, { idempotent: true });
    const first = stalled();
    const inputs = [first, chunks(3)];
    const reply = photos.store({ request: 'a', messages: reopenable(() => inputs.shift()!) });
    await crashRunningWorker();
    expect(await cluster.run(reply)).to.equal('a: 3');
    expect(starts).to.have.members([0, 1]);
    expect(first.destroyed).to.equal(true);
  });

  it('runs once if it is not idempotent, whatever the error claims', async () => {
    const { cluster, photos, starts, crashRunningWorker } = await photoCluster(2, {});
    const messages = reopenable(() => chunks(3));
    const lost = errorOf(photos.store({ request: 'a', messages }));
    await crashRunningWorker();
    expect(await cluster.run(lost)).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
    expect((await cluster.run(errorOf(photos.store({ request: 'regret', messages })))).message).to.equal('busy');
    expect(starts).to.have.length(2);
  });

  it('stops at the limit of attempts', async () => {
    const { cluster, photos, starts } = await photoCluster(2, { idempotent: true });
    await cluster.run(errorOf(photos.store({ request: 'regret', messages: reopenable(() => chunks(3)) })));
    expect(starts).to.have.length(3);
  });

  it('is not retried after a reply was delivered', async () => {
    const { cluster, photos, starts, crashRunningWorker } = await photoCluster(2, {});
    const replies = photos.echo(reopenable(stalled))[Symbol.asyncIterator]();
    await cluster.run(replies.next());
    await crashRunningWorker();
    expect((await cluster.run(errorOf(replies.next()))).reason).to.equal('CONNECTION_LOST');
    expect(starts).to.have.length(1);
  });

  it('fails instead of sending the rest of an iterator that it has read before', async () => {
    const { cluster, photos, crashRunningWorker } = await photoCluster(2, { idempotent: true });
    const same = chunks(3);
    const failed = errorOf(photos.store({ request: 'a', messages: reopenable(() => same) }));
    await crashRunningWorker();
    expect((await cluster.run(failed)).message).to.include('an earlier call has used this stream or iterator');
  });

  it('fails if its retry ends with less data than the first attempt has read', async () => {
    const { cluster, photos, crashRunningWorker } = await photoCluster(2, { idempotent: true });
    const inputs = [chunks(1, 10), chunks(9, 1)];
    const failed = errorOf(photos.store({ request: 'a', messages: reopenable(() => inputs.shift()!) }));
    await crashRunningWorker();
    expect((await cluster.run(failed)).message).to.include('open the source inside that function');
  });

  it('closes an input that opens after the call has ended', async () => {
    const { cluster, photos } = await photoCluster(1, {});
    const late = stalled();
    const messages = reopenable(() => cluster.sleep(2_000).then(() => late));
    const failed = errorOf(photos.store({ request: 'a', messages }, { timeoutMs: 1_000 }));
    expect((await cluster.run(failed)).reason).to.equal('DEADLINE');
    await cluster.pass(2_000);
    expect(late.destroyed).to.equal(true);
  });

  it('needs a function that returns messages', async () => {
    const { cluster, photos } = await photoCluster(1, {});
    expect(() => reopenable([] as never)).to.throw('needs a function');
    const failed = errorOf(photos.store({ request: 'a', messages: reopenable(() => 7 as never) }));
    expect((await cluster.run(failed)).message).to.include('must return an iterable');
  });
});
