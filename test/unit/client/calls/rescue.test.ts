import { expect } from 'chai';
import { nodeId, RpcError } from '../../../../src/base/index.js';
import type { Options } from '../../../../src/config/index.js';
import { errorOf, type FakeChannel, FakeCluster, GET } from '../fake-cluster.js';

/** A cluster with one idempotent in-flight call, at the worker `first`. */
function calling(workers: number, settings: Options = {}, input: unknown = {}) {
  const cluster = new FakeCluster({ workers, settings });
  const result = cluster.client.unary(GET, input, { timeoutMs: 60_000 });
  const first = cluster.holder();
  const holders = () => [...cluster.channels.values()].filter(({ calls }) => calls.length > 0);
  const besides = (...known: FakeChannel[]): FakeChannel => {
    const others = holders().filter((channel) => !known.includes(channel));
    expect(others, 'further workers with the call').to.have.lengthOf(1);
    return others[0] as FakeChannel;
  };
  /** The worker stops answering, and the client's ping shows it. */
  const silence = async (channel: FakeChannel): Promise<void> => {
    channel.silent = true;
    await cluster.clock.runUntil(() => channel.pings.length > 0, 1_000);
    channel.pings.shift()?.settle.reject(RpcError.of('DEADLINE', 'no answer'));
  };
  return { cluster, result, first, holders, besides, silence };
}

