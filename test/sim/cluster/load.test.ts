import { expect } from 'chai';
import { formatAddress, Prng, pause } from '../../../src/base/index.js';
import { RoundRobin, type Strategy } from '../../../src/client/balancing/strategy.js';
import {
  type ClusterClientOptions,
  defineService,
  implement,
  RpcError,
  serverStream,
  unary,
} from '../../../src/index.js';
import { startClientOn, startWorkerOn } from './assemble-nodes.js';
import { directorAddress, NO_TLS, SimulatedCluster } from './simulated-cluster.js';

const App = defineService('app', {
  query: unary<number, string>(),
  render: unary<number, string>({ concurrency: 2 }),
  version: unary<number, string>(),
  feed: serverStream<number, string>(),
  transcode: serverStream<number, string>(),
});

class Pool extends SimulatedCluster {
  /** The error with which a worker rejects a call of `query` or `render`. */
  errorOf: (worker: string) => Error | undefined = () => undefined;
  /** The workers that have received those calls. */
  received: string[] = [];

  static async start(...ids: string[]) {
    const pool = new Pool('load', {}, undefined, { latencyMs: 0.25 });
    await pool.director();
    for (const id of ids) await pool.add(id);
    return pool;
  }

  /** The worker's zone is the first letter of its id. */
  async add(id: string) {
    const work = async (durationMs: number) => {
      this.received.push(id);
      const error = this.errorOf(id);
      if (error !== undefined) throw error;
      await pause(this.clock, durationMs);
      return id;
    };
    async function* stream(_: number, { signal }: { signal: AbortSignal }) {
      yield id;
      await new Promise((resolve) => signal.addEventListener('abort', resolve));
    }
    const services = [
      implement(App, { query: work, render: work, version: () => id, feed: stream, transcode: stream }),
    ];
    const options = { tls: NO_TLS, join: DIRECTOR, services, tags: { id, zone: id[0]! } };
    await this.run(startWorkerOn(this.runtime('worker', id), options));
    await this.clock.advance(10);
  }

  async connect(options: Partial<ClusterClientOptions> = {}) {
    const all = { tls: NO_TLS, directors: DIRECTOR, slowStartMs: 0, ...options };
    const { client, ready } = startClientOn(this.runtime('client', 'app'), all);
    await this.run(ready);
    await this.clock.advance(10);
    return client.service(App);
  }

  /** Makes `count` calls with concurrent callers, and returns the share of them that each worker has received. */
  async shares(count: number, callers: number, call: () => Promise<unknown>) {
    this.received = [];
    let left = count;
    const caller = async () => {
      while (left-- > 0) await call().catch(() => undefined);
    };
    await this.run(Promise.all(Array.from({ length: callers }, caller)), 3_600_000);
    return (id: string) => this.received.filter((each) => each === id).length / count;
  }

  /** Opens streams concurrently, and returns their workers. */
  async open(count: number, stream: () => AsyncIterable<string>) {
    const first = async () => (await stream()[Symbol.asyncIterator]().next()).value as string;
    return (await this.run(Promise.all(Array.from({ length: count }, first)))).sort();
  }
}

const DIRECTOR = formatAddress(directorAddress(1));
const FOUR = ['a1', 'a2', 'a3', 'b1'];
const onlyAt = (id: string, error: Error) => (worker: string) => (worker === id ? error : undefined);
const UNAVAILABLE = new RpcError('UNAVAILABLE', 'the database is unreachable');

