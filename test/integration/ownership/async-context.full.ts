import { once } from 'node:events';
import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import type { ServerInterceptor } from '../../../src/rpc/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { until } from '../cluster/support.js';
import { collect } from '../rpc/world.js';
import { Account, account, seen, seenInStream, user } from './context-handlers.js';

const HANDLERS = new URL('./context-handlers.js', import.meta.url);
const USERS = ['alice', 'nobody', 'bob', 'nobody'];
const Room = defineActor('room', { unary: unary<void, string>(), serverStream: serverStream<void, string>() });
const rooms = implementActor(Room, {
  state: () => 0,
  leaseMs: '60s',
  handlers: { unary: async () => seen(), serverStream: seenInStream },
});

const enter: ServerInterceptor = (next) => (input, context) => {
  if (context.headers.user !== 'nobody') user.enterWith(context.headers.user!);
  return next(input, context);
};
const run: ServerInterceptor = (next) => (input, context) =>
  context.headers.user === 'nobody' ? next(input, context) : user.run(context.headers.user!, next, input, context);
const delayed =
  (interceptor: ServerInterceptor): ServerInterceptor =>
  (next, method) =>
  async (input, context) =>
    interceptor(next, method)(await input, context);

type Ask = (options: { headers: Record<string, string>; timeoutMs: number }) => Promise<unknown>;

function callsOf(client: ClusterClient): Record<string, Ask> {
  const direct = client.service(Account);
  const durable = jobs(client).service(Account);
  return {
    unary: (options) => direct.unary(0, options),
    'a large call': (options) => direct.unary(Buffer.alloc(100_000), options),
    limited: (options) => direct.limited(0, options),
    batch: (options) => direct.batch(0, options),
    serverStream: (options) => collect(direct.serverStream(0, options)),
    clientStream: (options) => direct.clientStream([0], options),
    bidiStream: (options) => collect(direct.bidiStream([0], options)),
    'a job': async (options) => (await durable.unary(0, options)).result(),
    'a streaming job': async (options) => (await durable.serverStream(0, options)).result(),
  };
}

async function askAsEachUser(ask: Ask): Promise<unknown[]> {
  return (await Promise.all(USERS.map((name) => ask({ headers: { user: name }, timeoutMs: 120_000 })))).flat();
}

describe('the async context', () => {
  after(() => user.disable());

  for (const [how, interceptors, protocol] of [
    ['enterWith', [enter], 'quic'],
    ['run, outside tracing', [run, tracing()], 'tcp'],
    ['enterWith after an await', [delayed(enter)], 'tcp'],
    ['run after an await, inside tracing', [tracing(), delayed(run)], 'quic'],
  ] as const) {
    it(`that an interceptor sets with ${how} reaches only its own handler, over ${protocol}`, async () => {
      await using cluster = await Cluster.local({
        workers: 0,
        services: [account, rooms],
        logger: silentLogger,
        transport: { protocol },
      });
      await cluster.addWorker({ interceptors });
      const client = await cluster.client();
      const calls = callsOf(client);
      calls['an actor'] = (options) => Room.at(client, 'a').unary(undefined, options);
      calls["an actor's stream"] = (options) => collect(Room.at(client, 'a').serverStream(undefined, options));
      for (const [kind, ask] of Object.entries(calls)) {
        expect(await askAsEachUser(ask), kind).to.deep.equal(kind === 'batch' ? USERS.map(() => 'nobody') : USERS);
      }
    });
  }

  for (const [where, pool] of [
    ['thread', inThreads(Account, HANDLERS, { threads: 1 })],
    ['process', inProcesses(Account, HANDLERS, { processes: 1 })],
  ] as const) {
    it(`of a pooled handler does not reach the next one in its ${where}`, async () => {
      await using cluster = await Cluster.local({ workers: 1, services: [pool], logger: silentLogger });
      for (const [kind, ask] of Object.entries(callsOf(await cluster.client()))) {
        expect(await askAsEachUser(ask), kind).to.deep.equal(USERS.map(() => 'nobody'));
      }
    });
  }

  it("of an actor's call does not reach the abort listener of the next one in its mailbox", async () => {
    const begun: string[] = [];
    const found: unknown[] = [];
    const waitingRooms = implementActor(Room, {
      state: () => 0,
      leaseMs: '60s',
      handlers: {
        unary(_actor, _, { signal, headers }) {
          begun.push(headers.user!);
          signal.addEventListener('abort', () => found.push(user.getStore()));
          return once(signal, 'abort').then(String);
        },
        serverStream: seenInStream,
      },
    });
    await using cluster = await Cluster.local({ workers: 0, services: [waitingRooms], logger: silentLogger });
    await cluster.addWorker({ interceptors: [run] });
    const room = Room.at(await cluster.client(), 'a');
    const aborts = new Map(['alice', 'bob'].map((name) => [name, new AbortController()]));
    for (const [name, { signal }] of aborts)
      room.unary(undefined, { headers: { user: name }, signal }).catch(() => undefined);
    for (const at of [0, 1]) {
      await until(() => begun.length > at);
      aborts.get(begun[at]!)!.abort();
    }
    await until(() => found.length === 2);
    expect(found).to.deep.equal(begun);
  });

  it('of a scheduled run does not reach the next one', async () => {
    const found: string[] = [];
    const services = [schedule('report', { every: '1s' }, () => void found.push(seen()))];
    await using _cluster = await Cluster.local({ workers: 1, services, logger: silentLogger });
    await until(() => found.length >= 2);
    expect(found.slice(0, 2)).to.deep.equal(['nobody', 'nobody']);
  });

  it("is the call's own in abort listeners, and the caller's in its input, its callbacks and its continuation", async () => {
    const Waiting = defineService('waiting', { wait: unary<void, void>() });
    const found: string[] = [];
    const note = (name: unknown, where: string) => void found.push(`${where}: ${user.getStore() === name}`);
    let waitingCalls = 0;
    const waiting = implement(Waiting, {
      async wait(_, { signal, headers }) {
        signal.addEventListener('abort', () => note(headers.user, 'abort'));
        waitingCalls += 1;
        await once(signal, 'abort');
      },
    });
    const withHeader: ServerInterceptor = (next) => (input, context) => {
      context.setHeader('a', 'b');
      return next(input, context);
    };
    await using cluster = await Cluster.local({ workers: 0, services: [account, waiting], logger: silentLogger });
    await cluster.addWorker({ interceptors: [enter, withHeader] });
    const client = await cluster.client();
    const abort = new AbortController();
    async function callAs(name: string) {
      const options = { headers: { user: name }, signal: abort.signal };
      function* inputs() {
        yield note(name, 'input');
      }
      await client.service(Account).limited(0, { ...options, onHeaders: () => note(name, 'onHeaders') });
      await client.service(Account).clientStream(inputs(), options);
      await client
        .service(Waiting)
        .wait(undefined, options)
        .catch(() => note(name, 'continuation'));
    }
    const calls = ['alice', 'bob'].map((name) => user.run(name, callAs, name));
    await until(() => waitingCalls === 2);
    abort.abort();
    await Promise.all(calls);
    await until(() => found.length === 8);
    expect([...new Set(found)].sort()).to.deep.equal([
      'abort: true',
      'continuation: true',
      'input: true',
      'onHeaders: true',
    ]);
  });
});
