import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { unreadyError } from '../../../../src/rpc/index.js';
import { errorOf, FakeCluster, GET } from '../fake-cluster.js';

/** One worker, whose first `connectFailures` calls find no connection. It runs `slots` calls at a time, for 50 ms each. */
function limitedWorker(slots: number, connectFailures: number, tokensMax: number) {
  const cluster = new FakeCluster({ workers: 1, settings: { retry: { budget: { tokensMax } } } });
  const seen = { attempts: 0, running: 0 };
  cluster.channel('w1').auto = ({ settle }) => {
    seen.attempts += 1;
    const reason = seen.attempts <= connectFailures ? 'CONNECT_FAILED' : 'OVERLOADED';
    if (reason === 'CONNECT_FAILED' || seen.running >= slots) {
      cluster.clock.setTimer(1, () => settle.reject(RpcError.of(reason, 'fake')));
      return;
    }
    seen.running += 1;
    cluster.clock.setTimer(50, () => {
      seen.running -= 1;
      settle.resolve('ok');
    });
  };
  return { cluster, seen };
}

describe('an interrupted call that a worker rejects at a limit', () => {
  it('is retried at doubling intervals once the budget is empty', async () => {
    const { cluster, seen } = limitedWorker(0, 1, 2);
    const result = errorOf(cluster.client.unary(GET, {}, { timeoutMs: 120_000 }));
    await cluster.clock.advance(120_000);
    expect(await result).to.include({ reason: 'OVERLOADED', maybeExecuted: false });
    // The backoff alone would allow more than 120.
    expect(seen.attempts).to.be.within(5, 16);
    expect(cluster.client.stats().retriesDenied).to.equal(1);
  });

  it('succeeds, with all others that resume together, although they need more tokens than there are', async () => {
    const { cluster } = limitedWorker(20, 500, 10);
    const results = Promise.all(Array.from({ length: 500 }, () => cluster.client.unary(GET, {})));
    await cluster.clock.advance(30_000);
    expect(new Set(await results)).to.deep.equal(new Set(['ok']));
  });
});

describe('the error of an interrupted call at its deadline', () => {
  async function lostCall() {
    const cluster = new FakeCluster({ workers: 1 });
    const result = errorOf(cluster.client.unary(GET, {}, { timeoutMs: 5_000 }));
    cluster.holder().fail('CONNECT_FAILED');
    await cluster.clock.advance(100);
    return { cluster, result };
  }

  it('names the unready worker that it has waited for since', async () => {
    const { cluster, result } = await lostCall();
    cluster.channel('w1').auto = ({ settle }) => settle.reject(unreadyError('no database'));
    cluster.holder().calls.pop()!.settle.reject(unreadyError('no database'));
    await cluster.clock.advance(4_900);
    expect(await result).to.include({ reason: 'NO_WORKER' });
    expect((await result).message).to.include('w1 is not ready: no database');
  });

  it('names the silence of a worker that was overloaded before', async () => {
    const { cluster, result } = await lostCall();
    cluster.holder().fail('OVERLOADED');
    cluster.channel('w1').setState('unavailable');
    await cluster.clock.advance(4_900);
    expect(await result).to.include({ reason: 'NOT_CONNECTED', maybeExecuted: false });
  });
});
