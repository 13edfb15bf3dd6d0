import { getEventListeners } from 'node:events';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import {
  bidiStream,
  type ClientInterceptor,
  type ClusterCallOptions,
  clientStream,
  defineService,
  implement,
  methodRef,
  type ServiceClient,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { collect, failureOf, MemoryWorld } from '../../integration/rpc/world.js';
import { SimulatedCluster } from './simulated-cluster.js';

interface Query {
  page: number;
  bytes: Uint8Array;
}

const Pages = defineService('pages', {
  get: unary<Query, string>({ idempotent: true }),
  list: serverStream<Query, string>(),
  take: clientStream<Query, string>(),
  talk: bidiStream<Query, string>(),
  /** The first attempt is rejected. */
  flaky: unary<Query, string>({ idempotent: true }),
  /** The first attempt is never answered. */
  stuck: unary<Query, string>({ idempotent: true }),
  first: unary<Uint8Array, number | undefined>(),
  left: unary<null, number | undefined>(),
  wait: unary<null, null>(),
  nested: unary<'pages' | 'signals', unknown>(),
});

type PagesClient = ServiceClient<typeof Pages.methods, ClusterCallOptions>;

function pages() {
  const seen = new Set<string>();
  const isFirst = (method: string, { page }: Query) => !seen.has(method + page) && Boolean(seen.add(method + page));
  const get = ({ page, bytes }: Query, { headers }: { headers: Record<string, string> }) =>
    `${page} ${bytes[0]} ${headers.page}`;
  const never = new Promise<never>(() => undefined);
  return implement(Pages, {
    get,
    list: (query, context) => [get(query, context)],
    take: async (queries, context) => get((await collect(queries))[0]!, context),
    async *talk(queries, context) {
      for await (const query of queries) yield get(query, context);
    },
    flaky: (query, context) => {
      if (isFirst('flaky', query)) throw new RpcError('UNAVAILABLE', 'later', { retryable: true });
      return get(query, context);
    },
    stuck: (query, context) => (isFirst('stuck', query) ? never : get(query, context)),
    first: (bytes) => bytes[0],
    left: (_, context) => context.remainingMs(),
    wait: () => never,
    nested: async (what, { client, signal }) => {
      if (what === 'pages') return await ofEachKind(client.service(Pages));
      const calls = Array.from({ length: 30 }, () => client.service(Pages).left(null));
      const puts = Array.from({ length: 30 }, () => client.metadata.put('k', 'v'));
      const listeners = getEventListeners(signal, 'abort').length;
      await Promise.all([...calls, ...puts]);
      return [listeners, getEventListeners(signal, 'abort').length];
    },
  });
}

/** Makes three calls with one query and one options object, which change after each call. */
function inLoop<Result>(
  call: (query: Query, options: ClusterCallOptions) => Promise<Result>,
  more: ClusterCallOptions = {},
): Promise<Result[]> {
  const query = { page: 0, bytes: Buffer.alloc(1) };
  const options = { ...more, headers: { page: '' } };
  const set = (page: number): void => {
    query.page = page;
    query.bytes.fill(page);
    options.headers.page = String(page);
  };
  const calls = [1, 2, 3].map((page) => {
    set(page);
    const result = call(query, options);
    set(9);
    return result;
  });
  return Promise.all(calls);
}

const AS_GIVEN = ['1 1 1', '2 2 2', '3 3 3'];

function ofEachKind(service: PagesClient): Promise<string[][]> {
  const only = async (stream: AsyncIterable<string>) => (await collect(stream)).join();
  return Promise.all([
    inLoop(service.get),
    inLoop(service.get, { priority: 'bulk' }),
    inLoop((query, options) => only(service.list(query, options))),
    inLoop((query, options) => service.take([query], options)),
    inLoop((query, options) => only(service.talk([query], options))),
  ]);
}

describe('the arguments of a call', () => {
  let cluster: SimulatedCluster;
  let client: ClusterClient;
  let service: PagesClient;

  beforeEach(async () => {
    cluster = new SimulatedCluster('call arguments');
    await cluster.director();
    const implementation = pages();
    for (const id of ['w1', 'w2']) cluster.worker(id, [implementation]);
    client = cluster.client('operator');
    await cluster.until(() => client.registry.workerCount() === 2);
    service = client.service(Pages);
  });

  async function allowNestedCalls(): Promise<void> {
    await cluster.run(client.admin.setAccess('worker:*', ['call:*', 'write:*']));
    await cluster.clock.advance(5_000);
  }

  describe('are sent as they were at the call', () => {
    it('by each kind of method, on a new client and on a connected one', async () => {
      for (const _ of ['new', 'connected'])
        expect(await cluster.run(ofEachKind(service))).to.deep.equal(Array(5).fill(AS_GIVEN));
    });

    it('as a reused buffer of any size', async () => {
      for (const size of [1, 1, 3_000, 100_000]) {
        const buffer = Buffer.alloc(size);
        expect(await cluster.run(inLoop(({ page }) => service.first(buffer.fill(page))))).to.deep.equal([1, 2, 3]);
      }
    });

    it('in a retry and in a hedge', async () => {
      expect(await cluster.run(inLoop(service.flaky))).to.deep.equal(AS_GIVEN);
      expect(await cluster.run(inLoop(service.stuck, { hedgeAfterMs: 50 }))).to.deep.equal(AS_GIVEN);
    });

    it('to all workers, and by name', async () => {
      const all = inLoop((query, options) => client.callAllWorkers('pages.get', query, undefined, options));
      const named = inLoop((query, options) => client.callWorker('pages.get', query, 'role=worker', options));
      const values = (await cluster.run(all)).map((results) => results.map((result) => result.ok && result.value));
      expect(values).to.deep.equal(AS_GIVEN.map((value) => [value, value]));
      expect(await cluster.run(named)).to.deep.equal(AS_GIVEN);
    });

    it('from a handler, before and after its client has the list of workers', async () => {
      await allowNestedCalls();
      for (const _ of ['before', 'after']) {
        expect(await cluster.run(service.nested('pages', { filter: 'name=w1' }))).to.deep.equal(
          Array(5).fill(AS_GIVEN),
        );
      }
    });

    it('to the metadata', async () => {
      const { metadata } = client;
      const writes = [
        inLoop(({ page, bytes }) => metadata.put(`a${page}`, bytes)),
        inLoop(({ page, bytes }) => metadata.txn({ do: [{ put: `b${page}`, value: bytes }] })),
        inLoop(({ page, bytes }) => metadata.lock(`c${page}`, { value: bytes })),
        inLoop(({ page, bytes }) => metadata.election(`d${page}`).campaign(bytes)),
        metadata.put('z', runInNewContext('Uint8Array.of(4)')),
      ];
      await cluster.run(Promise.all(writes));
      const [keys, options] = [{ prefix: '' }, { keysOnly: false }];
      const entries = metadata.entries(keys, options);
      [keys.prefix, options.keysOnly] = ['none', true];
      const valuesOf = async (all: typeof entries) => (await cluster.run(collect(all))).map(({ value }) => value[0]);
      expect((await valuesOf(entries)).join('')).to.equal('1231234');
      expect((await valuesOf(metadata.entries({ prefix: 'flotilla/' }))).join('')).to.equal('123123');
    });
  });

  describe('as options', () => {
    it('are accepted as strings', async () => {
      const leftMs = (timeoutMs: unknown) => cluster.run(service.left(null, { timeoutMs } as never));
      expect(await leftMs('5s')).to.be.within(4_900, 5_000);
      expect(await leftMs('5000')).to.be.within(4_900, 5_000);
      expect(await leftMs('1m30s')).to.be.within(89_900, 90_000);
      const lease = await cluster.run(client.metadata.lease('1m' as never, { timeoutMs: '5s' } as never));
      expect(lease.ttlMs).to.equal(60_000);
      await cluster.run(Promise.all(['a', 'b'].map((key) => client.metadata.put(key, 'v'))));
      const { items } = await cluster.run(
        client.metadata.range({ prefix: '' }, { limit: '1', keysOnly: 'false' } as never),
      );
      expect(items.map((item) => item.text())).to.deep.equal(['v']);
    });

    it('may be null, infinite, getters, or among unrelated properties', async () => {
      class Settings {
        get timeoutMs(): number {
          return 7_000;
        }
      }
      const leftMs = (options: unknown) => cluster.run(service.left(null, options as never));
      expect(await leftMs(new Settings())).to.be.within(6_900, 7_000);
      expect(await leftMs({ timeoutMs: 7_000, timeout: 1, user: 'a', retries: 3 })).to.be.within(6_900, 7_000);
      for (const options of [null, 2, { timeoutMs: null, signal: null, headers: null }]) {
        expect(await leftMs(options)).to.be.within(29_900, 30_000);
      }
      for (const timeoutMs of [0, Number.POSITIVE_INFINITY]) expect(await leftMs({ timeoutMs })).to.equal(undefined);
      expect(await failureOf(leftMs({ timeoutMs: -1 }))).to.include({ reason: 'DEADLINE' });
    });

    it('are rejected by name in a call of each kind', async () => {
      const query = { page: 1, bytes: Buffer.of(1) };
      const calls: ((options: never) => Promise<unknown>)[] = [
        (options) => service.get(query, options),
        (options) => collect(service.list(query, options)),
        (options) => service.take([query], options),
        (options) => collect(service.talk([query], options)),
        (options) => client.callWorker('pages.get', query, 'role=worker', options),
        (options) => client.callAllWorkers('pages.get', query, undefined, options),
        (options) => client.status(options),
      ];
      const invalid = Object.entries({
        timeoutMs: Number.NaN,
        hedgeAfterMs: 'soon',
        signal: new AbortController(),
        headers: new Map([['a', 'b']]),
        priority: 'high',
        idempotent: 'no',
        waitForReady: {},
        compress: 'gzip',
        context: 'request',
        onHeaders: true,
        filter: { zone: 'a' },
        hashKey: { id: 1 },
        timeout: 5_000,
        timeoutMS: 5_000,
        wait_for_ready: true,
      });
      for (const [name, value] of invalid) {
        for (const call of calls) {
          const error = await cluster.run(failureOf(call({ [name]: value } as never)));
          expect(error, name).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
          expect(error.message).to.include(name);
        }
      }
      const misplaced = await failureOf(service.get(query, new AbortController().signal as never));
      expect(misplaced.message).to.match(/^the options must be an object .* AbortSignal$/);
    });

    it('are rejected by name by the metadata and the admin API', async () => {
      const { metadata, admin } = client;
      const common = { timeoutMs: 'soon', signal: {}, timeout: 1 };
      const read = { ...common, consistency: 'strong', revision: -1, limit: 1.5, keysOnly: 'yes' };
      const write = { ...common, exactlyOnce: 'no', priority: 'HIGH', lease: {}, returnPrevious: 2 };
      const cases: [object, (options: never) => Promise<unknown>][] = [
        [read, (options) => metadata.get('k', options)],
        [read, (options) => metadata.range('k', options)],
        [read, (options) => metadata.count('k', options)],
        [read, (options) => collect(metadata.entries('k', options))],
        [write, (options) => metadata.put('k', 'v', options)],
        [write, (options) => metadata.delete('k', options)],
        [write, (options) => metadata.txn({}, options)],
        [common, (options) => metadata.lease(1_000, options)],
        [common, (options) => metadata.compact(1, options)],
        [{ lease: 'a', returnPrevious: 2 }, (more: object) => metadata.txn({ do: [{ put: 'k', value: '', ...more }] })],
        [{ success: [], compare: [] }, (transaction) => metadata.txn(transaction)],
        [{ ...common, ttlMs: Number.NaN, ttl: 1 }, (options) => metadata.lock('l', options)],
        [{ ttlMs: 'long', signal: 1 }, (options) => metadata.tryLock('l', options)],
        [{ ...common, ttlMs: 'long' }, (options) => metadata.election('e').campaign('v', options)],
        [{ signal: 1 }, (options) => metadata.election('e').leader(options)],
        [
          { fromRevision: 'new', withPrevious: 2, waitForRoom: 2, signal: 1 },
          async (options) => metadata.watch('k', options),
        ],
        [common, (options) => admin.accessRules(options)],
        [common, (options) => admin.rotateGossipKeys(options)],
        [common, (options) => collect(admin.backup(options))],
        [{ ...common, group: 'all' }, (options) => admin.promoteDirector('d2', options)],
        [{ timeoutMs: 'soon', timeout: 1 }, (options) => client.drain(options)],
        [{ hashKey: {} }, async (options) => client.registry.selectWorker(undefined, options)],
      ];
      for (const [invalid, call] of cases) {
        for (const [name, value] of Object.entries(invalid)) {
          const error = await cluster.run(failureOf(call({ [name]: value } as never)));
          expect(error.message, String(call)).to.match(new RegExp(`^${name} must be|no (option )?"${name}"`));
        }
      }
    });

    it('are rejected by a key-value call that would ignore them, with the place where they belong', async () => {
      const { metadata } = client;
      const inTransaction = (operation: object) => (more: object) =>
        metadata.txn({ do: [{ ...operation, ...more } as never] });
      const cases: [object, (options: never) => Promise<unknown>][] = [
        [{ returnPrevious: true, lease: 1, limit: 1 }, (options) => metadata.txn({ do: [{ delete: 'k' }] }, options)],
        [{ returnPrevious: true, timeoutMs: 1 }, (more: object) => metadata.txn({ do: [{ delete: 'k' }], ...more })],
        [{ limit: 1, revision: 1, lease: 1, withPrevious: true }, (options) => metadata.delete('k', options)],
        [{ ttlMs: 100, ttl: 100, revision: 1, withPrevious: true }, (options) => metadata.put('k', 'v', options)],
        [{ countOnly: true, fromRevision: 1 }, (options) => metadata.range('k', options)],
        [{ revision: 1, returnPrevious: true, keysOnly: true }, async (options) => metadata.watch('k', options)],
        [{ lease: 1 }, (options) => metadata.lock('l', options)],
        [{ limit: 1, lease: 1 }, inTransaction({ delete: 'k' })],
        [{ ttlMs: 100 }, inTransaction({ put: 'k', value: 'v' })],
        [{ revision: 1, returnPrevious: true }, inTransaction({ get: 'k' })],
      ];
      await cluster.run(metadata.put('k', 'kept'));
      for (const [misplaced, call] of cases) {
        for (const [name, value] of Object.entries(misplaced)) {
          const error = await cluster.run(failureOf(call({ [name]: value } as never)));
          expect(error, String(call)).to.include({ reason: 'KV_INVALID', maybeExecuted: false });
          expect(error.message).to.include(`no option "${name}" here; it belongs to`);
        }
      }
      expect((await cluster.run(metadata.get('k')))?.text()).to.equal('kept');
    });

    it('may be shared by key-value calls if they do not change a result', async () => {
      const { metadata } = client;
      const shared = { timeoutMs: 5_000, priority: 'low', consistency: 'linearizable', returnPrevious: false } as const;
      await cluster.run(metadata.txn({ do: [{ put: 'k', value: 'v' }] }, shared));
      expect((await cluster.run(metadata.get('k', shared)))?.text()).to.equal('v');
    });

    it('apply to count and entries as to range', async () => {
      const { metadata } = client;
      const { revision } = await cluster.run(metadata.put('first', ''));
      await cluster.run(Promise.all(Array.from({ length: 1_001 }, (_, at) => metadata.put(`k${at}`, ''))));
      expect(await cluster.run(metadata.count({ prefix: '' }, { revision }))).to.equal(1);
      expect(await cluster.run(collect(metadata.entries({ prefix: '' }, { limit: 0 })))).to.have.length(1_002);
    });
  });

  describe('as a shared signal', () => {
    it('add one listener to it, and none once the calls have ended', async () => {
      const controller = new AbortController();
      const { signal } = controller;
      await cluster.run(client.metadata.lock('held'));
      const calls = Array.from({ length: 12 }).flatMap(() => [
        service.wait(null, { signal }),
        service.wait(null, { signal, priority: 'bulk' }),
        service.wait(null, { signal, idempotent: true, hedgeAfterMs: 10 }),
        service.wait(null, { signal, filter: 'name=none', waitForReady: true }),
        client.metadata.lock('held', { signal }),
      ]);
      const ended = Promise.all(calls.map(failureOf));
      const watches = Array.from({ length: 12 }).flatMap(() => [
        collect(client.metadata.watch('k', { signal })),
        collect(client.registry.watch({ signal })),
        client.metadata.get('k', { signal }),
      ]);
      expect(getEventListeners(signal, 'abort')).to.have.length(1);
      await cluster.clock.advance(1_000);
      expect(getEventListeners(signal, 'abort')).to.have.length(1);
      controller.abort();
      for (const error of await cluster.run(ended)) expect(error).to.include({ reason: 'CANCELLED_BY_CALLER' });
      await cluster.run(Promise.all(watches));

      const lasting = { signal: new AbortController().signal };
      const { metadata } = client;
      await cluster.run(
        Promise.all([service.left(null, lasting), metadata.put('k', '', lasting), metadata.lock('l', lasting)]),
      );
      await cluster.run(metadata.watch('k', lasting).close());
      expect(getEventListeners(lasting.signal, 'abort')).to.have.length(0);
    });

    it('add one listener to the signal of a handler', async () => {
      await allowNestedCalls();
      for (const _ of ['new', 'connected']) {
        expect(await cluster.run(service.nested('signals', { filter: 'name=w1' }))).to.deep.equal([1, 0]);
      }
    });
  });
});

describe('the input of a call on a channel', () => {
  let world: MemoryWorld;
  beforeEach(() => {
    world = new MemoryWorld();
    world.serve(pages());
  });
  afterEach(() => world.close());

  it('is captured for each kind of method, for a retry, and by `begin`', async () => {
    const service = serviceClient(Pages, world.channel());
    expect(await world.run(ofEachKind(service))).to.deep.equal(Array(5).fill(AS_GIVEN));
    expect(await world.run(inLoop(service.flaky))).to.deep.equal(AS_GIVEN);
    const { first } = serviceClient(Pages, world.channel());
    expect(await world.run(inLoop(({ bytes }) => first(bytes)))).to.deep.equal([1, 2, 3]);
    const channel = world.channel();
    const begun = inLoop(
      (query, options) =>
        new Promise((resolve, reject) => channel.begin(methodRef(Pages, 'get'), query, options, { resolve, reject })),
    );
    expect(await world.run(begun)).to.deep.equal(AS_GIVEN);
  });

  it('is captured before an asynchronous interceptor, which may still change it', async () => {
    const late: ClientInterceptor = (next) => async (request) => {
      await Promise.resolve();
      if (request.method.name === 'pages.flaky') (request.input as Query).page *= 10;
      return next(request);
    };
    const service = serviceClient(Pages, world.channel({ interceptors: [late] }));
    expect(await world.run(ofEachKind(service))).to.deep.equal(Array(5).fill(AS_GIVEN));
    expect(await world.run(inLoop(service.flaky))).to.deep.equal(['10 1 1', '20 2 2', '30 3 3']);
  });

  it('reaches interceptors even if it cannot be sent as it is, with the options that they define', async () => {
    const secret = Symbol('secret');
    const seen: unknown[] = [];
    const converting: ClientInterceptor = (next) => (request) => {
      seen.push(request.input, request.options);
      return next({ ...request, input: null });
    };
    const input = { why: new Error('a'), at: new Date(1), tags: new Set(['a']), byId: new Map([[1, { a: 1 }]]) };
    const options = { timeoutMs: 1_000, tenant: 'a', [secret]: 1 };
    await world.run(world.channel({ interceptors: [converting] }).unary(methodRef(Pages, 'left'), input, options));
    expect(seen).to.deep.equal([input, options]);
  });
});
