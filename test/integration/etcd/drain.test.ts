import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { setTimeout } from 'node:timers/promises';
import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import * as pb from '../../../src/etcd/messages.js';
import { Director, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import { startGateway } from './gateway.js';
import { framed, openCall, roundTrip } from './raw-calls.js';

/** Longer than a test may take, so a call that holds the drain fails the test. */
const ENDLESS = { timeoutMs: 600_000 };
const PUT = framed(pb.PutRequest, { key: 'k', value: Buffer.from('v') });
const WATCH = framed(pb.WatchRequest, { create_request: { key: 'k' } });

const urlOf = (director: Director): string => `http://${formatAddress(director.etcdAddress!)}`;
const sessionAt = (director: Director): ClientHttp2Session => connect(urlOf(director)).on('error', () => undefined);

/** Sends the headers of an HTTP/1.1 request, and waits until the director has accepted it. */
async function accepted(url: string, method: string, agent: Agent | false = false) {
  const sent = request(url, { method, agent, headers: { expect: '100-continue' } });
  const answer = (async (): Promise<string> => {
    const response: IncomingMessage = (await once(sent, 'response'))[0];
    return `${response.statusCode} ${response.headers.connection} ${Buffer.concat(await response.toArray())}`;
  })();
  await once(sent, 'continue');
  return { sent, answer };
}

/** Drains a director while writes over each protocol lack their last bytes. */
async function expectAnswers(director: Director): Promise<void> {
  const session = sessionAt(director);
  const grpc = openCall(session, 'etcdserverpb.KV/Put');
  grpc.stream.write(PUT.subarray(0, 7));
  const overHttp2 = session.request({ ':method': 'PUT', ':path': '/kv/a' });
  const response = once(overHttp2.resume(), 'response');
  const json = await accepted(`${urlOf(director)}/v3/kv/put`, 'POST', new Agent({ keepAlive: true }));
  await roundTrip(session);
  const drained = director.drain(ENDLESS);
  await once(session, 'goaway');
  // Long enough for a director that does not wait to close.
  await Promise.race([drained, setTimeout(400)]);
  grpc.stream.end(PUT.subarray(7));
  overHttp2.end('value');
  json.sent.end('{"key":"Yg=="}');
  expect(await grpc.outcome()).to.equal('0');
  expect((await response)[0][':status']).to.equal(204);
  expect(await json.answer).to.match(/^200 close /);
  expect(await drained).to.equal(true);
}

describe('etcd: a draining director', () => {
  let director: Director;
  let close: () => Promise<void>;

  beforeEach(async () => {
    ({ director, close } = await startGateway({ etcdHttpWrites: true }));
  });

  afterEach(() => close());

  it('answers the calls that it has accepted', () => expectAnswers(director));

  it('gives up on a call at the timeout, and reports that', async () => {
    const session = sessionAt(director);
    const { outcome } = openCall(session, 'etcdserverpb.KV/Put');
    await roundTrip(session);
    expect([await director.drain({ timeoutMs: 50 }), await outcome()]).to.deep.equal([false, 'none']);
  });

  it('ends the calls that could wait indefinitely as unavailable', async () => {
    const session = sessionAt(director);
    const holder = openCall(session, 'v3lockpb.Lock/Lock');
    holder.stream.end(framed(pb.LockRequest, { name: 'lock' }));
    expect(await holder.outcome()).to.equal('0');
    const calls = Object.entries({
      'etcdserverpb.Watch/Watch': WATCH,
      'etcdserverpb.Lease/LeaseKeepAlive': framed(pb.LeaseKeepAliveRequest, { ID: 1 }),
      'grpc.health.v1.Health/Watch': framed({}, {}),
      'v3electionpb.Election/Observe': framed(pb.LeaderRequest, { name: 'lock' }),
      'v3electionpb.Election/Campaign': framed(pb.CampaignRequest, { name: 'lock' }),
      'v3lockpb.Lock/Lock': framed(pb.LockRequest, { name: 'lock' }),
    }).map(([path, message]) => {
      const { stream, outcome } = openCall(session, path);
      stream.write(message);
      return outcome();
    });
    const wait = await accepted(`${urlOf(director)}/kv/k?wait`, 'GET');
    const watch = await accepted(`${urlOf(director)}/v3/watch`, 'POST');
    const renewal = await accepted(`${urlOf(director)}/v3/lease/keepalive`, 'POST');
    wait.sent.end();
    watch.sent.end('{"create_request":{"key":"aw=="}}');
    await once(watch.sent, 'response');
    await roundTrip(session);
    const drained = director.drain(ENDLESS);
    renewal.sent.end('{"ID":"7"}');
    expect(await drained).to.equal(true);
    for (const outcome of await Promise.all(calls)) expect(outcome).to.match(/^14 \w+: server stopped$/);
    expect(await wait.answer).to.match(/^503 /);
    expect(await watch.answer).to.match(/"created":true.*\n\{"error":\{"code":14/);
    expect(await renewal.answer).to.match(/^200 close \{"result":.*"ID":"7"\}\}\n$/);
  });

  it('waits for a client that reads a large reply late, but not for a stalled watcher', async () => {
    const [reader, watcher] = [sessionAt(director), sessionAt(director)];
    const watch = openCall(watcher, 'etcdserverpb.Watch/Watch');
    watch.stream.write(WATCH);
    await once(watch.stream, 'readable');
    await director.metadata.put('k', Buffer.alloc(1_000_000));
    const range = openCall(reader, 'etcdserverpb.KV/Range');
    await once(range.stream.end(framed(pb.RangeRequest, { key: 'k' })), 'response');
    while (watch.stream.readableLength < 1_000) await setTimeout(5);
    const drained = director.drain(ENDLESS);
    while (!watch.stream.closed) await setTimeout(20);
    expect([await range.outcome(), await drained]).to.deep.equal(['0', true]);
    watcher.destroy();
  });
});

describe('etcd: a rolling restart', () => {
  it('answers the accepted calls at the leader and at a follower', async () => {
    const ports = await freePorts('127.0.0.1', 3);
    const peers = Object.fromEntries(ports.map((port, at) => [`d${at + 1}`, `127.0.0.1:${port}`]));
    const common = { peers, etcd: '127.0.0.1:0', etcdHttpWrites: true };
    const directors = await Promise.all(
      Object.entries(peers).map(async ([id, listen]) =>
        Director.start({ ...common, listen, tls: await pemFor('director', id) }),
      ),
    );
    const find = async (isLeader: boolean, among: readonly Director[]): Promise<Director> => {
      for (;;) {
        const leader = among.find((director) => director.status().groups[0]?.leader === director.id);
        if (leader !== undefined) return isLeader ? leader : among.find((director) => director !== leader)!;
        await setTimeout(20);
      }
    };
    try {
      const leader = await find(true, directors);
      await expectAnswers(leader);
      await expectAnswers(
        await find(
          false,
          directors.filter((director) => director !== leader),
        ),
      );
    } finally {
      await Promise.all(directors.map((director) => director.close()));
    }
  });
});
