import { expect } from 'chai';
import { directorMetrics } from '../../../src/director/metrics.js';
import type { CallContext } from '../../../src/rpc/index.js';
import { type Job, jobsService, Pool } from './pool.js';

const waitOf = ({ runs, submittedMs }: Job): number => runs[0]!.atMs - submittedMs;

function keysInStartOrder({ jobs }: Pool): string {
  const started = [...jobs].sort((a, b) => a.runs[0]!.atMs - b.runs[0]!.atMs);
  return started.map(({ options }) => options.fairnessKey ?? '-').join('');
}

describe('fairness keys', () => {
  it('start the call of B within one job length while 1,000 calls of A wait, from any client', async () => {
    const pool = await Pool.start('two tenants');
    await pool.workers(1, 1);
    const clients = [await pool.client('web'), await pool.client('web'), await pool.client('other')];
    pool.submitMany(1_000, clients[0]!, 100, { fairnessKey: 'a' });
    for (const client of clients) {
      await pool.cluster.clock.advance(210);
      const job = pool.submit(client, 100, { fairnessKey: 'b' });
      await pool.finish([job]);
      expect(waitOf(job)).to.be.within(50, 110);
    }
    expect([...pool.headers]).to.deep.equal([]);
  });

  it('alternate within a priority, however many clients a key uses, and calls without one share a turn', async () => {
    const pool = await Pool.start('rounds');
    await pool.workers(1, 1);
    const [one, two] = [await pool.client('web'), await pool.client('web')];
    for (const [client, fairnessKey, priority] of [
      [one, 'a'],
      [two, 'a'],
      [two, 'z', 'bulk'],
      [two, 'b'],
      [one, undefined],
      [one, 'c', 'control'],
    ] as const) {
      pool.submitMany(3, client, 500, { fairnessKey, priority });
      await pool.cluster.clock.advance(50);
    }
    await pool.finish();
    expect(keysInStartOrder(pool)).to.equal('acccb-ab-ab-aaazzz');
  });

  it('gain nothing from many certificates, nor a certificate from many keys', async () => {
    for (const callers of [
      ['1a', '2a', '3a', '4b'],
      ['1x', '1y', '1z', '2b'],
    ]) {
      const pool = await Pool.start('certificates');
      await pool.workers(1, 1);
      for (const [id, fairnessKey] of callers) pool.submitMany(3, await pool.client(`c${id}`), 500, { fairnessKey });
      await pool.finish();
      expect(keysInStartOrder(pool)).to.match(/^[^b]{1,2}b[^b]b[^b]b/);
    }
  });

  it('serve a new key after one call of each other key, not one on each worker', async () => {
    const pool = await Pool.start('wide');
    await pool.workers(6, 1);
    const client = await pool.client();
    for (const fairnessKey of 'uvwxyz') pool.submitMany(20, client, 200, { fairnessKey });
    await pool.cluster.clock.advance(500);
    const job = pool.submit(client, 200, { fairnessKey: 'b' });
    await pool.finish([job]);
    expect(waitOf(job)).to.be.below(400);
  });

  it('give each of more keys than a request names its turn', async () => {
    const pool = await Pool.start('many');
    await pool.workers(1, 1);
    const client = await pool.client();
    const keys = Array.from({ length: 40 }, (_, at) => `${at},`);
    for (const fairnessKey of keys) pool.submitMany(2, client, 5, { fairnessKey });
    await pool.finish();
    expect(keysInStartOrder(pool)).to.equal(keys.join('').repeat(2));
  });

  it('hold a key at concurrencyPerKey, without delay for other keys, lower priorities or calls without a key', async () => {
    const pool = await Pool.start('limit');
    pool.perKey = 2;
    pool.service = jobsService(undefined);
    await pool.workers(3, undefined);
    const client = await pool.client();
    const limited = pool.submitMany(6, client, 1_000, { fairnessKey: 'a' });
    const late = pool.submit(client, 1, { fairnessKey: 'a', timeoutMs: 500 });
    await pool.cluster.clock.advance(100);
    const others = [...pool.submitMany(9, client, 500), pool.submit(client, 1, { fairnessKey: 'b', priority: 'bulk' })];
    await pool.finish();
    expect(limited.map((job) => Math.round(waitOf(job) / 100))).to.deep.equal([0, 0, 10, 10, 20, 20]);
    expect(Math.max(...others.map(waitOf))).to.be.below(10);
    expect(late.error?.message).to.include('its key is at concurrencyPerKey: 2');
  });

  it('keep many workers busy with short calls of many limited keys', async () => {
    const pool = await Pool.start('busy');
    pool.perKey = 1;
    await pool.workers(8, 1);
    const client = await pool.client();
    const durationMs = async (keyOf: (at: number) => string): Promise<number> => {
      const jobs = Array.from({ length: 80 }, (_, at) => pool.submit(client, 2, { fairnessKey: keyOf(at) }));
      expect(await pool.finish(jobs)).to.deep.equal([]);
      return Math.max(...jobs.map(waitOf));
    };
    const withoutKeysMs = await durationMs(() => '');
    expect(await durationMs((at) => `k${at % 40}`)).to.be.below(1.2 * withoutKeysMs);
  });

  it('are inherited from the call of another method, but not by a method that calls itself', async () => {
    const pool = await Pool.start('nested');
    pool.perKey = 1;
    await pool.workers(1, 3);
    const client = await pool.client();
    pool.submit(client, 1_000, { fairnessKey: 'a' });
    const nested = ['jobs.unary', 'jobs.cheap'].map((method) => {
      const context = { method, fairnessKey: 'a', signal: new AbortController().signal } as CallContext;
      return pool.submit(client, 1, { context });
    });
    expect(await pool.finish()).to.deep.equal([]);
    expect(nested.map((job) => Math.round(waitOf(job) / 1_000))).to.deep.equal([0, 1]);
  });

  it('displace nothing for a cancelled call or a lower priority, and find the next longest backlog', async () => {
    const pool = await Pool.start('displace', { rpc: { queuedCallsMax: 7 } });
    await pool.workers(1, 1);
    const client = await pool.client();
    const cancel = new AbortController();
    pool.submitMany(4, client, 10, { fairnessKey: 'a', signal: cancel.signal });
    pool.submitMany(3, client, 10, { fairnessKey: 'b' });
    pool.submit(client, 10, { fairnessKey: 'c', priority: 'bulk' });
    pool.submit(client, 10, { fairnessKey: 'c', signal: AbortSignal.abort() });
    pool.submit(client, 10, { fairnessKey: 'c' });
    cancel.abort();
    for (const fairnessKey of 'defg') pool.submit(client, 10, { fairnessKey });
    await pool.finish();
    expect(pool.jobs.filter(({ error }) => error?.reason === 'QUEUE_FULL').map(({ id }) => id)).to.deep.equal([
      3, 6, 7,
    ]);
  });

  it('make a full queue reject the newest call of the longest backlog', async () => {
    const pool = await Pool.start('full', { rpc: { queuedCallsMax: 4 } });
    await pool.workers(1, 1);
    const client = await pool.client();
    for (const fairnessKey of 'aaaaabbb') pool.submit(client, 10, { fairnessKey });
    await pool.finish();
    expect(pool.jobs.filter(({ error }) => error?.reason === 'QUEUE_FULL').map(({ id }) => id)).to.deep.equal([
      2, 3, 4, 7,
    ]);
    for (const fairnessKey of ['k'.repeat(257), '\ud83d', {} as string]) {
      const [error] = await pool.finish([pool.submit(client, 1, { fairnessKey })]);
      expect(error).to.match(/^INPUT_INVALID: fairnessKey must be a well-formed string of at most 256/);
    }
  });
});

