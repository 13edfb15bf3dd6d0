import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { type ClusterCallOptions, watchSignals } from '../../../../src/rpc/index.js';
import { errorOf, FakeCluster, GET, PUT } from '../fake-cluster.js';

describe('a call of a cluster client', () => {
  it('goes to one worker and returns its answer', async () => {
    const cluster = new FakeCluster({ workers: 3 });
    const result = cluster.client.unary(GET, { key: 'a' });
    const holder = cluster.holder();
    expect(holder.calls[0]?.input).to.deep.equal({ key: 'a' });
    holder.answer('value');
    expect(await result).to.equal('value');
    expect(cluster.outstanding()).to.deep.equal([0, 0, 0]);
  });

  it('is retried immediately at another worker when the connection is lost and the method is idempotent', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = cluster.client.unary(GET, {});
    const first = cluster.holder();
    first.lose();
    const second = cluster.holder();
    expect(second).not.to.equal(first);
    second.answer('again');
    expect(await result).to.equal('again');
    expect(cluster.client.stats().retries).to.equal(1);
  });

  it('is not retried after CONNECTION_LOST when the method is not idempotent', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = errorOf(cluster.client.unary(PUT, {}));
    cluster.holder().lose();
    const error = await result;
    expect(error.reason).to.equal('CONNECTION_LOST');
    expect(error.maybeExecuted).to.equal(true);
    expect([...cluster.channels.values()].flatMap((channel) => channel.calls)).to.deep.equal([]);
  });

  it('is retried for any method when it definitely was not executed', async () => {
    for (const reason of ['NOT_CONNECTED', 'CONNECT_FAILED', 'DRAINING', 'OVERLOADED', 'EARLY_DATA_REFUSED'] as const) {
      const cluster = new FakeCluster({ workers: 2 });
      const result = cluster.client.unary(PUT, {});
      cluster.holder().fail(reason);
      await cluster.clock.advance(1_100);
      cluster.holder().answer(reason);
      expect(await result).to.equal(reason);
    }
  });

  it('is not retried when the handler itself threw UNAVAILABLE, unless the error is marked retryable', async () => {
    for (const retryable of [undefined, true]) {
      const cluster = new FakeCluster({ workers: 2 });
      const result = cluster.client.unary(GET, {});
      const thrown = new RpcError('UNAVAILABLE', 'the printer is off', retryable ? { retryable } : {});
      cluster.holder().calls.shift()?.settle.reject(thrown);
      if (retryable) cluster.holder().answer('printed');
      expect(await result.catch((error: unknown) => error)).to.equal(retryable ? 'printed' : thrown);
    }
  });

  it('is sent again after the handshake when its worker rejected it as 0-RTT data, which is not a retry', async () => {
    const cluster = new FakeCluster({ workers: 2, settings: { retry: { attemptsMax: 1 } } });
    const result = cluster.client.unary(PUT, {}, { idempotent: true });
    const first = cluster.holder();
    first.fail('EARLY_DATA_REFUSED');
    expect(cluster.holder()).to.equal(first);
    expect(first.calls[0]?.options).to.include({ idempotent: false });
    first.answer('once');
    expect(await result).to.equal('once');
    expect(cluster.client.stats().retries).to.equal(0);
  });

  it('is awaited by drain between two attempts, while new calls are rejected', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = cluster.client.unary(GET, {});
    cluster.holder().fail('OVERLOADED');
    expect(cluster.client.stats().waiting).to.equal(1);
    const drained = cluster.client.drain({ timeoutMs: 60_000 });
    expect((await errorOf(cluster.client.unary(GET, {}))).reason).to.equal('CLOSED');
    expect((await errorOf(cluster.client.clientStream(GET, []))).reason).to.equal('CLOSED');
    expect((await errorOf(cluster.client.callAllWorkers('kv.get', {}))).reason).to.equal('CLOSED');
    await cluster.clock.advance(1_100);
    cluster.holder().answer('late');
    expect(await result).to.equal('late');
    await cluster.clock.advance(100);
    expect(await drained).to.equal(true);
  });

  it('is ended by close while it waits in an interceptor', async () => {
    const cluster = new FakeCluster({ workers: 1, interceptors: [() => () => Promise.withResolvers().promise] });
    const failure = errorOf(cluster.client.unary(GET, {}));
    const broadcast = cluster.client.callAllWorkers('kv.get', {});
    await cluster.client.close();
    await cluster.clock.advance(1);
    expect((await failure).reason).to.equal('CLOSED');
    expect(await broadcast).to.have.nested.property('[0].error.reason', 'CLOSED');
  });

  it('continues during a drain if it is in an interceptor', async () => {
    const token = Promise.withResolvers<void>();
    const cluster = new FakeCluster({
      workers: 1,
      interceptors: [(next) => (request) => token.promise.then(() => next(request))],
    });
    const result = cluster.client.unary(GET, {});
    const drained = cluster.client.drain();
    expect(await errorOf(cluster.client.unary(GET, {}))).to.include({ reason: 'CLOSED', maybeExecuted: false });
    token.resolve();
    await cluster.clock.advance(100);
    cluster.holder().answer('value');
    await cluster.clock.advance(100);
    expect(await result).to.equal('value');
    expect(await drained).to.equal(true);
  });

  it('is awaited by drain while an interceptor has its reply', async () => {
    const logged = Promise.withResolvers<void>();
    const cluster = new FakeCluster({
      workers: 1,
      interceptors: [(next) => (request) => Promise.all([next(request), logged.promise]).then(([reply]) => reply)],
    });
    const result = cluster.client.unary(GET, {});
    const drained = cluster.client.drain();
    cluster.holder().answer('value');
    await cluster.clock.advance(1_000);
    logged.resolve();
    await cluster.clock.advance(100);
    expect(await result).to.equal('value');
    expect(await drained).to.equal(true);
  });

  it('is not retried after an error that is not retryable', async () => {
    for (const reason of ['APPLICATION', 'HANDLER_FAILED', 'INPUT_INVALID', 'DEADLINE', 'FORBIDDEN'] as const) {
      const cluster = new FakeCluster({ workers: 2 });
      const result = errorOf(cluster.client.unary(GET, {}));
      cluster.holder().fail(reason);
      expect((await result).reason).to.equal(reason);
    }
  });

  it('is sent to a second worker as well when it is hedged and late, and the slower attempt is cancelled', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = cluster.client.unary(GET, {}, { hedgeAfterMs: 50 });
    const first = cluster.holder();
    await cluster.clock.advance(49);
    expect(cluster.outstanding().reduce((sum, count) => sum + count)).to.equal(1);
    await cluster.clock.advance(1);
    expect(cluster.outstanding()).to.deep.equal([1, 1]);
    const second = [...cluster.channels.values()].find((channel) => channel !== first);
    const lost = watchSignals(first.calls[0]?.options);
    second?.answer('second');
    expect(await result).to.equal('second');
    expect(lost?.aborted).to.equal(true);
    expect(cluster.client.stats()).to.include({ hedges: 1, rescues: 0, retries: 0 });
  });

  it('is not hedged when it may not be executed twice, nor after it has its answer', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const put = cluster.client.unary(PUT, {}, { hedgeAfterMs: 50 });
    await cluster.clock.advance(100);
    cluster.holder().answer('put');
    expect(await put).to.equal('put');
    const get = cluster.client.unary(GET, {}, { hedgeAfterMs: 50 });
    cluster.holder().answer('get');
    expect(await get).to.equal('get');
    await cluster.clock.advance(100);
    expect(cluster.client.stats().hedges).to.equal(0);
    expect(cluster.outstanding()).to.deep.equal([0, 0]);
  });

  it('fails immediately on a permanent error, even while a second attempt is running', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = errorOf(cluster.client.unary(GET, {}, { hedgeAfterMs: 50 }));
    const first = cluster.holder();
    await cluster.clock.advance(50);
    first.fail('INPUT_INVALID');
    expect((await result).reason).to.equal('INPUT_INVALID');
  });

  it('waits for a worker that is only slow when its hedge fails permanently', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = cluster.client.unary(GET, {}, { hedgeAfterMs: 50 });
    const first = cluster.holder();
    await cluster.clock.advance(50);
    [...cluster.channels.values()].find((channel) => channel !== first)?.fail('METHOD_UNKNOWN');
    first.answer('slow');
    expect(await result).to.equal('slow');
  });

  it('sets maybeExecuted when only its second attempt may have been executed', async () => {
    for (const second of ['running', 'lost', 'rejected'] as const) {
      const cluster = new FakeCluster({ workers: 2 });
      const result = errorOf(cluster.client.unary(GET, {}, { hedgeAfterMs: 50 }));
      const first = cluster.holder();
      await cluster.clock.advance(50);
      const other = [...cluster.channels.values()].find((channel) => channel !== first);
      if (second !== 'running') other?.fail(second === 'lost' ? 'CONNECTION_LOST' : 'DRAINING');
      first.fail('INPUT_INVALID');
      expect(await result, second).to.include({ reason: 'INPUT_INVALID', maybeExecuted: second !== 'rejected' });
    }
  });

  it('lets the caller mark a call as idempotent or not', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const rejected = errorOf(cluster.client.unary(GET, {}, { idempotent: false }));
    cluster.holder().fail('CONNECTION_LOST');
    expect((await rejected).reason).to.equal('CONNECTION_LOST');
    const retried = cluster.client.unary(PUT, {}, { idempotent: true });
    cluster.holder().fail('CONNECTION_LOST');
    cluster.holder().answer('done');
    expect(await retried).to.equal('done');
  });

  it('ends with the last error after attemptsMax attempts', async () => {
    const cluster = new FakeCluster({ workers: 1, settings: { retry: { attemptsMax: 3 } } });
    let attempts = 0;
    cluster.channel('w1').auto = (call) => {
      attempts += 1;
      call.settle.reject(RpcError.of('CONNECTION_LOST', `attempt ${attempts}`));
    };
    const result = errorOf(cluster.client.unary(GET, {}));
    await cluster.clock.advance(5_000);
    const error = await result;
    expect(error.message).to.equal(`attempt 3 (3 attempts: ${Array(3).fill('CONNECTION_LOST at w1').join(', ')})`);
    expect(error.attempts?.map(({ message }) => message)).to.deep.equal(['attempt 1', 'attempt 2', 'attempt 3']);
    expect(attempts).to.equal(3);
  });

  it('sets maybeExecuted when an earlier attempt may have been executed', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = errorOf(cluster.client.unary(GET, {}));
    cluster.holder().fail('CONNECTION_LOST');
    await cluster.clock.advance(100);
    cluster.holder().fail('METHOD_UNKNOWN');
    const error = await result;
    expect(error.reason).to.equal('METHOD_UNKNOWN');
    expect(error.maybeExecuted).to.equal(true);
  });

  it('charges its retries to the budget, except when the failed attempt was not sent', async () => {
    const settings = { retry: { budget: { tokensMax: 1, tokensPerSuccess: 0 } } };
    const cluster = new FakeCluster({ workers: 6, settings });
    const failWith = async (reason: 'OVERLOADED' | 'CONNECT_FAILED'): Promise<void> => {
      for (const channel of cluster.channels.values()) {
        channel.auto = (call) => call.settle.reject(RpcError.of(reason, 'no'));
      }
      const result = errorOf(cluster.client.unary(PUT, {}));
      await cluster.clock.advance(5_000);
      await result;
    };
    await failWith('OVERLOADED');
    expect(cluster.client.stats()).to.include({ retries: 1, retriesDenied: 1 });
    await failWith('CONNECT_FAILED');
    expect(cluster.client.stats()).to.include({ retries: 3, retriesDenied: 1 });
  });

  it('is not retried without a token when its worker has ended', async () => {
    const settings = { retry: { budget: { tokensMax: 1, tokensPerSuccess: 0 } } };
    const cluster = new FakeCluster({ workers: 3, settings });
    cluster.env.budget.withdraw();
    const result = errorOf(cluster.client.unary(GET, {}));
    const first = cluster.holder();
    first.lose();
    cluster.add(String(first.target.id), { instance: 'second' });
    await cluster.clock.advance(100);
    expect((await result).reason).to.equal('CONNECTION_LOST');
    expect(cluster.client.stats()).to.include({ retries: 0, retriesDenied: 1 });
  });

  it('is not retried after a lost connection when the budget is 0', async () => {
    const cluster = new FakeCluster({ workers: 3, settings: { retry: { budget: { tokensMax: 0 } } } });
    const result = errorOf(cluster.client.unary(GET, {}));
    cluster.holder().lose();
    expect((await result).reason).to.equal('CONNECTION_LOST');
    expect(cluster.client.stats()).to.include({ retries: 0, retriesDenied: 1 });
  });

  it('charges nothing to the budget while there is no worker to retry at', async () => {
    const settings = { retry: { budget: { tokensMax: 1, tokensPerSuccess: 0 } } };
    const cluster = new FakeCluster({ workers: 1, settings });
    const result = cluster.client.unary(GET, {});
    cluster.holder().fail('OVERLOADED');
    cluster.remove('w1');
    await cluster.clock.runUntil(() => cluster.client.stats().retries === 2, 1_000);
    cluster.add('w2');
    await cluster.clock.advance(1_000);
    cluster.holder().answer('back');
    expect(await result).to.equal('back');
    expect(cluster.client.stats()).to.include({ retries: 2, retriesDenied: 0 });
  });

  it('gives a retry only the time that is left', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    const result = cluster.client.unary(GET, {}, { timeoutMs: 500 });
    await cluster.clock.advance(200);
    cluster.holder().fail('CONNECTION_LOST');
    expect(cluster.holder().calls[0]?.options?.timeoutMs).to.equal(300);
    cluster.holder().answer();
    await result;
  });

  it('waits as long as an overloaded worker asks', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = cluster.client.unary(GET, {});
    cluster
      .holder()
      .calls.shift()
      ?.settle.reject(RpcError.of('OVERLOADED', 'busy', { retryAfterMs: 700 }));
    await cluster.clock.advance(699);
    expect(cluster.channel('w1').calls).to.have.lengthOf(0);
    await cluster.clock.advance(1);
    cluster.holder().answer('at last');
    expect(await result).to.equal('at last');
  });

  it('does not wait for a retry past its deadline', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = errorOf(cluster.client.unary(GET, {}, { timeoutMs: 100 }));
    cluster
      .holder()
      .calls.shift()
      ?.settle.reject(RpcError.of('OVERLOADED', 'busy', { retryAfterMs: 700 }));
    expect((await result).reason).to.equal('OVERLOADED');
    expect(cluster.clock.nowMs()).to.equal(0);
  });

  it('fails with the last error when its pause ends in the millisecond of the deadline', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const { clock } = cluster;
    // Node.js truncates delays to whole milliseconds.
    const setTimer = clock.setTimer.bind(clock);
    clock.setTimer = (delayMs, ...rest) => setTimer(Math.trunc(delayMs), ...rest);
    const result = errorOf(cluster.client.unary(GET, {}, { timeoutMs: 700.5 }));
    cluster
      .holder()
      .calls.shift()
      ?.settle.reject(RpcError.of('OVERLOADED', 'busy', { retryAfterMs: 700 }));
    await clock.advance(701);
    expect(await result).to.include({ reason: 'OVERLOADED', retryable: true, maybeExecuted: false });
  });

  it('ends when its caller cancels between two attempts', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const abort = new AbortController();
    const result = errorOf(cluster.client.unary(GET, {}, { signal: abort.signal }));
    cluster.holder().fail('CONNECTION_LOST');
    abort.abort();
    const error = await result;
    expect(error.reason).to.equal('CANCELLED_BY_CALLER');
    expect(error.maybeExecuted).to.equal(true);
  });

  it('ends with the deadline of the context it is made in', async () => {
    const cluster = new FakeCluster({ workers: 0 });
    const context = { deadline: 400, signal: new AbortController().signal } as ClusterCallOptions['context'];
    const result = errorOf(cluster.client.unary(GET, {}, { waitForReady: true, context }));
    await cluster.clock.advance(399);
    expect(cluster.client.stats().waiting).to.equal(1);
    await cluster.clock.advance(1);
    expect((await result).reason).to.equal('DEADLINE');
  });

  it('fails with FILTER_INVALID for a filter that cannot be parsed', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const error = (await errorOf(cluster.client.unary(GET, {}, { filter: 'zone=' }))) as unknown as { code: string };
    expect(error.code).to.equal('FILTER_INVALID');
  });

  it('fails with CLOSED once the client is closed, also while it waits', async () => {
    const cluster = new FakeCluster({ workers: 0 });
    const waiting = errorOf(cluster.client.unary(GET, {}, { waitForReady: true }));
    await cluster.client.close();
    expect((await waiting).reason).to.equal('CLOSED');
    expect((await errorOf(cluster.client.unary(GET, {}))).reason).to.equal('CLOSED');
    expect(cluster.clock.timersPending).to.equal(0);
  });

  it('passes interceptors once, whatever the number of attempts', async () => {
    const seen: string[] = [];
    const cluster = new FakeCluster({
      workers: 2,
      interceptors: [
        (next) => (request) => {
          seen.push(request.method.name);
          return next({ ...request, options: { ...request.options, headers: { trace: '1' } } });
        },
      ],
    });
    const result = cluster.client.unary(GET, {});
    cluster.holder().fail('CONNECTION_LOST');
    expect(cluster.holder().calls[0]?.options?.headers).to.deep.equal({ trace: '1' });
    cluster.holder().answer('x');
    expect(await result).to.equal('x');
    expect(seen).to.deep.equal(['kv.get']);
  });
});

