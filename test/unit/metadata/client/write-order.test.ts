import { expect } from 'chai';
import { AccessControl } from '../../../../src/access/index.js';
import { LIMITS, Prng } from '../../../../src/base/index.js';
import type { MetadataBackend } from '../../../../src/metadata/backend.js';
import type { Metadata, TxnCondition } from '../../../../src/metadata/index.js';
import type { Fate } from '../../../support/fake-raft.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';

const LARGE = 'x'.repeat(100_000);

describe('the writes of one client', () => {
  let cluster: MetadataCluster;
  let client: TestClient;
  let metadata: Metadata;
  const run = <T>(promise: Promise<T>): Promise<T> => cluster.run(promise);
  const textOf = async (key: string) => (await run(metadata.get(key)))?.text();
  beforeEach(async () => {
    cluster = new MetadataCluster();
    client = cluster.connect();
    metadata = client.metadata;
    await run(metadata.put('warm', ''));
  });
  afterEach(() => cluster.close());

  /** Delays each request of the client by `delayMs(its size)`. Returns the sizes. */
  const delayRequests = (delayMs: (sizeBytes: number) => number): number[] => {
    const sizes: number[] = [];
    for (const method of ['execute', 'executeAll'] as const) {
      const send = client.backend[method].bind(client.backend);
      client.backend[method] = (...args: Parameters<MetadataBackend['execute']>) => {
        sizes.push(args[0].length);
        cluster.clock.setTimer(delayMs(args[0].length), () => send(...args));
      };
    }
    return sizes;
  };
  const delayLarge = () => delayRequests((sizeBytes) => (sizeBytes > LARGE.length ? 1_000 : 0));

  for (const [name, later, expected] of [
    ['a put', () => metadata.put('doc/1', 'final'), 'final'],
    ['a put of high priority', () => metadata.put('doc/1', 'final', { priority: 'high' }), 'final'],
    ['a put of low priority', () => metadata.put('doc/1', 'final', { priority: 'low' }), 'final'],
    ['a put without a session', () => metadata.put('doc/1', 'final', { exactlyOnce: false }), 'final'],
    ['a delete', () => metadata.delete('doc/1'), undefined],
    ['a delete of a range', () => metadata.delete({ prefix: 'doc/' }), undefined],
    ['a delete that reads first', () => metadata.delete({ prefix: '' }, { returnPrevious: true }), undefined],
    ['a transaction', () => metadata.txn({ do: [{ put: 'doc/1', value: 'final' }] }), 'final'],
  ] as const) {
    it(`apply ${name} after an earlier large put to the key`, async () => {
      delayLarge();
      await run(Promise.all([metadata.put('doc/1', LARGE), later()]));
      expect(await textOf('doc/1')).to.equal(expected);
    });
  }

  it('apply a put after an earlier delete that reads its range first', async () => {
    await run(metadata.put('doc/1', LARGE));
    const [{ previous }] = await run(
      Promise.all([metadata.delete({ prefix: 'doc/' }, { returnPrevious: true }), metadata.put('doc/1', 'final')]),
    );
    expect([previous.map((entry) => entry.text()), await textOf('doc/1')]).to.deep.equal([[LARGE], 'final']);
  });

  it('let a transaction compare what was written before its call, and nothing later', async () => {
    delayLarge();
    const guarded = (value: string, size: string) =>
      metadata.txn({ if: [{ key: 'guard', value }], do: [{ put: `by/${size.length}`, value: size }] });
    const [, first, , second] = await run(
      Promise.all([
        metadata.txn({
          do: [
            { put: 'guard', value: 'a' },
            { put: 'other', value: LARGE },
          ],
        }),
        guarded('a', LARGE),
        metadata.put('guard', 'b'),
        guarded('b', ''),
      ]),
    );
    expect([first.succeeded, second.succeeded]).to.deep.equal([true, true]);
  });

  it('do not wait for a large write to another key, even if both compare the same key', async () => {
    delayLarge();
    const guarded = (key: string, value: string) =>
      metadata.txn({ if: [{ key: 'warm', exists: true }], do: [{ put: key, value }] });
    const [large, behind, ...others] = await run(
      Promise.all([
        guarded('large', LARGE),
        metadata.put('large', ''),
        guarded('a', ''),
        metadata.put('b', ''),
        metadata.delete({ prefix: 'b' }),
      ]),
    );
    expect(behind.revision).to.be.above(large.revision);
    expect(Math.max(...others.map(({ revision }) => revision))).to.be.below(large.revision);
  });

  it('take a lock while a delete of all ordinary keys waits', async () => {
    delayLarge();
    const writes = Promise.all([metadata.put('large', LARGE), metadata.delete({ prefix: '' })]);
    const lock = await run(metadata.lock('free'));
    expect(lock.fencingToken).to.be.below((await run(writes))[0].revision);
  });

  for (const keys of [1, 7, 2_000]) {
    it(`share their calls if they are 2,000 small puts to ${keys} keys`, async () => {
      const sizes = delayRequests(() => 0);
      await run(Promise.all(Array.from({ length: 2_000 }, (_, at) => metadata.put(`k${at % keys}`, String(at)))));
      expect(sizes.length).to.be.below(40);
      expect(await textOf(`k${1_999 % keys}`)).to.equal('1999');
    });
  }

  it('are retried while an older write, which has waited for its key, waits for their slots in the session', async () => {
    const first = [metadata.put('doc', LARGE), metadata.delete('doc')];
    delayRequests(() => 100);
    const others = Array.from({ length: 2 * LIMITS.kvSessionCommandsMax }, (_, at) => metadata.put(`k${at}`, ''));
    await run<unknown>(first[0]!);
    const fates: Fate[] = ['executedUnknown'];
    cluster.raft.fate = () => fates.pop() ?? 'ok';
    await cluster.run(Promise.all([...first, ...others]), 2_000);
    expect([fates, await textOf('doc')]).to.deep.equal([[], undefined]);
  });

  it('take a few round trips for each success if they are 100 concurrent compare-and-swap loops', async () => {
    const increment = async (): Promise<void> => {
      const { modRevision, version } = (await metadata.get('warm'))!;
      const swap = { if: [{ key: 'warm', modRevision }], do: [{ put: 'warm', value: String(version) }] };
      if (!(await metadata.txn(swap)).succeeded) await increment();
    };
    cluster.raft.commitMs = 20;
    const startMs = cluster.clock.nowMs();
    await cluster.run(Promise.all(Array.from({ length: 100 }, increment)), 1_000_000);
    expect(await textOf('warm')).to.equal('100');
    expect((cluster.clock.nowMs() - startMs) / cluster.raft.commitMs).to.be.below(400);
  });

  it('let a compare-and-swap succeed before a later put, if earlier transactions have left its key unchanged', async () => {
    const { revision: modRevision } = await run(metadata.put('doc', ''));
    const current = { key: 'doc', modRevision };
    const swap = (value: string, ...conditions: TxnCondition[]) =>
      metadata.txn({ if: conditions, do: [{ put: 'doc', value }] });
    delayLarge();
    const earlier = [
      swap('stale', { key: 'doc', modRevision: modRevision - 1 }),
      swap('guarded', current, { key: 'absent', exists: true }),
      metadata.txn({ if: [current], do: [{ put: 'other', value: '' }] }),
    ];
    const [{ succeeded }] = await run(Promise.all([swap(LARGE, current), metadata.put('doc', 'final'), ...earlier]));
    expect([succeeded, await textOf('doc')]).to.deep.equal([true, 'final']);
  });

  it('keep their order when one between them is cancelled', async () => {
    delayLarge();
    const controller = new AbortController();
    const writes = [
      metadata.put('doc', LARGE),
      metadata.put('doc', 'cancelled', { signal: controller.signal }),
      metadata.put('doc', 'final'),
    ];
    controller.abort();
    await run(Promise.allSettled(writes));
    expect(await textOf('doc')).to.equal('final');
  });

  it('are not overwritten by a cancelled write that arrives later', async () => {
    delayRequests((sizeBytes) => [0, 1_000, 500][Math.floor(sizeBytes / LARGE.length)]!);
    const controller = new AbortController();
    const writes = [metadata.put('other', LARGE + LARGE), metadata.put('doc', LARGE, { signal: controller.signal })];
    controller.abort();
    await run(Promise.allSettled([...writes, metadata.put('doc', 'final')]));
    await cluster.clock.advance(2_000);
    expect(await textOf('doc')).to.equal('final');
  });

  it('fail without being executed if they time out behind an earlier one', async () => {
    delayLarge();
    const large = metadata.put('doc', LARGE);
    expect((await cluster.failure(metadata.put('doc', 'late', { timeoutMs: 100 }))).maybeExecuted).to.equal(false);
    await run(large);
    await cluster.clock.advance(100);
    expect(await textOf('doc')).to.equal(LARGE);
  });

  it('all end when the client is closed, however many wait for one key', async () => {
    delayLarge();
    const writes = [metadata.put('doc', LARGE), ...Array.from({ length: 20_000 }, () => metadata.delete('doc'))];
    const outcomes = Promise.allSettled(writes);
    await run(metadata.close());
    const reasons = (await cluster.run(outcomes, 2_000)).map(
      (each) => each.status === 'rejected' && each.reason.reason,
    );
    expect([...new Set(reasons)]).to.deep.equal(['CLOSED']);
  });

  it('do not fail because a put in the same call is forbidden', async () => {
    const access = new AccessControl();
    access.replace({ denied: [], rules: [{ who: 'client:c1', rights: ['write:mine/*'] }] });
    await cluster.close();
    cluster = new MetadataCluster({ access });
    const limited = cluster.connect().metadata;
    const outcomes = await run(Promise.allSettled(['mine/a', 'theirs', 'mine/a'].map((key) => limited.put(key, ''))));
    expect(outcomes.map(({ status }) => status)).to.deep.equal(['fulfilled', 'rejected', 'fulfilled']);
  });

  const SEEDS = process.env.SEED === undefined ? [1, 2, 3, 4] : [Number(process.env.SEED)];
  for (const seed of SEEDS) {
    for (const route of ['a client', 'a follower', 'the leader'] as const) {
      it(`give the results of a sequential program despite losses and elections (at ${route}, SEED=${seed})`, async () => {
        const random = new Prng(`write order ${seed}`);
        const writer = {
          'a client': metadata,
          'a follower': cluster.follower.metadata,
          'the leader': cluster.leader.metadata,
        }[route];
        delayRequests(() => random.int(20));
        const fates: Fate[] = ['executedUnknown', 'notExecutedUnknown', 'lost'];
        cluster.raft.fate = () => fates[random.int(20)] ?? 'ok';
        const model = new Map<string, string>();
        const checks: Promise<unknown>[] = [];
        for (let step = 0; step < 150; step += 1) {
          checks.push(writeAndCheck(writer, model, random, String(step)));
          if (random.chance(0.2)) await cluster.clock.advance(random.int(10));
          if (random.chance(0.02)) cluster.elect(random.int(3));
        }
        await run(Promise.all(checks));
        const { items } = await run(writer.range({ prefix: 'k/' }));
        expect(new Map(items.map((entry) => [entry.key, entry.text()]))).to.deep.equal(model);
      });
    }
  }
});