describe('the load of a worker that fails calls immediately', () => {
  for (const strategy of ['leastConnections', 'p2c'] as const) {
    it(`keeps ${strategy} from it, although its other methods succeed, until it has recovered`, async () => {
      const pool = await Pool.start(...FOUR);
      const app = await pool.connect({ strategy });
      const call = async () => {
        await app.version(0);
        await app.query(20);
      };
      pool.errorOf = onlyAt('a1', UNAVAILABLE);
      expect((await pool.shares(500, 12, call))('a1')).to.be.below(0.05);
      pool.errorOf = () => undefined;
      expect((await pool.shares(500, 12, call))('a1')).to.be.above(0.15);
    });
  }

  it('counts an exception when ejection is disabled, or prevented by the successes of another method', async () => {
    const pool = await Pool.start(...FOUR);
    pool.errorOf = onlyAt('a1', new Error('no such file'));
    const neverEjecting = await pool.connect({ outlier: { consecutiveFailures: 0 } });
    expect((await pool.shares(400, 8, () => neverEjecting.query(20)))('a1')).to.be.below(0.05);
    const app = await pool.connect();
    const call = async () => {
      await app.version(0, { filter: 'id=a1' });
      await app.query(20);
    };
    expect((await pool.shares(400, 8, call))('a1')).to.be.below(0.05);
  });

  for (const gapMs of [2_000, 20_000]) {
    it(`counts when the calls are ${gapMs} ms apart, and none has ended yet`, async () => {
      const pool = await Pool.start(...FOUR);
      const app = await pool.connect();
      pool.errorOf = onlyAt('a1', UNAVAILABLE);
      const share = await pool.shares(40, 1, async () => {
        app.query(900_000, { timeoutMs: 0 }).catch(() => undefined);
        await pause(pool.clock, gapMs);
      });
      expect(share('a1')).to.be.below(0.2);
    });
  }

  it("does not count the caller's own mistakes", async () => {
    const pool = await Pool.start(...FOUR);
    const app = await pool.connect();
    pool.errorOf = onlyAt('a1', new RpcError('NOT_FOUND', 'no such user'));
    expect((await pool.shares(200, 1, () => app.query(1)))('a1')).to.be.within(0.15, 0.35);
  });

  it('does not count an error that all workers return', async () => {
    const pool = await Pool.start(...FOUR);
    const app = await pool.connect();
    const random = new Prng('errors');
    for (const rate of [0.3, 1]) {
      pool.errorOf = () => (random.float() < rate ? UNAVAILABLE : undefined);
      const share = await pool.shares(400, 8, () => app.query(20));
      for (const id of FOUR) expect(share(id), `${id} at ${rate}`).to.be.within(0.17, 0.33);
    }
  });

  it('does not favour the first worker that succeeds after an outage of all', async () => {
    const pool = await Pool.start(...FOUR);
    const app = await pool.connect();
    pool.errorOf = () => UNAVAILABLE;
    await pool.shares(100, 8, () => app.query(20));
    pool.errorOf = () => undefined;
    await pool.shares(3, 1, () => app.query(20));
    const share = await pool.shares(60, 60, () => app.query(5_000));
    expect(FOUR.map(share)).to.deep.equal([0.25, 0.25, 0.25, 0.25]);
  });

  it('expires while no call is made', async () => {
    const pool = await Pool.start('a1', 'a2');
    const app = await pool.connect();
    pool.errorOf = onlyAt('a1', UNAVAILABLE);
    await pool.shares(40, 40, () => app.query(20));
    await pool.clock.advance(60_000);
    await pool.shares(40, 40, () => app.query(20));
    pool.errorOf = () => undefined;
    await pool.clock.advance(10_000);
    expect((await pool.shares(40, 40, () => app.query(5_000)))('a1')).to.equal(0.5);
  });

  it('does not count the failures of a key, which no other worker gets', async () => {
    const pool = await Pool.start('a1', 'a2');
    const app = await pool.connect();
    pool.errorOf = () => new RpcError('RESOURCE_EXHAUSTED', 'the tenant is over its quota');
    await pool.shares(10, 1, () => app.query(1, { hashKey: 'tenant' }));
    pool.errorOf = () => undefined;
    expect((await pool.shares(40, 40, () => app.query(5_000)))('a1')).to.equal(0.5);
  });

  it('moves no key, and keeps calls in a zone only while one of its workers completes them', async () => {
    const pool = await Pool.start(...FOUR);
    const inA = await pool.connect({ balancing: { zone: 'a' } });
    const inB = await pool.connect({ balancing: { zone: 'b' } });
    pool.errorOf = (id) => (id === 'a1' || id === 'b1' ? UNAVAILABLE : undefined);
    expect((await pool.shares(100, 4, () => inA.query(5)))('b1')).to.equal(0);
    expect((await pool.shares(200, 4, () => inB.query(5)))('b1')).to.be.below(0.1);
    expect((await pool.shares(20, 1, () => inB.query(5, { hashKey: 'k' })))('b1')).to.equal(1);
  });

  describe('in the queue', () => {
    it('keeps it from emptying the backlog, until it has recovered', async () => {
      const pool = await Pool.start(...FOUR);
      const app = await pool.connect();
      pool.errorOf = onlyAt('a1', UNAVAILABLE);
      expect((await pool.shares(500, 50, () => app.render(20)))('a1')).to.be.below(0.05);
      pool.errorOf = () => undefined;
      expect((await pool.shares(500, 50, () => app.render(20)))('a1')).to.be.above(0.15);
    });

    it('lets it try a waiting call while the other workers stay busy', async () => {
      const pool = await Pool.start('a1', 'a2');
      const app = await pool.connect();
      const busy = Array.from({ length: 2 }, () => app.render(600_000, { timeoutMs: 0, filter: 'id=a2' }));
      for (const call of busy) call.catch(() => undefined);
      pool.errorOf = onlyAt('a1', UNAVAILABLE);
      await pool.shares(6, 1, () => app.render(1, { filter: 'id=a1' }));
      pool.errorOf = () => undefined;
      expect(await pool.run(app.render(1, { timeoutMs: 10_000 }))).to.equal('a1');
    });

    it('delays no call for which there is no better worker', async () => {
      const pool = await Pool.start('a1', 'a2');
      const app = await pool.connect();
      pool.errorOf = () => UNAVAILABLE;
      const startMs = pool.clock.nowMs();
      await pool.shares(200, 20, () => app.render(1));
      expect(pool.received).to.have.length(200);
      expect(pool.clock.nowMs() - startMs).to.be.below(500);
    });
  });
});

