import { AsyncLocalStorage } from 'node:async_hooks';
import { getEventListeners, once } from 'node:events';
import { PassThrough, Readable } from 'node:stream';
import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { jobs } from '../../../src/jobs/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
  untilDraining,
} from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Room = defineActor('room', {
  wait: unary<void, string>(),
  watch: serverStream<void, string>(),
  ignore: serverStream<void, string>(),
});
const Live = defineService('live', {
  wait: unary<void, string>(),
  batch: batched<void, string>({ sizeMax: 2 }),
  download: serverStream<void, string>(),
  upload: clientStream<string, string>(),
  session: bidiStream<string, string>(),
  nestLate: unary<void, string>(),
  giveUp: unary<void, void>(),
  listen: unary<{ name: string; waits: boolean }, void>(),
  feed: serverStream<number, number>({ resume: (_, last) => last + 1 }),
});
const TIMEOUT_MS = 20_000;

async function drainReason({ drainSignal, signal }: Pick<CallContext, 'drainSignal' | 'signal'>): Promise<string> {
  if (!drainSignal!.aborted) await once(drainSignal!, 'abort');
  signal.throwIfAborted();
  return drainSignal!.reason.reason;
}

async function joined(messages: AsyncIterable<unknown>): Promise<string> {
  const all: unknown[] = [];
  for await (const message of messages) all.push(message);
  return all.join();
}

async function* thenQuiet<Message>(first: Message): AsyncGenerator<Message> {
  yield first;
  await new Promise(() => undefined);
}

const room = implementActor(Room, {
  state: () => 0,
  handlers: {
    wait: (_actor, _input, context) => drainReason(context),
    async *watch(actor, _input, context) {
      await joined(untilDraining(actor.changes(), context));
      yield await drainReason(context);
    },
    ignore: () => thenQuiet('first'),
  },
});

async function start() {
  const cluster = new ActorCluster('drain-signal');
  const names = new AsyncLocalStorage<string>();
  const notified: unknown[] = [];
  const live = implement(Live, {
    wait: (_, context) => drainReason(context),
    batch: (inputs, context) => inputs.map(() => drainReason(context)),
    async *download(_, context) {
      yield await drainReason(context);
    },
    upload: (messages, context) => joined(untilDraining(messages, context)),
    async *session(messages, context) {
      yield* untilDraining(messages, context);
      await cluster.sleep(100);
      yield await drainReason(context);
    },
    nestLate: (_, context) => drainReason(context).then(() => context.client.service(Live).wait()),
    giveUp: (_, context) => drainReason(context).then(() => context.drainSignal!.throwIfAborted()),
    listen: ({ name, waits }, context) =>
      names.run(name, async () => {
        context.drainSignal!.addEventListener('abort', () => notified.push(names.getStore()));
        if (waits) await drainReason(context);
      }),
    async *feed(from, context) {
      yield from;
      if (from === 0) await drainReason(context);
      notified.push(from);
    },
  });
  await loadJobRunner();
  await cluster.begin(1, [live, room]);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:live.*']));
  const worker = cluster.worker('w1', [live, room]);
  const client = cluster.client();
  await cluster.pass(1_000);
  /** Starts a second worker, and drains the first. */
  async function deploy(): Promise<{ isIdle: boolean; tookMs: number }> {
    await cluster.pass(500);
    cluster.worker('w2', [live]);
    await cluster.pass(500);
    const startMs = cluster.clock.nowMs();
    const isIdle = await cluster.run(worker.drain({ timeoutMs: TIMEOUT_MS }));
    return { isIdle, tookMs: cluster.clock.nowMs() - startMs };
  }
  return { cluster, client, worker, live: client.service(Live), notified, deploy };
}

describe('context.drainSignal', () => {
  it('lets every kind of call end in good order, long before the timeout', async () => {
    const { cluster, client, live, deploy } = await start();
    const job = await cluster.run(jobs(client).service(Live).wait());
    const calls = [
      live.wait(),
      live.batch(),
      joined(live.download()),
      job.result(),
      Room.at(client, 'a').wait(),
      joined(Room.at(client, 'b').watch()),
    ];
    const sessions = [live.upload(thenQuiet('a')), joined(live.session(thenQuiet('a')))];
    const { isIdle, tookMs } = await deploy();
    expect(await cluster.run(Promise.all(calls))).to.deep.equal(calls.map(() => 'DRAINING'));
    expect(await cluster.run(Promise.all(sessions))).to.deep.equal(['a', 'a,DRAINING']);
    expect(isIdle).to.equal(true);
    expect(tookMs).to.be.below(TIMEOUT_MS / 4);
  });

  it('is aborted already in a nested call that starts during the drain', async () => {
    const { cluster, worker, live } = await start();
    const call = live.nestLate();
    await cluster.pass(100);
    expect(await cluster.run(Promise.all([call, worker.drain()]))).to.deep.equal(['DRAINING', true]);
  });

  it('reaches a job before the actors have moved, and a session only when it cannot reopen on the same worker', async () => {
    const { cluster, client, worker, live, deploy } = await start();
    joined(Room.at(client, 'a').ignore()).catch(() => undefined);
    const job = await cluster.run(jobs(client).service(Live).wait());
    const wasClosed = [job.result(), joined(live.download())].map((call) => call.then(() => worker.stats().draining));
    await deploy();
    expect(await cluster.run(Promise.all(wasClosed))).to.deep.equal([false, true]);
  });

  it('does not end a stream that resumes on another worker', async () => {
    const { cluster, live, notified, deploy } = await start();
    const feed = joined(live.feed(0));
    await deploy();
    expect(await cluster.run(feed)).to.equal('0,1');
    expect(notified).to.deep.equal([1]);
  });

  it('does not make a call run twice whose handler throws its reason', async () => {
    const { cluster, live, deploy } = await start();
    const failure = live.giveUp().catch((error: unknown) => error);
    await deploy();
    expect(await cluster.run(failure)).to.include({ code: 'UNAVAILABLE', maybeExecuted: true });
  });

  it('drops the listeners of calls that have ended, and runs the others in their async context', async () => {
    const { cluster, live, notified, deploy } = await start();
    await cluster.run(live.listen({ name: 'ended', waits: false }));
    const call = live.listen({ name: 'running', waits: true });
    await deploy();
    await cluster.run(call);
    expect(notified).to.deep.equal(['running']);
  });
});

describe('untilDraining', () => {
  it('yields all messages for a mock without the signal', async () => {
    expect(await joined(untilDraining(Readable.from([1, 2]), {}))).to.equal('1,2');
  });

  it('closes a quiet source at the signal', async () => {
    const [drain, source] = [new AbortController(), new PassThrough()];
    const read = joined(untilDraining(source, { drainSignal: drain.signal }));
    drain.abort();
    expect([await read, source.destroyed]).to.deep.equal(['', true]);
  });

  it('throws the error of its source, and leaves no listener', async () => {
    const [drainSignal, source] = [new AbortController().signal, new PassThrough()];
    const read = joined(untilDraining(source, { drainSignal })).catch(String);
    source.destroy(new Error('broken'));
    expect([await read, getEventListeners(drainSignal, 'abort')]).to.deep.equal(['Error: broken', []]);
  });
});
