import { expect } from 'chai';
import { formatAddress, nodeId, Prng, parseAddress, RpcError, silentLogger } from '../../../src/base/index.js';
import { Directors, type DirectorsDependencies } from '../../../src/discovery/index.js';
import type { ChannelTarget, NodeChannel } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

type Answer = 'silent' | 'ready' | 'noLeader' | 'soon';

function directorsOf(seeds: readonly string[], deps: Partial<DirectorsDependencies> = {}): Directors {
  const defaults = { clock: new SimulatedClock(), random: new Prng('locator'), logger: silentLogger };
  const directors = new Directors({
    ...defaults,
    open: opener(async () => ({})),
    seeds: seeds.map(parseAddress),
    ...deps,
  });
  directors.prefer(directors.list());
  return directors;
}

/** Opens channels whose calls are answered by `ask`. */
function opener(ask: (target: ChannelTarget) => Promise<unknown>, isAffordable = true) {
  const unused = { connect() {}, onSilence() {}, rttMs: () => 0, heardMs: 0, drain: async () => true };
  return (target: ChannelTarget) => ({ ...unused, isAffordable, unary: () => ask(target) }) as unknown as NodeChannel;
}

function workersAt(...addresses: string[]) {
  return addresses.map((address, at) => ({ id: nodeId(`w${at}`), address: parseAddress(address) }));
}

/** Asks directors that answer as given, and returns who was chosen and when. */
async function reach(answers: Record<string, Answer>, latencyMs = 5, known = answers, isLost = false): Promise<string> {
  const clock = new SimulatedClock();
  const random = new Prng('reach');
  const channels = {
    ask: ({ address, role }: ChannelTarget) =>
      new Promise((resolve, reject) => {
        if (role === 'worker') return resolve({ directors: Object.keys(answers) });
        const answer = answers[formatAddress(address)] as Answer;
        if (answer === 'silent') clock.setTimer(1_000, () => reject(RpcError.of('DEADLINE', 'no answer')));
        else
          clock.setTimer(latencyMs * (1 + random.float() / 10), () => {
            if (answer === 'ready' || (answer === 'soon' && clock.nowMs() >= LEADER_MS)) resolve({});
            else reject(RpcError.of('NO_LEADER', answer));
          });
      }),
  };
  const directors = directorsOf(Object.keys(known), {
    open: opener(channels.ask),
    clock,
    workers: () => workersAt('w:1'),
  });
  if (isLost) directors.use(directors.next());
  const { signal } = new AbortController();
  let text = '';
  const ended = (what: string): void => {
    text = `${what} after ${Math.floor(clock.nowMs() / 10) * 10} ms`;
  };
  void directors.find(0, signal).then(
    (address) => ended(formatAddress(address)),
    (error: RpcError) => ended(error.reason),
  );
  await clock.runUntil(() => text !== '', 10_000);
  return text;
}

/** When the directors that answer `soon` know a leader. */
const LEADER_MS = 400;

describe('the search for a director', () => {
  it('returns the first director when it answers, and the only one without asking', async () => {
    expect(await reach({ 'a:1': 'ready', 'b:1': 'ready' })).to.equal('a:1 after 0 ms');
    expect(await reach({ 'a:1': 'silent' })).to.equal('a:1 after 0 ms');
  });

  it('loses 250 ms for each silent director', async () => {
    expect(await reach({ 'a:1': 'silent', 'b:1': 'silent', 'c:1': 'ready' })).to.equal('c:1 after 500 ms');
  });

  it('loses no time on directors that know no leader', async () => {
    expect(await reach({ 'a:1': 'noLeader', 'b:1': 'noLeader', 'c:1': 'ready' })).to.equal('c:1 after 10 ms');
  });

  it('asks directors that knew no leader again while others are silent', async () => {
    expect(await reach({ 'a:1': 'silent', 'b:1': 'soon', 'c:1': 'noLeader' })).to.match(/^b:1 after 7\d0 ms$/);
  });

  it('waits for a director that is slow when no other is there', async () => {
    expect(await reach({ 'a:1': 'ready', 'b:1': 'silent' }, 600)).to.match(/^a:1 after 6\d0 ms$/);
  });

  it('returns the first one when none is ready, so that a call to it reports the cause', async () => {
    expect(await reach({ 'a:1': 'noLeader', 'b:1': 'silent', 'c:1': 'silent' })).to.match(/^a:1 after 12\d0 ms$/);
  });

  it('reports the rejection of a director instead of the silence of another', async () => {
    const answers = { 'a:1': 'silent', 'b:1': 'silent', 'c:1': 'noLeader' } as const;
    expect(await reach(answers, 5, answers, true)).to.match(/^NO_LEADER after/);
  });

  it('asks others for the directors when it has lost all that it knows', async () => {
    const answers = { 'a:1': 'silent', 'b:1': 'silent', 'c:1': 'ready' } as const;
    expect(await reach(answers, 5, { 'a:1': 'silent' }, true)).to.equal('c:1 after 200 ms');
    expect(await reach({ 'a:1': 'silent' }, 5, { 'a:1': 'silent' }, true)).to.equal('DEADLINE after 1000 ms');
  });
});