describe('the load of open streams', () => {
  /** Two workers have 20 idle feeds each, and a third has none. Each client has a reply from each. */
  async function afterDeploy(options?: Partial<ClusterClientOptions>) {
    const pool = await Pool.start('a1', 'a2');
    const subscriber = await pool.connect(options);
    const other = await pool.connect(options);
    await pool.open(40, () => subscriber.feed(0));
    await pool.add('a3');
    for (const app of [subscriber, other]) {
      for (const id of ['a1', 'a2', 'a3']) await pool.run(app.version(0, { filter: `id=${id}` }));
    }
    return { pool, apps: [subscriber, other] };
  }

  it('does not keep unary calls from their workers, whichever client has opened them', async () => {
    const { pool, apps } = await afterDeploy();
    for (const app of apps) {
      const share = await pool.shares(120, 6, () => app.query(20));
      for (const id of ['a1', 'a2', 'a3']) expect(share(id), id).to.be.within(0.3, 0.37);
    }
  });

  it('sends a lone call to the worker without streams', async () => {
    const { pool, apps } = await afterDeploy();
    for (const app of apps) expect((await pool.shares(10, 1, () => app.query(1)))('a3')).to.equal(1);
  });

  it('spreads the streams of another method evenly, also after a quiet period', async () => {
    const { pool, apps } = await afterDeploy();
    for (const quietMs of [0, 2_000]) {
      await pool.clock.advance(quietMs);
      for (const app of apps) {
        expect(await pool.open(6, () => app.transcode(0))).to.deep.equal(['a1', 'a1', 'a2', 'a2', 'a3', 'a3']);
      }
    }
  });

  it('sends new feeds to the worker with the fewest, whichever client has opened them', async () => {
    const { pool, apps } = await afterDeploy();
    for (const app of apps) expect(await pool.open(3, () => app.feed(0))).to.deep.equal(['a3', 'a3', 'a3']);
  });

  it('stays part of the figures that a custom strategy reads', async () => {
    const seen: number[][] = [];
    const inner = new RoundRobin();
    const strategy: Strategy = {
      pick(candidates, context) {
        seen.push(candidates.flatMap(({ outstanding, othersLoad }) => [outstanding, othersLoad]));
        return inner.pick(candidates, context);
      },
    };
    const { pool, apps } = await afterDeploy({ strategy });
    for (const app of apps) await pool.run(app.version(0));
    expect(seen.slice(-2)).to.deep.equal([
      [20, 0, 20, 0, 0, 0],
      [0, 20, 0, 20, 0, 0],
    ]);
  });
});
