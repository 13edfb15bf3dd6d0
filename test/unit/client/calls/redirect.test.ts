import { expect } from 'chai';
import { RpcError, type RpcReason } from '../../../../src/base/index.js';
import { errorOf, FakeCluster, GET, PUT } from '../fake-cluster.js';

describe('a redirected call whose definition names no shard', () => {
  /** Workers fail the attempts with `reasons` in turn, and answer the rest. Redirects name `w1`. */
  function failing(attemptsMax: number, reasons: readonly RpcReason[]): { cluster: FakeCluster; sentTo: string[] } {
    const cluster = new FakeCluster({ workers: 4, settings: { retry: { attemptsMax } } });
    const sentTo: string[] = [];
    for (const [id, channel] of cluster.channels) {
      channel.auto = ({ settle }) => {
        const reason = reasons[sentTo.push(id) - 1];
        if (reason === undefined) settle.resolve('done');
        else settle.reject(RpcError.of(reason, 'fake', { details: { worker: 'w1' } }));
      };
    }
    return { cluster, sentTo };
  }

  it('reaches the owner although attemptsMax is 1', async () => {
    const { cluster, sentTo } = failing(1, ['ACTOR_MOVED']);
    expect(await cluster.client.unary(PUT, {})).to.equal('done');
    expect(sentTo.slice(1)).to.deep.equal(['w1']);
  });

  it('has all its attempts at the owner, however many it took to get the redirect', async () => {
    const { cluster } = failing(3, ['DRAINING', 'CONNECT_FAILED', 'ACTOR_MOVED', 'OVERLOADED', 'OVERLOADED']);
    const result = cluster.client.unary(PUT, {}).catch((error: unknown) => error);
    await cluster.clock.advance(1_000);
    expect(await result).to.equal('done');
  });

  it('gets no further attempts from further redirects', async () => {
    const { cluster, sentTo } = failing(2, ['ACTOR_MOVED', 'ACTOR_LOST', 'ACTOR_MOVED', 'ACTOR_LOST']);
    const result = errorOf(cluster.client.unary(GET, {}));
    await cluster.clock.advance(1_000);
    expect((await result).reason).to.equal('ACTOR_LOST');
    expect(sentTo).to.have.length(4);
  });

  it('is not sent again once it may have been executed, unless it is idempotent', async () => {
    for (const reason of ['ACTOR_LOST', 'CONNECTION_LOST'] as const) {
      const { cluster, sentTo } = failing(3, ['ACTOR_MOVED', reason]);
      expect(await errorOf(cluster.client.unary(PUT, {}))).to.include({ reason, maybeExecuted: true });
      expect(sentTo).to.have.length(2);
    }
  });
});