describe('a call of a method that no worker serves', () => {
  const call = (name: string) => errorOf(new FakeCluster({ workers: 2 }).client.callWorker(name, {}));

  it('fails permanently, suggesting a similar name, when workers serve other methods of that service', async () => {
    const error = await call('kv.gat');
    expect(error).to.include({
      code: 'UNIMPLEMENTED',
      reason: 'METHOD_UNKNOWN',
      retryable: false,
      maybeExecuted: false,
    });
    expect(error.message).to.equal('no worker serves kv.gat; did you mean kv.get?');
    expect((await call('kv.somethingElse')).message).to.equal('no worker serves kv.somethingElse');
  });

  it('may succeed later when no worker serves the service yet', async () => {
    expect(await call('vk.get')).to.include({
      reason: 'NO_WORKER',
      message: 'no worker serves vk.get; did you mean kv.get?',
    });
    expect(await call('shop.buy')).to.include({ reason: 'NO_WORKER', message: 'no worker serves shop.buy' });
  });

  it('is rejected by callAllWorkers too', async () => {
    const { client } = new FakeCluster({ workers: 2 });
    expect((await errorOf(client.callAllWorkers('kv.gat', {}))).reason).to.equal('METHOD_UNKNOWN');
    expect((await errorOf(client.callAllWorkers('shop.buy', {}))).reason).to.equal('NO_WORKER');
  });
});