/** Makes a random write, applies it to `model` immediately, and expects the result that the model has given. */
async function writeAndCheck(metadata: Metadata, model: Map<string, string>, random: Prng, text: string) {
  const pickKey = (): string => `k/${random.int(2)}/${random.int(2)}`;
  const [key, other] = [pickKey(), pickKey()];
  const value = random.chance(0.1) ? text.padEnd(70_000) : text;
  const options = { timeoutMs: 100_000, priority: (['high', 'low'] as const)[random.int(8)] };
  const kind = random.int(10);
  if (kind === 0) {
    const prefix = key.slice(0, -1);
    const returnPrevious = random.chance(0.5);
    const doomed = [...model].filter(([each]) => each.startsWith(prefix)).sort();
    for (const [each] of doomed) model.delete(each);
    const { deleted, previous } = await metadata.delete({ prefix }, { ...options, returnPrevious });
    expect(deleted).to.equal(doomed.length);
    expect(previous.map((entry) => [entry.key, entry.text()])).to.deep.equal(returnPrevious ? doomed : []);
  } else if (kind === 1) {
    const existed = model.delete(key);
    expect((await metadata.delete(key, options)).deleted).to.equal(existed ? 1 : 0);
  } else if (kind === 2) {
    const seen = model.get(other);
    model.set(key, value);
    const [result] = (await metadata.txn({ do: [{ get: other }, { put: key, value }] }, options)).results;
    expect(result?.type === 'get' && result.items[0]?.text()).to.equal(seen);
  } else {
    model.set(key, value);
    await metadata.put(key, value, options);
  }
}