describe('an idempotent call at a silent worker', () => {
  it('goes to another worker if it was sent as 0-RTT data', async () => {
    const { result, first, besides, silence } = calling(2);
    first.earlyData = true;
    first.setState('connecting');
    await silence(first);
    besides(first).answer('second');
    expect(await result).to.equal('second');
  });

  it('goes to a third worker when the second one is silent too, and half of the pool remains', async () => {
    const { cluster, result, first, besides, silence } = calling(6);
    await silence(first);
    const second = besides(first);
    await silence(second);
    besides(first, second).answer('third');
    expect(await result).to.equal('third');
    expect(cluster.client.stats()).to.include({ rescues: 2, retries: 0 });
  });

  it('does so also after the first worker has lost it', async () => {
    const { result, first, besides, silence } = calling(6);
    await silence(first);
    const second = besides(first);
    first.lose();
    await silence(second);
    besides(second).answer('third');
    expect(await result).to.equal('third');
  });

  for (const winner of ['first', 'second'] as const) {
    it(`keeps its input for the other attempt when the ${winner} worker has answered`, async () => {
      const input = Buffer.alloc(100_000, 'x');
      const { result, first, besides, silence } = calling(6, {}, input);
      await silence(first);
      const second = besides(first);
      const [answering, late] = winner === 'first' ? [first, second] : [second, first];
      answering.answer('done');
      await result;
      expect(input.equals(late.calls[0]?.lateInput() as Buffer)).to.equal(true);
    });
  }

  it('goes to no further worker while one of its workers is healthy', async () => {
    const { cluster, first, holders, silence } = calling(3);
    await silence(first);
    await cluster.clock.advance(2_000);
    expect(holders()).to.have.lengthOf(2);
  });

  for (const [workers, attemptsMax, silenced] of [
    [8, 1, 1],
    [8, 2, 2],
    [8, 3, 3],
    [8, 10, 4],
    [3, 10, 2],
  ] as const) {
    it(`silences ${silenced} of ${workers} workers with ${attemptsMax} as retry.attemptsMax, if the call is the cause`, async () => {
      const { cluster, result, holders, silence } = calling(workers, { retry: { attemptsMax } });
      let error: RpcError | undefined;
      void errorOf(result).then((ended) => {
        error = ended;
      });
      while (error === undefined && cluster.clock.nowMs() < 60_000) {
        for (const channel of holders()) if (!channel.silent) await silence(channel);
        await cluster.clock.advance(100);
      }
      expect(error).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
      expect(cluster.everyChannel.filter(({ silent }) => silent)).to.have.lengthOf(silenced);
      expect(error?.attempts?.length).to.equal(silenced === 1 ? undefined : silenced);
    });
  }

  it('goes to a worker that appears later', async () => {
    const { cluster, result, first, silence } = calling(1);
    await silence(first);
    await cluster.clock.advance(500);
    cluster.add('w2');
    await cluster.clock.advance(100);
    cluster.channel('w2').answer('new');
    expect(await result).to.equal('new');
  });

  it('goes elsewhere when its worker was silent before it was sent, and has been removed since', async () => {
    const { cluster, first, silence } = calling(1);
    await silence(first);
    const late = cluster.client.unary(GET, 'late');
    cluster.remove('w1');
    cluster.add('w2');
    await cluster.clock.advance(100);
    const other = cluster.channel('w2');
    while (other.calls.length > 0) other.answer('new');
    expect(await late).to.equal('new');
  });

  it('goes to a third worker when the second one rejects it', async () => {
    const { cluster, result, first, besides, silence } = calling(3);
    await silence(first);
    const second = besides(first);
    second.fail('OVERLOADED');
    await cluster.clock.advance(100);
    const third = besides(first);
    expect(third).not.to.equal(second);
    third.answer('third');
    expect(await result).to.equal('third');
  });

  it('waits for the retry budget', async () => {
    const { cluster, result, first, holders, besides, silence } = calling(2, {
      retry: { budget: { tokensMax: 1, tokensPerSuccess: 1 } },
    });
    cluster.env.budget.withdraw();
    await silence(first);
    await cluster.clock.advance(500);
    expect(holders()).to.deep.equal([first]);
    cluster.env.budget.deposit();
    await cluster.clock.advance(100);
    besides(first).answer('paid');
    expect(await result).to.equal('paid');
  });

  it('is retried at an overloaded worker after the delay that it requests', async () => {
    const { cluster, result, first, holders, besides, silence } = calling(2);
    await silence(first);
    besides(first)
      .calls.shift()
      ?.settle.reject(RpcError.of('OVERLOADED', 'busy', { retryAfterMs: 700 }));
    await cluster.clock.advance(699);
    expect(holders()).to.deep.equal([first]);
    await cluster.clock.advance(101);
    besides(first).answer('at last');
    expect(await result).to.equal('at last');
  });

  it('loses no attempts to workers that drain', async () => {
    const { cluster, result, first, besides, silence } = calling(6);
    await silence(first);
    for (let rejection = 0; rejection < 4; rejection++) {
      besides(first).fail('DRAINING');
      await cluster.clock.advance(100);
    }
    besides(first).answer('last');
    expect(await result).to.equal('last');
  });

  it('is rescued only twice at a starting worker, and still retried when its connection is lost', async () => {
    const { cluster, result, first, holders, besides, silence } = calling(2);
    await silence(first);
    const starting = besides(first);
    for (let round = 0; round < 10; round++) {
      if (holders().includes(starting)) starting.fail('STARTING');
      await cluster.clock.advance(100);
    }
    expect(cluster.client.stats().rescues).to.equal(2);
    first.lose();
    await cluster.clock.advance(2_000);
    starting.answer('ready');
    expect(await result).to.equal('ready');
  });

  for (const reason of ['APPLICATION', 'INPUT_INVALID', 'METHOD_UNKNOWN', 'CANCELLED_BY_CALLER'] as const) {
    it(`ends with ${reason} of the second attempt, and may have been executed by the first`, async () => {
      for (const isFirstClosed of [false, true]) {
        const { cluster, result, first, besides, silence } = calling(3);
        await silence(first);
        const second = besides(first);
        if (isFirstClosed) await first.close();
        second.fail(reason);
        expect(await errorOf(result)).to.include({ reason, maybeExecuted: true });
        expect(cluster.client.stats().retries).to.equal(0);
      }
    });
  }

  it('waits for the second worker when the connection to the first one is given up', async () => {
    const { cluster, result, first, besides } = calling(2, { retry: { attemptsMax: 2 } });
    first.silent = true;
    cluster.table.setLiveness(nodeId(String(first.target.id)), 'failed');
    await cluster.clock.advance(100);
    const second = besides(first);
    await first.close();
    second.answer('second');
    expect(await result).to.equal('second');
  });
});