describe('the queue gauges by tag', () => {
  it('count the calls that require a tag at every director, also if no worker has it', async () => {
    const pool = await Pool.start('tags', {}, 3);
    await pool.workers(2, 2);
    const client = await pool.client();
    const filters = {
      'name=w1': 3,
      'name in (w1), !spot': 2,
      'model = big': 4,
      'name!=w1': 1,
      [`a=${'b'.repeat(600)}`]: 1,
    };
    for (const [filter, count] of Object.entries(filters))
      pool.submitMany(count, client, 9_000, { filter, fairnessKey: 'a' });
    await pool.cluster.clock.advance(2_500);
    for (const director of pool.directors) {
      const lines = directorMetrics(director.status())
        .filter(({ name }) => /^tag_queue_(?!oldest)|^queue_waiting/.test(name))
        .flatMap(({ name, samples }) =>
          samples.map(({ labels = {}, value }) => [name, ...Object.values(labels), value].join(' ')),
        );
      expect(lines.filter((line) => line.includes('jobs.unary'))).to.have.members([
        'queue_waiting_calls jobs.unary 8',
        'tag_queue_waiting_calls jobs.unary name=w1 3',
        'tag_queue_busy_slots jobs.unary name=w1 2',
        'tag_queue_slots jobs.unary name=w1 2',
        'tag_queue_waiting_calls jobs.unary model=big 4',
        'tag_queue_busy_slots jobs.unary model=big 0',
        'tag_queue_slots jobs.unary model=big 0',
      ]);
    }
  });
});