describe('waitForReady', () => {
  it('is off by default: a call without a worker fails immediately with NO_WORKER', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    expect((await errorOf(cluster.client.unary(GET, {}, { filter: 'name=w9' }))).message).to.equal(
      'no worker serves kv.get and matches "name=w9"',
    );
    cluster.add('w1', { state: 'draining' });
    expect((await errorOf(cluster.client.unary(GET, {}))).message).to.equal(
      'no worker that serves kv.get accepts calls at the moment (1 known)',
    );
  });

  it('waits for a worker that matches', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const result = cluster.client.unary(GET, {}, { waitForReady: true, filter: 'name=w2' });
    await cluster.clock.advance(1_000);
    cluster.add('w2');
    cluster.holder().answer('new');
    expect(await result).to.equal('new');
  });

  it('waits for a connection when there is none', async () => {
    const cluster = new FakeCluster({ workers: 2 });
    for (const channel of cluster.channels.values()) channel.setState('unavailable');
    const result = cluster.client.unary(PUT, {}, { waitForReady: true, timeoutMs: 5_000 });
    await cluster.clock.advance(2_000);
    cluster.channel('w2').setState('ready');
    expect(cluster.channel('w2').calls[0]?.options?.timeoutMs).to.equal(3_000);
    cluster.channel('w2').answer('back');
    expect(await result).to.equal('back');
  });
});
