import { getEventListeners } from 'node:events';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import { bidiStream, clientStream, defineService, implement, serverStream, unary } from '../../../src/index.js';
import { type CallOptions, type ClientInterceptor, type ClientRequest, serviceClient } from '../../../src/rpc/index.js';
import { streamOf } from '../../../src/rpc/interceptor.js';
import { errorOf } from '../cluster/support.js';
import { collect, Gate, MemoryWorld } from './world.js';

const Shop = defineService('shop', {
  pay: unary<string, number>(),
  list: serverStream<string, number>(),
  add: clientStream<number, number[]>(),
  echo: bidiStream<number, number>(),
});

async function* numbers() {
  yield* [1, 2];
}

describe('an abort during a client interceptor', () => {
  let world: MemoryWorld;
  let token: Gate;
  let starts: number;
  beforeEach(() => {
    world = new MemoryWorld();
    token = new Gate();
    starts = 0;
    const service = implement(Shop, {
      pay: (pace) => (pace === 'never' ? new Promise<number>(() => undefined) : 1),
      list: numbers,
      add: (inputs) => collect(inputs),
      echo: (inputs) => inputs,
    });
    world.serve(service, {
      interceptors: [
        (next) => (input, context) => {
          starts += 1;
          return next(input, context);
        },
      ],
    });
  });
  afterEach(() => world.close());

  const connect = (...interceptors: ClientInterceptor[]) => serviceClient(Shop, world.channel({ interceptors }));
  const withToken: ClientInterceptor = (next) => (request) => token.promise.then(() => next(request));

  async function aborted<Result>(call: (options: CallOptions) => Promise<Result>): Promise<Result> {
    const controller = new AbortController();
    const result = call({ signal: controller.signal });
    await world.pass(100);
    controller.abort();
    return await world.run(result);
  }

  const CALLS: Record<string, (shop: ReturnType<typeof connect>, options: CallOptions) => Promise<unknown>> = {
    'a unary call': (shop, options) => shop.pay('', options),
    'a server stream': (shop, options) => collect(shop.list('', options)),
    'a client stream': (shop, options) => shop.add(numbers(), options),
    'a bidirectional stream': (shop, options) => collect(shop.echo(numbers(), options)),
  };
  for (const [kind, call] of Object.entries(CALLS)) {
    it(`ends ${kind} when its channel is closed`, async () => {
      const channel = world.channel({ interceptors: [withToken] });
      const failure = errorOf(call(serviceClient(Shop, channel), {}));
      await world.pass(100);
      await world.run(channel.close());
      expect((await world.run(failure)).reason).to.equal('CLOSED');
    });

    it(`lets a drain of its channel wait for ${kind}`, async () => {
      const channel = world.channel({ interceptors: [withToken] });
      const result = call(serviceClient(Shop, channel), {});
      const drained = channel.drain();
      await world.pass(100);
      token.open();
      await world.run(result);
      expect(starts).to.equal(1);
      expect(await world.run(drained)).to.equal(true);
    });

    it(`ends ${kind}, whose handler never starts`, async () => {
      const shop = connect(withToken);
      expect((await errorOf(aborted((options) => call(shop, options)))).reason).to.equal('CANCELLED_BY_CALLER');
      expect((await errorOf(world.run(call(shop, { signal: AbortSignal.abort() })))).code).to.equal('CANCELLED');
      token.open();
      await world.pass(1_000);
      expect(starts).to.equal(0);
    });

    it(`leaves the request and the options that interceptors pass to each other for ${kind}`, async () => {
      const seen: ClientRequest[] = [];
      const record: ClientInterceptor = (next) => (request) => {
        seen.push(request);
        return next(request);
      };
      await world.run(call(connect(record, record), { signal: new AbortController().signal }));
      expect(seen[1]).to.equal(seen[0]);
    });

    it(`is no longer awaited when ${kind} has ended`, async () => {
      const { signal } = new AbortController();
      token.open();
      await world.run(call(connect(withToken), { signal }));
      expect(getEventListeners(signal, 'abort')).to.have.length(0);
    });
  }

  it('ends a call whose handler has run, and does not deny that', async () => {
    const shop = connect(
      (next) => (request) => Promise.resolve(next({ ...request, options: {} })).then(() => token.promise),
    );
    expect(await errorOf(aborted((options) => shop.pay('', options)))).to.include({
      code: 'CANCELLED',
      maybeExecuted: true,
    });
  });

  it('ends a stream between two replies, and closes the interceptor when it continues', async () => {
    const closed = new Gate();
    const shop = connect(
      (next) =>
        async function* (request) {
          try {
            for await (const reply of next(request) as AsyncIterable<number>)
              yield reply === 1 ? reply : await token.promise;
          } finally {
            closed.open();
          }
        },
    );
    expect((await errorOf(aborted((options) => collect(shop.list('', options))))).code).to.equal('CANCELLED');
    token.open();
    await world.run(closed.promise);
  });

  it('leaves the outcome to an interceptor that receives it from next', async () => {
    const shop = connect(
      (next) => (request) => Promise.resolve(next(request)).catch(() => token.promise.then(() => 7)),
    );
    world.clock.setTimer(1_000, () => token.open());
    expect(await aborted((options) => shop.pay('never', options))).to.equal(7);
  });

  it('also leaves it to one that builds its request from scratch', async () => {
    const shop = connect(
      (next) =>
        ({ method, input, options: { signal } }) =>
          Promise.resolve(next({ method, input, options: { signal } })).catch(() => token.promise.then(() => 7)),
    );
    world.clock.setTimer(1_000, () => token.open());
    expect(await aborted((options) => shop.pay('never', options))).to.equal(7);
  });

  it('lets an inner interceptor answer synchronously, also with null', async () => {
    const shop = connect(
      (next) => next,
      () => () => null as never,
    );
    expect(await shop.pay('', { signal: new AbortController().signal })).to.equal(null);
  });

  it('leaves a synchronous answer with a next method as it is', async () => {
    const page = { next: (count: number) => count };
    const shop = connect(
      (next) => next,
      () => () => page as never,
    );
    await shop.pay('', { signal: new AbortController().signal });
    expect(page.next(2)).to.equal(2);
  });

  it('passes on the very request and options of an interceptor that adds the first signal', async () => {
    const seen: ClientRequest[] = [];
    const shop = connect(
      (next) => (request) => {
        const options = Object.assign(Object.create(request.options), { signal: new AbortController().signal });
        seen.push({ ...request, options });
        return next(seen[0]!);
      },
      (next) => (request) => {
        seen.push(request);
        return next(request);
      },
    );
    await world.run(shop.pay('', { headers: { tenant: 'a' } }));
    expect(seen[1]).to.equal(seen[0]);
    expect(seen[1]!.options.headers).to.deep.equal({ tenant: 'a' });
  });

  it("adds nothing to the caller's own options", async () => {
    const options = { signal: new AbortController().signal };
    for (const call of Object.values(CALLS))
      await world.run(
        call(
          connect((next) => next),
          options,
        ),
      );
    expect(Reflect.ownKeys(options)).to.deep.equal(['signal']);
  });

  it('also leaves it to one that replaces the signal', async () => {
    const shop = connect((next) => ({ method, input, options }) => {
      const request = { method, input, options: { ...options, signal: AbortSignal.any([options.signal!]) } };
      return Promise.resolve(next(request)).catch(() => token.promise.then(() => 7));
    });
    world.clock.setTimer(1_000, () => token.open());
    expect(await aborted((options) => shop.pay('never', options))).to.equal(7);
  });

  it('also leaves it to one that rebuilds frozen options', async () => {
    const controller = new AbortController();
    const shop = connect(
      (next) => (request) => next(Object.freeze({ ...request, options: Object.freeze({ signal: controller.signal }) })),
      (next) =>
        ({ method, input, options }) => {
          const request = { method, input, options: { ...options, signal: AbortSignal.any([options.signal!]) } };
          return Promise.resolve(next(request)).catch(() => token.promise.then(() => 7));
        },
    );
    world.clock.setTimer(100, () => controller.abort());
    world.clock.setTimer(1_000, () => token.open());
    expect(await world.run(shop.pay('never'))).to.equal(7);
  });

  it('ends the one branch of a call whose signal is aborted', async () => {
    const fanOut: ClientInterceptor = (next) => (request) => {
      void errorOf(
        next({
          ...request,
          input: 'never',
          options: { ...request.options, signal: new AbortController().signal },
        }) as Promise<unknown>,
      );
      return next(request);
    };
    const shop = connect(fanOut, (next) => (request) => (request.input === 'never' ? next : withToken(next))(request));
    const pay = (options: CallOptions) => shop.pay('', { ...options, timeoutMs: 0 });
    expect((await errorOf(aborted(pay))).code).to.equal('CANCELLED');
  });

  it('ends a call that waits, although another call with its signal is in flight', async () => {
    const shop = connect(
      (next) =>
        ({ method, input, options }) =>
          (input === 'never' ? next : withToken(next))({ method, input, options: { ...options } }),
    );
    const calls = (options: CallOptions) => Promise.all(['never', ''].map((pace) => errorOf(shop.pay(pace, options))));
    expect((await aborted(calls)).map(({ code }) => code)).to.deep.equal(['CANCELLED', 'CANCELLED']);
  });

  it('ends a stream that the interceptor returns as a Node.js stream', async () => {
    const shop = connect(
      (next) => (request) => Readable.from(streamOf(withToken(next)(request)) as AsyncIterable<number>),
    );
    expect((await errorOf(aborted((options) => collect(shop.list('', options))))).code).to.equal('CANCELLED');
  });

  it('rejects a retry with the same input, which the interceptor may yet read', async () => {
    const [shop, input] = [connect(withToken), numbers()];
    await errorOf(aborted((options) => shop.add(input, options)));
    const error = await errorOf(world.run(shop.add(input, { timeoutMs: 500 })));
    expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
    expect(error.message).to.include('reopenable');
  });

  it('reaches an outer interceptor as the error of next, even if that one builds new options', async () => {
    const fallback: ClientInterceptor = (next) => (request) =>
      Promise.resolve(next({ ...request, options: { signal: request.options.signal } })).catch(() => 7);
    expect(await aborted((options) => connect(fallback, withToken).pay('', options))).to.equal(7);
  });
});