function listOf(...seeds: string[]): Directors {
  return directorsOf(seeds);
}

function take(list: Directors, count: number): string[] {
  return Array.from({ length: count }, () => formatAddress(list.next()));
}

describe('the list of directors', () => {
  it('returns the directors in rotation', () => {
    expect(take(listOf('b:1', 'c:1', 'a:1'), 4)).to.deep.equal(['b:1', 'c:1', 'a:1', 'b:1']);
  });

  it('keeps its seeds, and replaces what it has learned before', () => {
    const list = listOf('a:1');
    list.learn(['a:1', 'b:1', '[::1]:7']);
    expect(String(list)).to.equal('a:1, b:1, [::1]:7');
    list.learn(['c:1']);
    expect(String(list)).to.equal('a:1, c:1');
    list.learn([]);
    expect(list.size).to.equal(1);
  });

  it('continues after the current director when it learns new ones', () => {
    const list = listOf('a:1');
    expect(take(list, 1)).to.deep.equal(['a:1']);
    list.learn(['a:1', 'b:1', 'c:1']);
    expect(take(list, 3)).to.deep.equal(['b:1', 'c:1', 'a:1']);
    expect(take(list, 2)).to.deep.equal(['b:1', 'c:1']);
    list.learn([]);
    expect(take(list, 2)).to.deep.equal(['a:1', 'a:1']);
  });

  it('returns an address that was suggested before those that were tried already', () => {
    const list = listOf('a:1', 'b:1');
    expect(take(list, 3)).to.deep.equal(['a:1', 'b:1', 'a:1']);
    list.suggest(['c:1', 'b:1']);
    expect(take(list, 4)).to.deep.equal(['c:1', 'b:1', 'a:1', 'c:1']);
    list.learn(['d:1']);
    expect(String(list)).to.equal('a:1, b:1, d:1, c:1');
  });

  it('has only those that are named now, the seeds and the one in use, however often all have moved', () => {
    const list = listOf('a:1');
    for (let port = 100; port < 1_000; port += 3) {
      const names = [port, port + 1, port + 2].map((each) => `b:${each}`);
      list.learn(names);
      list.use(parseAddress(`b:${port}`));
      expect([...list.all()].map(({ name }) => name)).to.include.members(['a:1', ...names]);
      expect([...list.all()]).to.have.length.at.most(5);
    }
  });

  it('ignores malformed addresses, and those beyond its limit', () => {
    const list = listOf('a:1');
    list.learn(['', 'b', 'b:0', 'b:99999', 'b:1:1', 'http://b:1', 'b:2']);
    expect(String(list)).to.equal('a:1, b:2');
    list.learn(Array.from({ length: 64 }, (_, port) => `b:${port + 1}`));
    expect(list.size).to.equal(33);
  });
});

