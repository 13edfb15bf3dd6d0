import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { readErrorBody } from '../../../src/rpc/wire/error-body.js';
import { FRAME } from '../../../src/rpc/wire/frame.js';
import { testIdentity } from '../../../src/testing/index.js';
import { frame, framesOf, message, open, RawClient } from './raw-peer.js';
import { failureOf, Gate, MemoryWorld } from './world.js';

const methods = {
  quick: unary<number, number>(),
  wait: unary<null, string>(),
  feed: serverStream<null, number>(),
  sum: clientStream<number, number>(),
  news: bidiStream<number, string>(),
};
const Jobs = defineService('jobs', methods);
const Renewals = defineService('flotilla.renewals', methods);

describe('the call slots of a server', () => {
  let world: MemoryWorld;
  let gate: Gate<string>;

  beforeEach(() => {
    world = new MemoryWorld();
    gate = new Gate<string>();
  });
  afterEach(() => world.close());

  function serve(limits: NonNullable<Parameters<MemoryWorld['serve']>[1]>['limits']): void {
    const handlers = {
      quick: (input: number) => input,
      wait: () => gate.promise,
      async *feed() {
        yield 1;
        await gate.promise;
      },
      async sum(numbers: AsyncIterable<number>) {
        let sum = 0;
        for await (const number of numbers) sum += number;
        return sum;
      },
      async *news() {
        yield await gate.promise;
        yield 'more';
      },
    };
    world.serve([implement(Jobs, handlers), implement(Renewals, handlers)], { limits });
  }

  /** A channel whose certificate differs from `c1`, which the attacks use. */
  function channelAs(role: 'client' | 'worker', id: string) {
    const identity = testIdentity(role, id);
    const retry = { attemptsMax: 1 };
    return world.channel({ endpoint: world.network.createEndpoint({ identity }), identity, retry });
  }

  it('are not taken by calls that were opened and never send their message', async () => {
    serve({ concurrentCallsMax: 20, callsPerPeerMax: 20 });
    const attacker = await RawClient.greet(world);
    for (let id = 1; id <= 40; id += 1) {
      attacker.send(attacker.open(), open(id % 2 === 0 ? 'jobs.quick' : 'jobs.feed', id));
    }
    await world.pass(10);
    expect(world.rpc.inFlight).to.equal(0);
    expect(await world.run(serviceClient(Jobs, channelAs('client', 'honest')).quick(7))).to.equal(7);
  });

  it('are not taken by streams that never send a message, of which a certificate may have a limited number', async () => {
    serve({ concurrentCallsMax: 20, callsPerPeerMax: 20 });
    const attacker = await RawClient.greet(world);
    const streams = Array.from({ length: 30 }, () => attacker.open());
    for (const [i, stream] of streams.entries()) {
      attacker.send(stream, open(i % 2 === 0 ? 'jobs.sum' : 'jobs.news', i + 1));
    }
    await world.pass(10);
    expect(world.rpc.inFlight, 'handlers that run').to.equal(20);
    expect(streams.filter(({ data }) => framesOf(data)[0]?.type === FRAME.ERROR)).to.have.length(10);
    const honest = serviceClient(Jobs, channelAs('client', 'honest'));
    expect(await world.run(honest.quick(7))).to.equal(7);
    expect(await world.run(honest.sum([1, 2, 3]))).to.equal(6);
    attacker.connection.close(0, '');
    gate.open('');
    await world.until('all handlers to end', () => world.rpc.inFlight === 0);
  });

  it('are taken by a stream with its first message, or with its first reply', async () => {
    serve({ concurrentCallsMax: 1 });
    const client = await RawClient.greet(world);
    const [news, sum] = [client.open(), client.open()];
    client.send(news, open('jobs.news', 1));
    client.send(sum, open('jobs.sum', 2));
    await world.pass(10);
    client.send(sum, frame(FRAME.MESSAGE, 0, 2, message(1)));
    await world.pass(10);
    const honest = serviceClient(Jobs, channelAs('client', 'honest'));
    expect(await world.run(failureOf(honest.quick(1)))).to.include({ reason: 'OVERLOADED' });
    gate.open('first');
    await world.until('the answer', () => framesOf(news.data).length > 0);
    const [refused] = framesOf(news.data);
    expect(refused?.type).to.equal(FRAME.ERROR);
    const error = readErrorBody(refused!.body, 0, refused!.body.length);
    expect(error).to.include({ reason: 'OVERLOADED', maybeExecuted: true });
    sum.stream.end();
    await world.until('the sum', () => framesOf(sum.data).length > 0);
    expect(await world.run(honest.quick(2))).to.equal(2);
    const answers: string[] = [];
    await world.run(async () => {
      for await (const answer of honest.news([])) answers.push(answer);
    });
    expect(answers).to.deep.equal(['first', 'more']);
  });

  it('are released by a call whose message stops arriving, with an error for its caller', async () => {
    serve({});
    const client = await RawClient.greet(world);
    const [silent, slow] = [client.open(), client.open()];
    client.send(silent, open('jobs.quick', 1));
    client.send(slow, open('jobs.quick', 2));
    const body = frame(FRAME.MESSAGE, 0, 2, message(Buffer.alloc(4 * LIMITS.messageProgressBytesMin)));
    for (let at = 0; at < body.length; at += LIMITS.messageProgressBytesMin) {
      client.send(slow, body.subarray(at, at + LIMITS.messageProgressBytesMin));
      await world.pass(LIMITS.messageStallMsMax * 0.9);
    }
    const [refused] = framesOf(silent.data);
    expect(refused?.type).to.equal(FRAME.ERROR);
    expect(readErrorBody(refused!.body, 0, refused!.body.length).message).to.include('did not arrive in time');
    expect(framesOf(slow.data).map((each) => each.type)).to.include(FRAME.MESSAGE);
  });

  it('are released by a call whose message exceeds the time limit, including a stream message', async () => {
    serve({});
    const client = await RawClient.greet(world);
    const calls = ['jobs.quick', 'jobs.sum'].map((method, i) => {
      const stream = client.open();
      client.send(stream, open(method, i + 1));
      return { stream, body: frame(FRAME.MESSAGE, 0, i + 1, message(Buffer.alloc(1_000_000))) };
    });
    const stepMs = LIMITS.messageStallMsMax * 0.9;
    for (let at = 0; at * stepMs < 0.9 * LIMITS.messageMsMax; at += 1) {
      for (const { stream, body } of calls) client.send(stream, body.subarray(at * 2_000, (at + 1) * 2_000));
      await world.pass(stepMs);
    }
    for (const { stream } of calls) expect(framesOf(stream.data)).to.deep.equal([]);
    await world.pass(0.2 * LIMITS.messageMsMax);
    for (const { stream } of calls) {
      const [refused] = framesOf(stream.data);
      expect(readErrorBody(refused!.body, 0, refused!.body.length).message).to.include('did not arrive in time');
    }
  });

  it('are at most `callsPerPeerMax` for all connections of one certificate', async () => {
    serve({ callsPerPeerMax: 2 });
    const [first, second] = [world.channel(), world.channel({ retry: { attemptsMax: 1 } })];
    const running = [serviceClient(Jobs, first).wait(null), serviceClient(Jobs, first).wait(null)];
    await world.until('both handlers', () => world.rpc.inFlight === 2);
    const error = await world.run(failureOf(serviceClient(Jobs, second).quick(1)));
    expect(error).to.include({ reason: 'OVERLOADED' });
    expect(error.message).to.include('callsPerPeerMax (2)');
    expect(await world.run(serviceClient(Jobs, channelAs('client', 'honest')).quick(2))).to.equal(2);
    gate.open('');
    await world.run(Promise.all(running));
    expect(await world.run(serviceClient(Jobs, second).quick(3))).to.equal(3);
  });

  it('of a class are limited for one certificate to half of what others leave free', async () => {
    serve({ concurrentCallsMax: 100, callsPerPeerMax: 25, classCallsMax: { bulk: 8, control: 2 } });
    const greedy = serviceClient(Jobs, world.channel({ retry: { attemptsMax: 1 } }));
    const honest = serviceClient(Jobs, channelAs('client', 'honest'));
    const bulk = { priority: 'bulk' } as const;
    const control = { priority: 'control' } as const;
    const running = [bulk, bulk, bulk, bulk, control].map((options) => greedy.wait(null, options));
    await world.until('all handlers', () => world.rpc.inFlight === 5);
    for (const options of [bulk, control]) {
      const error = await world.run(failureOf(greedy.quick(1, options)));
      expect(error).to.include({ reason: 'OVERLOADED' });
      expect(error.message).to.include(`in-flight ${options.priority} calls for one certificate`);
      expect(await world.run(honest.quick(2, options))).to.equal(2);
    }
    expect(await world.run(greedy.quick(3))).to.equal(3);
    gate.open('');
    await world.run(Promise.all(running));
    expect(await world.run(greedy.quick(4, bulk))).to.equal(4);
  });

  it('still count against a certificate whose connection has closed while its handlers run', async () => {
    serve({ callsPerPeerMax: 1 });
    const first = world.channel();
    const lost = failureOf(serviceClient(Jobs, first).wait(null));
    await world.until('the handler', () => world.rpc.inFlight === 1);
    await world.run(first.close());
    await world.run(lost);
    const second = serviceClient(Jobs, world.channel({ retry: { attemptsMax: 1 } }));
    expect(await world.run(failureOf(second.quick(1)))).to.include({ reason: 'OVERLOADED' });
    gate.open('');
    await world.until('the handler to end', () => world.rpc.inFlight === 0);
    expect(await world.run(second.quick(2))).to.equal(2);
  });

  it('are separate for the cluster’s internal calls and for calls by which clients follow the cluster', async () => {
    serve({ concurrentCallsMax: 1 });
    const running = serviceClient(Jobs, world.channel()).wait(null);
    await world.until('the handler', () => world.rpc.inFlight === 1);
    const worker = channelAs('worker', 'w9');
    expect(await world.run(serviceClient(Renewals, worker).quick(1))).to.equal(1);
    expect(await world.run(failureOf(serviceClient(Jobs, worker).quick(1)))).to.include({ reason: 'OVERLOADED' });
    const client = serviceClient(Renewals, channelAs('client', 'c9'));
    expect(await world.run(client.quick(2))).to.equal(2);
    const followers = Array.from({ length: LIMITS.followingCallsMax }, () => client.wait(null));
    await world.until('all that a connection may have', () => world.rpc.inFlight === 1 + followers.length);
    expect(await world.run(failureOf(client.quick(3)))).to.include({ reason: 'OVERLOADED' });
    expect(await world.run(serviceClient(Renewals, worker).quick(4)), 'the cluster goes on').to.equal(4);
    gate.open('');
    await world.run(Promise.all([running, ...followers]));
  });

  it('are limited only by the class, for calls and for their streams', async () => {
    serve({ classCallsMax: { control: 1, bulk: 1 }, classStreamsMax: { data: 2 } });
    const jobs = serviceClient(Jobs, world.channel({ retry: { attemptsMax: 1 } }));
    const renewals = serviceClient(Renewals, channelAs('worker', 'w9')).wait(null, { priority: 'control' });
    const running = jobs.wait(null, { priority: 'control' });
    await world.until('both handlers', () => world.rpc.inFlight === 2);
    expect(await world.run(failureOf(jobs.quick(1, { priority: 'control' })))).to.include({ reason: 'OVERLOADED' });
    expect(await world.run(jobs.quick(2))).to.equal(2);
    expect(await world.run(jobs.quick(3, { priority: 'bulk' }))).to.equal(3);
    const feeds = [jobs.feed(null), jobs.feed(null)].map((feed) => feed[Symbol.asyncIterator]());
    for (const feed of feeds) expect(await world.run(feed.next())).to.include({ value: 1 });
    const third = world.run(failureOf(jobs.feed(null)[Symbol.asyncIterator]().next()));
    expect((await third).message).to.include('network.data.streamsMax (2)');
    const onControl = jobs.feed(null, { priority: 'control' })[Symbol.asyncIterator]();
    expect(await world.run(failureOf(onControl.next()))).to.include({ reason: 'OVERLOADED' });
    gate.open('');
    await world.run(Promise.all([running, renewals, ...feeds.map((feed) => feed.next())]));
    expect(await world.run(jobs.feed(null)[Symbol.asyncIterator]().next())).to.include({ value: 1 });
  });
});
