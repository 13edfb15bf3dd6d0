import { expect } from 'chai';
import { askDirectors } from '../../../src/admin/ask-directors.js';
import { DirectorClient } from '../../../src/admin/director-client.js';
import { RpcError } from '../../../src/base/index.js';
import type { NodeStats } from '../../../src/node/index.js';
import { ChannelPool } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { FakeChannel } from '../client/fake-cluster.js';

const NO_CALLS = { count: 0, p50Ms: 0, p99Ms: 0 };
const IDLE = { inFlight: 0, started: 0, failed: 0, handlerMs: NO_CALLS, recentHandlerMs: NO_CALLS };

function statsOf(id: string): NodeStats {
  const counts = { uptimeMs: 1, isDraining: false, connections: 1, inFlight: 0 };
  return { id, role: 'worker', ...counts, calls: { control: IDLE, data: IDLE, bulk: IDLE } };
}

describe('collecting statistics from all nodes', () => {
  it('returns the replies, and an error for each node that does not reply or sends an invalid reply', async () => {
    let members = ['w1', 'w2', 'w3', 'w4'].map((id, index) => ({ id, address: `127.0.0.1:${5_000 + index}` }));
    members[3] = { id: 'w4', address: 'unknown' };
    const channels: FakeChannel[] = [];
    const clock = new SimulatedClock();
    const client = new DirectorClient({
      directors: [{ host: '127.0.0.1', port: 1 }],
      channels: new ChannelPool((target) => {
        const channel = new FakeChannel(target);
        channels.push(channel);
        const id = String(target.id);
        channel.auto = ({ settle }) => {
          if (target.role === 'director') {
            const fields = { role: 'worker', state: 'active', tags: {}, methods: [] };
            settle.resolve({ members: members.map((member) => ({ ...fields, ...member })) });
          } else if (id === 'w1') settle.resolve(statsOf(id));
          else if (id === 'w2') settle.reject(RpcError.of('DEADLINE', 'silent'));
          else settle.resolve({ id, inFlight: 'many' });
        };
        return channel;
      }, clock),
      openMetadata: () => {
        throw new Error('unused');
      },
      clock,
      dispose: async () => undefined,
    });
    const answers = await client.nodes({ timeoutMs: 100 });
    expect(answers.map((answer) => (answer.ok ? answer.stats.id : answer.error.reason))).to.deep.equal([
      'w1',
      'DEADLINE',
      'PEER_VIOLATION',
      'INPUT_INVALID',
    ]);
    await client.nodes({ timeoutMs: 100 });
    const openedFor = (id: string) => channels.filter(({ target }) => String(target.id) === id).length;
    expect(openedFor('w1'), 'a connection is kept').to.equal(1);
    members = members.slice(0, 1);
    for (let second = 0; second < 20; second += 1) {
      await client.nodes({ timeoutMs: 100 });
      await clock.advance(1_000);
    }
    const open = () => channels.filter(({ state }) => state !== 'closed').map(({ target }) => String(target.id));
    expect(open()).to.deep.equal(['undefined', 'w1']);
    await client.close();
    expect(open()).to.deep.equal([]);
  });
});

describe('waiting for a slow director', () => {
  /** A client of two directors, whose calls the test settles. */
  function setUp() {
    const clock = new SimulatedClock();
    const opened: FakeChannel[] = [];
    const channels = new ChannelPool((target) => {
      const channel = new FakeChannel(target);
      channel.silent = true;
      opened.push(channel);
      return channel;
    }, clock);
    const directors = [1, 2].map((port) => ({ host: '127.0.0.1', port }));
    const openMetadata = () => expect.fail('unused');
    const client = new DirectorClient({ directors, channels, openMetadata, clock, dispose: async () => undefined });
    return { clock, opened, client };
  }

  it('retries after a failed connection, and takes a rejection for an answer', async () => {
    const { clock, opened, client } = setUp();
    const waiting = client.waitForAny(60_000);
    for (const reason of ['NOT_CONNECTED', 'CONNECTION_LOST', 'OVERLOADED'] as const) {
      await clock.advance(10_000);
      opened[1]!.pings.shift()!.settle.reject(RpcError.of(reason, reason));
    }
    await waiting;
  });

  it('reports a rejected certificate rather than the silence of another director', async () => {
    const { clock, opened, client } = setUp();
    const failure = client.waitForAny(1_000).catch((error: RpcError) => error.reason);
    opened[1]!.pings.shift()!.settle.reject(RpcError.of('UNAUTHENTICATED', 'unknown_ca'));
    await clock.advance(1_000);
    opened[0]!.pings.shift()!.settle.reject(RpcError.of('DEADLINE', 'silent'));
    expect(await failure).to.equal('UNAUTHENTICATED');
  });

  it('waits long for the first status, but only briefly for the others', async () => {
    const { clock, opened, client } = setUp();
    void askDirectors(client, 200, 60_000);
    await clock.advance(20_000);
    const [first, second] = opened.map(({ calls }) => calls[0]!);
    expect(second!.options).to.include({ timeoutMs: 60_000 });
    expect(second!.options!.signal!.aborted).to.equal(false);
    first!.settle.resolve({ id: 'd1', address: '127.0.0.1:1', groups: [] });
    await clock.advance(3_100);
    expect(second!.options!.signal!.aborted).to.equal(true);
  });
});

describe('a survey of the directors', () => {
  const clusters: Record<string, [string | undefined, string, number][]> = {
    'more answering directors': [
      ['b', 'leader', 3],
      ['a', 'follower', 2],
      ['a', 'follower', 2],
    ],
    'a leader': [
      ['b', 'follower', 3],
      ['a', 'leader', 1],
    ],
    'more members': [
      ['b', 'leader', 1],
      ['a', 'leader', 3],
    ],
    'an id': [
      [undefined, 'follower', 0],
      [undefined, 'follower', 0],
      ['a', 'leader', 1],
      ['b', 'follower', 1],
    ],
  };
  for (const [name, directors] of Object.entries(clusters)) {
    it(`describes, of two clusters, the one with ${name}`, async () => {
      const answers = directors.map(([clusterId, role, size]) => {
        const group = { id: 0, role, term: 2, commitIndex: 9, members: Array(size).fill({ node: 'd1' }) };
        return { address: clusterId, ok: true, status: { id: 'd1', clusterId, groups: [group] } };
      });
      const { silent } = await askDirectors({ statuses: async () => answers } as unknown as DirectorClient, 1, 1);
      expect(silent.map(({ address }) => address)).to.deep.equal(['b']);
    });
  }

  it('leaves out a removed director that still reports the cluster, but not one that waits to join', async () => {
    const answer = (id: string, role?: string, ...members: string[]) => {
      const group = { id: 0, role, term: 2, commitIndex: 9, members: members.map((node) => ({ node })) };
      return { address: id, ok: true, status: { id, clusterId: 'c', groups: role === undefined ? [] : [group] } };
    };
    const answers = [
      answer('d1', 'follower', 'd1', 'd2', 'd3'),
      answer('d2', 'leader', 'd2', 'd3'),
      answer('d3', 'follower', 'd2', 'd3'),
      answer('d4'),
    ];
    const { answering } = await askDirectors({ statuses: async () => answers } as unknown as DirectorClient, 1, 1);
    expect(answering.map(({ status }) => status.id)).to.deep.equal(['d2', 'd3', 'd4']);
  });
});