describe('the query for director addresses', () => {
  /** Returns the directors that a locator knows after it has asked workers with these answers. */
  async function told(...answers: unknown[]): Promise<string[]> {
    const ask = async ({ address }: ChannelTarget) => {
      const directors = answers[address.port - 1];
      if (directors instanceof Error) throw directors;
      return { directors };
    };
    const workers = () => workersAt(...answers.map((_, at) => `w:${at + 1}`));
    const locator = directorsOf(['seed:1'], {
      open: opener(ask),
      workers,
    });
    await locator.askOthers([]);
    return locator.list().slice(1).map(formatAddress);
  }

  it('merges the replies of two nodes, and ignores nodes that fail', async () => {
    expect(await told(['a:1', 'b:2'], ['b:2', 'c:3'])).to.have.members(['a:1', 'b:2', 'c:3']);
    expect(await told(RpcError.of('DEADLINE', 'no answer'), ['a:1'])).to.deep.equal(['a:1']);
    expect(await told()).to.deep.equal([]);
  });

  it('accepts few addresses from one node, and only strings', async () => {
    expect(await told(Array.from({ length: 10_000 }, (_, at) => `10.0.0.1:${at + 1}`))).to.have.length(16);
    expect(await told([7, 'a:1', null])).to.deep.equal(['a:1']);
    expect(await told('a:1')).to.deep.equal([]);
  });

  it('finds the director that has a leader among the addresses of a name', async () => {
    const clock = new SimulatedClock();
    const ask = async ({ address }: ChannelTarget) => {
      if (address.host !== '10.0.0.2') throw RpcError.of('NO_LEADER', 'cut off');
      return {};
    };
    const resolve = async () => ['10.0.0.1', '10.0.0.2'];
    const locator = directorsOf(['directors:1'], {
      open: opener(ask),
      clock,
      resolve,
    });
    const found: string[] = [];
    void (async () => {
      const { signal } = new AbortController();
      for (const failures of [0, 1, 2]) found.push(await locator.find(failures, signal).then(formatAddress, String));
    })();
    await clock.runUntil(() => found.length === 3, 10_000);
    expect([found[0], found[2]]).to.deep.equal(['directors:1', '10.0.0.2:1']);
  });

  it('reports a rejected certificate although the first director is silent', async () => {
    const ask = async ({ address }: ChannelTarget) => {
      throw address.host === 'a' ? RpcError.of('DEADLINE', 'no answer') : RpcError.of('UNAUTHENTICATED', 'unknown_ca');
    };
    const locator = directorsOf(['a:1', 'b:1'], {
      open: opener(ask),
    });
    const { signal } = new AbortController();
    await locator.find(0, signal);
    const error = await locator.find(1, signal).catch((thrown: unknown) => thrown);
    expect(error).to.include({ reason: 'DEADLINE', message: 'no answer; unknown_ca' });
  });

  it('does not wait for a resolver that is silent', async () => {
    const resolve = () => new Promise<string[]>(() => undefined);
    const locator = directorsOf(['directors:1'], { resolve, gossipedDirectors: () => ['a:1'] });
    expect(await locator.askOthers([])).to.equal(1);
  });
});

describe('repeated searches while no director has a leader', () => {
  function leaderless(seeds: readonly string[]) {
    const clock = new SimulatedClock();
    const answers = new Map<string, Answer>();
    const probed: string[] = [];
    const ask = async ({ address }: ChannelTarget): Promise<void> => {
      probed.push(address.host);
      if (answers.get(address.host) === 'silent') await new Promise(() => undefined);
      if (answers.get(address.host) !== 'ready') throw RpcError.of('NO_LEADER', 'no leader');
    };
    const directors = directorsOf(seeds, { open: opener(ask, false), clock });
    directors.use(parseAddress('a:1'));
    /** Returns the hosts that one search has probed. */
    const search = async (): Promise<string> => {
      const ended = new AbortController();
      directors.find(1, ended.signal).catch(() => undefined);
      await clock.advance(1_000);
      ended.abort();
      return probed.splice(0).join('');
    };
    return { answers, search };
  }

  it('probe one of three directors, or two of five, round-robin', async () => {
    const three = leaderless(['a:1', 'b:1', 'c:1']);
    expect([await three.search(), await three.search(), await three.search()]).to.eql(['abc', 'a', 'b']);
    const five = leaderless(['a:1', 'b:1', 'c:1', 'd:1', 'e:1']);
    expect([await five.search(), await five.search(), await five.search()]).to.eql(['abcde', 'ab', 'cd']);
  });

  it('move on from a director that has become silent', async () => {
    const { answers, search } = leaderless(['a:1', 'b:1', 'c:1']);
    await search();
    answers.set('a', 'silent').set('c', 'ready');
    expect(await search()).to.equal('abc');
  });

  it('probe all directors again once one has had a leader', async () => {
    const { answers, search } = leaderless(['a:1', 'b:1', 'c:1']);
    await search();
    answers.set('a', 'ready');
    await search();
    answers.clear();
    expect(await search()).to.equal('bca');
  });
});
