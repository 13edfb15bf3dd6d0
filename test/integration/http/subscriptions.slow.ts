import { EventEmitter, once } from 'node:events';
import { setTimeout as wait } from 'node:timers/promises';
import { expect } from 'chai';
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { createClient, type GatewayError } from '../../../src/entries/browser.js';
import { END_STREAM, encodeEnvelope, KEEP_ALIVE } from '../../../src/http/browser/envelope.js';
import { defineService, implement, RpcError, serverStream, unary, type Worker } from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { all, describeAdapters, failure } from './support.js';

const follow = serverStream<{ after: number; to: number }, number, { after: string; to: number }>({
  idempotent: true,
  input: v.object({ after: v.pipe(v.string(), v.transform(Number)), to: v.number() }),
  resume: (input, last) => ({ ...input, after: String(last) }),
});
const Feed = defineService('feed', { follow });
const Room = defineActor('room', { follow });

describeAdapters('subscriptions', (site) => {
  const changes = new EventEmitter().setMaxListeners(0);
  let latest = 0;
  let worker: Worker;
  let defined: string;
  let named: string;

  async function* numbers({ after, to }: { after: number; to: number }, signal: AbortSignal) {
    if (to < 0) throw new RpcError('NOT_FOUND', 'no such feed');
    for (let next = after + 1; next <= to; next++) {
      while (latest < next) await once(changes, 'change', { signal });
      yield next;
    }
  }
  const publish = (): boolean => changes.emit('change', ++latest);
  const addWorker = async (): Promise<void> => {
    const feed = implement(Feed, { follow: (input, { signal }) => numbers(input, signal) });
    worker = await site.cluster.addWorker({ services: [feed] });
    await until(() => site.client.workers().some(({ id }) => id === worker.id));
  };
  const path = (to: number): string => `/feed/follow?message={"after":"0","to":${to}}`;

  before(async () => {
    await site.start();
    await addWorker();
    defined = await site.gateway({ services: [Feed, Room] });
    named = await site.gateway({ services: ['feed.*', 'room.*', 'absent.*'] });
  });
  beforeEach(() => {
    latest = 1;
  });
  after(() => site.close());

  it('have no gaps or repeats through reconnects, a drain, a crash and a time without workers', async () => {
    const input = { after: '0', to: 5 };
    const streams = [
      site.client.service(Feed).follow(input),
      ...[defined, named].flatMap((url) => [createClient({ url }).service(Feed).follow(input), source(url + path(5))]),
    ];
    const seen = streams.map((): unknown[] => []);
    const reading = Promise.all(
      streams.map(async (stream, index) => {
        for await (const message of stream) seen[index]!.push(message);
      }),
    );
    const delivered = () => Promise.race([reading, until(() => seen.every((list) => list.includes(latest)))]);
    await delivered();
    site.disconnect();
    publish();
    await delivered();
    for (const stop of [(old: Worker) => old.drain({ timeoutMs: '1h' }), (old: Worker) => old.close()]) {
      const old = worker;
      await addWorker();
      await stop(old);
      publish();
      await delivered();
    }
    await worker.drain({ timeoutMs: '1h' });
    publish();
    await until(() => site.client.stats().waiting === streams.length);
    await addWorker();
    await reading;
    expect(seen).to.deep.equal(streams.map(() => [1, 2, 3, 4, 5]));
  });

  it('of actors continue after an event id, at any gateway', async () => {
    const room = implementActor(Room, {
      leaseMs: 60_000,
      state: () => 0,
      handlers: { follow: (_, input, { signal }) => numbers(input, signal) },
    });
    const { id } = await site.cluster.addWorker({ services: [room] });
    await until(() => site.client.workers().some((each) => each.id === id));
    latest = 3;
    const query = '/room/follow?message={"key":"ä","input":{"after":"0","to":3}}';
    const [first, ...rest] = await all(eventsOf(await get(defined + query)));
    expect(rest.map(({ data }) => data)).to.deep.equal(['2', '3', '{}']);
    expect(await all(eventsOf(await get(named + query, first!.id)))).to.deep.equal(rest);
    expect(await all(eventsOf(await get(`${defined}${query}&lastEventId=${first!.id}`)))).to.deep.equal(rest);
  });

  it('show authenticate the input of the event id, and reject foreign ids', async () => {
    const [first] = await all(eventsOf(await get(defined + path(1))));
    const messages: unknown[] = [];
    const authenticate = ({ url }: Request) => void messages.push(new URL(url).searchParams.get('message'));
    expect((await get((await site.gateway({ services: [Feed], authenticate })) + path(1), first!.id)).status).to.equal(
      401,
    );
    expect(messages).to.deep.equal(['{"after":"1","to":1}']);
    for (const id of ['7', '999.0.', '1.0.']) expect((await get(defined + path(1), id)).status, id).to.equal(400);
  });

  it('end at a permanent error, a timeout or an abort', async () => {
    for (const client of [site.client.service(Feed), createClient({ url: named }).service(Feed)]) {
      const outcome = (to: number, options = {}) => failure(all(client.follow({ after: '0', to }, options)));
      expect(await outcome(-1)).to.include({ code: 'NOT_FOUND' });
      expect(await outcome(9, { timeoutMs: 50 })).to.include({ code: 'DEADLINE_EXCEEDED' });
      expect(await outcome(9, { signal: AbortSignal.timeout(50) })).to.include({ code: 'CANCELLED' });
    }
    for (const url of [defined, named]) expect(await all(source(url + path(-1)))).to.deep.equal([]);
  });

  it('get status 200 for transient errors, so that an EventSource retries', async () => {
    const authenticate = () => Promise.reject(new Error('the database is down'));
    for (const url of [`${named}/absent/follow`, (await site.gateway({ services: [Feed], authenticate })) + path(1)]) {
      const response = await get(url);
      expect([response.status, response.headers.get('content-type')]).to.deep.equal([200, 'text/event-stream']);
      expect(await response.text()).to.match(/^retry: \d+\nevent: interrupted\ndata: \{"error":/);
    }
  });

  it('are rejected beyond their own limit, and leave the slots of calls free', async () => {
    const Small = defineService('small', { follow, size: unary<string, number>() });
    const small = implement(Small, {
      follow: (input, { signal }) => numbers(input, signal),
      size: (text) => text.length,
    });
    await site.cluster.addWorker({ services: [small], rpc: { serverStreamsMax: 4, callsPerPeerMax: 1 } });
    await until(() => site.client.advertised('small.follow') !== undefined);
    const url = await site.gateway({ services: [Small] });
    const leaving = new AbortController();
    const client = createClient({ url, signal: leaving.signal }).service(Small);
    const first = (from: Pick<typeof client, 'follow'> = client) =>
      from.follow({ after: '0', to: 9 })[Symbol.asyncIterator]().next();
    await first();
    await first();
    expect(await failure(first())).to.include({ code: 'RESOURCE_EXHAUSTED' });
    expect(await (await get(url + path(9).replace('feed', 'small'))).text()).to.match(
      /interrupted\n.*resource_exhausted/,
    );
    expect(await client.size('x'.repeat(100_000))).to.equal(100_000);
    expect(await first((await site.cluster.client()).service(Small))).to.include({ value: 1 });
    leaving.abort();
  });

  it('leave a gateway that drains', async () => {
    const draining = new AbortController();
    const url = await site.gateway({ services: [Feed], drainSignal: draining.signal });
    const events = eventsOf(await get(url + path(9)));
    await events.next();
    draining.abort();
    expect((await all(events)).map(({ event }) => event)).to.deep.equal(['interrupted']);
  });

  it('of the browser client reconnect after a proxy error and after silence', async () => {
    const silent = ({ signal }: RequestInit) =>
      new ReadableStream({
        start(controller) {
          controller.enqueue(Buffer.concat([encodeEnvelope(KEEP_ALIVE, '1'), encodeEnvelope(0, '1')]));
          signal!.addEventListener('abort', () => controller.error(signal!.reason));
        },
      });
    const answers = [
      () => new Response('', { status: 502 }),
      (init: RequestInit) => new Response(silent(init)),
      ({ body }: RequestInit) => new Response(new Blob([body as Blob, encodeEnvelope(END_STREAM, '{}')])),
    ];
    const errors: GatewayError[] = [];
    const client = createClient({
      fetch: async (_, init) => answers.shift()!(init),
      onInterrupted: (error) => errors.push(error),
    });
    expect(await all(client.service(Feed).follow({ after: '0', to: 2 }))).to.deep.equal([1, { after: '1', to: 2 }]);
    expect(errors.join()).to.match(/HTTP 502.*silent/);
  });
});

function get(url: string, lastId = ''): Promise<Response> {
  return fetch(url, { headers: { accept: 'text/event-stream', 'last-event-id': lastId } });
}

async function* eventsOf({ body }: Response): AsyncGenerator<EventSourceMessage> {
  const events: EventSourceMessage[] = [];
  const parser = createParser({ onEvent: (event) => events.push(event) });
  for await (const text of body!.pipeThrough(new TextDecoderStream())) {
    parser.feed(text);
    yield* events.splice(0);
  }
}

/** Reconnects as an `EventSource` does, until it gets a status other than 200. */
async function* source(url: string): AsyncGenerator<unknown> {
  for (let lastId = ''; ; await wait(20)) {
    try {
      const response = await get(url, lastId);
      if (response.status !== 200) return;
      for await (const { event, data, id } of eventsOf(response)) {
        lastId = id ?? lastId;
        if (event === undefined) yield JSON.parse(data);
      }
    } catch (error) {
      if (!(error instanceof TypeError)) throw error;
    }
  }
}