describe('an idempotent call that crashes every worker it reaches', () => {
  it('ends after two of three workers, and names them', async () => {
    const { cluster, result, first, holders } = calling(3);
    first.lose();
    const second = cluster.holder();
    second.lose();
    for (const { target } of [first, second]) cluster.add(String(target.id), { instance: 'second' });
    await cluster.clock.advance(100);
    const error = await errorOf(result);
    expect(holders()).to.deep.equal([]);
    expect(error).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true, retryable: false });
    expect(error.message).to.include('2 workers were lost while they ran this call');
    expect(error.attempts?.map(({ node }) => node)).to.deep.equal([first.target.id, second.target.id]);
  });

  it('does not count lapsed workers that it has never reached as part of the pool', async () => {
    const { cluster, first, holders } = calling(3);
    const record = cluster.client.workers()[0]!;
    const lapsed = ['w4', 'w5', 'w6'].map((id) => ({ worker: { ...record, id: nodeId(id) }, agoMs: 0 }));
    cluster.onChannel = (channel) => channel.setState('idle');
    cluster.table.announceLapsed(lapsed);
    first.lose();
    cluster.holder().lose();
    await cluster.clock.advance(100);
    expect(holders()).to.deep.equal([]);
  });

  it('does not count workers that respond again', async () => {
    const { cluster, result, first, holders } = calling(3);
    first.lose();
    cluster.holder().lose();
    await cluster.clock.advance(5_000);
    expect(holders()).to.deep.equal([]);
    first.setState('ready');
    first.heardMs = cluster.clock.nowMs();
    await cluster.clock.advance(1_000);
    cluster.holder().answer('third');
    expect(await result).to.equal('third');
  });

  it('does not count workers that it never reached', async () => {
    const { cluster, result, first } = calling(3);
    first.fail('CONNECT_FAILED');
    cluster.holder().lose();
    cluster.holder().answer('third');
    expect(await result).to.equal('third');
  });
});

describe('an idempotent call whose connection was lost', () => {
  it('loses no attempts to workers that are overloaded or drain, and waits as long as they ask', async () => {
    const { cluster, result, first, holders } = calling(6);
    first.lose();
    for (const reason of ['OVERLOADED', 'DRAINING', 'OVERLOADED'] as const) {
      cluster.holder().fail(reason);
      await cluster.clock.advance(200);
    }
    cluster
      .holder()
      .calls.shift()
      ?.settle.reject(RpcError.of('OVERLOADED', 'busy', { retryAfterMs: 700 }));
    await cluster.clock.advance(699);
    expect(holders()).to.deep.equal([]);
    await cluster.clock.advance(2);
    cluster.holder().answer('at last');
    expect(await result).to.equal('at last');
  });

  it('may run exactly three times, even if workers have rejected it before', async () => {
    const { cluster, result, holders } = calling(8);
    const failure = errorOf(result);
    const reasons = ['DRAINING', 'DRAINING', 'CONNECTION_LOST', 'CONNECTION_LOST', 'CONNECTION_LOST'] as const;
    for (const reason of reasons) {
      cluster.holder().fail(reason);
      await cluster.clock.advance(200);
    }
    expect(holders()).to.deep.equal([]);
    expect((await failure).attempts?.map(({ reason }) => reason)).to.deep.equal(reasons);
  });

  it('goes to an ejected worker when the others are unreachable', async () => {
    const { cluster, result, first } = calling(2);
    const other = cluster.env.workers.list().find(({ channel }) => channel !== first)!;
    for (let failure = 0; failure < 5; failure += 1) cluster.env.workers.countFailure(other);
    expect(other.outlier.ejectedUntilMs).to.be.above(500);
    first.lose();
    await cluster.clock.advance(500);
    cluster.holder().answer('ejected');
    expect(await result).to.equal('ejected');
  });
});

describe('a call with 1 as retry.attemptsMax', () => {
  it('is not hedged', async () => {
    const cluster = new FakeCluster({ workers: 3, settings: { retry: { attemptsMax: 1 } } });
    const result = cluster.client.unary(GET, {}, { hedgeAfterMs: 10 });
    await cluster.clock.advance(1_000);
    cluster.holder().answer('only');
    expect(await result).to.equal('only');
  });
});
