import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import { Congestion } from '../../../src/rpc/channel/uploads/congestion.js';
import { UploadFlow } from '../../../src/rpc/channel/uploads/flow.js';
import type { UploadTicket } from '../../../src/rpc/channel/uploads/ticket.js';
import { Turns } from '../../../src/rpc/channel/uploads/turns.js';
import { UploadQueue } from '../../../src/rpc/channel/uploads/upload-queue.js';
import { type Mutant, violationOf } from '../mutation.js';
import { around } from '../queue/mutants.js';
import { CAPACITY, SaturatedLink, TIMEOUT_MS, UPLOAD_KINDS, type UploadOptions } from './saturated-link.js';
import { simulateUploads } from './simulate-uploads.js';

/** For more or different seeds: `UPLOAD_SEEDS=200 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.UPLOAD_SEEDS ?? 6);

const MUTANTS: readonly Mutant[] = [
  { name: 'opens all streams', breaks: /goodput holds/, install: () => around(Turns, 'isFreeFor', () => true) },
  {
    name: 'queues small and slow streams',
    breaks: /what succeeds without shedding/,
    install: () => around(Congestion, 'shareBytes', () => 0),
  },
  {
    name: 'ignores fairness keys',
    breaks: /a key below its share/,
    install: () =>
      around(UploadQueue, 'add', (_queue, proceed, upload: UploadTicket) => {
        Object.assign(upload, { fairnessKey: '' });
        return proceed();
      }),
  },
];

describe('the simulation of a saturated link', () => {
  for (const kind of UPLOAD_KINDS) {
    it(`keeps its invariants for calls of kind ${kind}`, () => simulateUploads(1, { kinds: [kind], load: 3 }));
  }

  for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
    it(`keeps its invariants for seed ${seed}`, () => simulateUploads(seed));
  }

  for (const mutant of MUTANTS) {
    it(`detects a client that ${mutant.name}`, async () => {
      const simulate = () => simulateUploads(1, { kinds: ['clientStream'], load: 3, workers: 1 });
      expect(await violationOf(mutant, simulate)).to.match(mutant.breaks);
    });
  }
});

describe('a flood of uploads', () => {
  const endless = (link: SaturatedLink, pauseMs = 0) => link.produce(Number.POSITIVE_INFINITY, 120_000, pauseMs);

  /** Returns once the overload is sustained. It goes on for 3 s. */
  async function flooded(options: (index: number) => UploadOptions = () => ({})): Promise<SaturatedLink> {
    const link = await SaturatedLink.start();
    link.offer(3 * CAPACITY, 6_500, (index) => link.call('clientStream', options(index)));
    await link.clock.advance(3_500);
    return link;
  }

  const obstacles: Record<string, (link: SaturatedLink) => UploadOptions> = {
    'a slow producer': (link) => ({ input: endless(link, 600) }),
    'a handler that does not read': (link) => ({ input: endless(link), handler: 'neverReads' }),
    'a fast endless producer': (link) => ({ input: endless(link) }),
    'an endless stream without a deadline': (link) => ({ input: endless(link), timeoutMs: 0 }),
  };
  for (const [name, options] of Object.entries(obstacles)) {
    it(`is not blocked by ${name}`, async () => {
      const link = await flooded();
      const obstacle = link.call('clientStream', { fairnessKey: 'obstacle', ...options(link) });
      const light = link.offer(4, 2_000, () => link.call('clientStream', { fairnessKey: 'light' }));
      expect(await link.goodputDuring(TIMEOUT_MS)).to.be.above(0.5);
      expect(await link.goodputDuring(2_000)).to.be.above(0.8);
      expect(obstacle.hasRun).to.equal(true);
      expect(await link.failuresOf(light)).to.deep.equal([]);
    });
  }

  it('keeps its goodput if each call has its own key', async () => {
    const link = await flooded((index) => ({ fairnessKey: `key ${index}` }));
    expect(await link.goodputDuring(3_000)).to.be.above(0.85);
  });

  it('costs other keys and methods no call if its handlers hang', async () => {
    const link = await flooded(() => ({ handler: 'hangs' }));
    const otherKey = Array.from({ length: 5 }, () => link.call('clientStream', { fairnessKey: 'light' }));
    const otherMethod = link.offer(3, 2_000, () => link.call('unary'));
    await link.clock.advance(2_000);
    expect(await link.failuresOf([...otherKey, ...otherMethod])).to.deep.equal([]);
  });

  it('is not shed for the hanging handlers of another method', async () => {
    const link = await flooded();
    const hanging = link.offer(2, 2_000, () => link.call('bidiStream', { handler: 'hangs' }));
    expect(await link.goodputDuring(3_000)).to.be.above(0.85);
    expect(new Set(await link.failuresOf(hanging))).to.deep.equal(new Set(['DEADLINE']));
  });

  it('lets waiting calls be aborted, and closes their input', async () => {
    const link = await flooded();
    const controller = new AbortController();
    const inputs = Array.from({ length: 5 }, () => endless(link));
    const calls = inputs.map((input) => link.call('clientStream', { input, signal: controller.signal }));
    await link.clock.advance(5);
    controller.abort();
    await link.clock.advance(1);
    const unsent = calls.filter(({ error }) => error?.reason === 'CANCELLED_BY_CALLER' && !error.maybeExecuted);
    await link.clock.advance(TIMEOUT_MS);
    expect(unsent.length).to.be.at.least(4);
    expect(unsent.some(({ hasRun }) => hasRun)).to.equal(false);
    for (const input of inputs) expect(await input.next()).to.include({ done: true });
  });

  it('reports the error of an input that is read ahead', async () => {
    const link = await flooded();
    async function* failing(): AsyncGenerator<Uint8Array> {
      yield new Uint8Array(10);
      throw new Error('the disk is gone');
    }
    const call = link.call('clientStream', { input: failing() });
    await link.failuresOf([call]);
    expect(call.error?.message).to.contain('the disk is gone');
  });

  it('keeps its goodput and its messages on a plain channel', async () => {
    const link = await SaturatedLink.start({ isDirect: true });
    const calls = link.offer(3 * CAPACITY, 5_000, () => link.call('clientStream'));
    await link.clock.advance(3_000);
    expect(await link.goodputDuring(2_000)).to.be.above(0.85);
    expect(new Set(await link.failuresOf(calls))).to.deep.equal(new Set(['DEADLINE', 'OVERLOADED']));
  });

  it('does not let the generator of a shed call pass for an empty one', async () => {
    const link = await flooded();
    const inputs = Array.from({ length: 10 }, () => link.produce(3, 40_000));
    const calls = inputs.map((input) => link.call('clientStream', { input }));
    await link.failuresOf(calls);
    const input = inputs[calls.findIndex(({ error }) => error?.reason === 'OVERLOADED')]!;
    expect(await link.failuresOf([link.call('clientStream', { input })])).to.deep.equal(['INPUT_INVALID']);
  });

  it("starts a key's calls in order", async () => {
    const link = await SaturatedLink.start();
    link.offer(3 * CAPACITY, 7_000, () => link.call('clientStream'));
    await link.clock.advance(3_500);
    const before = link.started.length;
    await link.clock.advance(4_500);
    const started = link.started.slice(before);
    expect(started.length).to.be.above(CAPACITY);
    expect(started).to.deep.equal(started.toSorted((a, b) => a - b));
  });

  it('does not visit each key at each poll', async () => {
    const [keys, polls] = [200, 200];
    const link = await SaturatedLink.start();
    for (let key = 0; key < keys; key += 1) link.call('unary', { queueTimeoutMs: 900, fairnessKey: `key ${key}` });
    let visits = 0;
    const restore = around(UploadFlow, 'shed', (_flow, proceed) => {
      visits += 1;
      return proceed();
    });
    await link.clock.advance(polls).finally(restore);
    expect(visits).to.be.within(keys, (keys * polls) / 10);
  });

  it('keeps its goodput if calls wait for longer than their slots are reserved', async () => {
    const link = await SaturatedLink.start({ limits: { concurrency: 100 } });
    link.offer(3 * CAPACITY, 8_000, () => link.call('unary', { timeoutMs: 30_000, queueTimeoutMs: 5_000 }));
    await link.clock.advance(3_000);
    expect(await link.goodputDuring(5_000)).to.be.above(0.9);
  });

  it('soon opens a stream whose input pauses, however long its timeout is', async () => {
    const link = await SaturatedLink.start();
    const options = { timeoutMs: 8_000 };
    link.offer(10, 10_000, () => link.call('bidiStream', { ...options, bytes: 900_000 }));
    await link.clock.advance(9_000);
    const call = link.call('bidiStream', { ...options, input: link.produce(2, 10, 2_000) });
    await link.clock.advance(200);
    expect(call.hasRun, 'its input is read ahead').to.equal(false);
    await link.clock.advance(400);
    expect(call.receivedBytes).to.equal(10);
  });

  for (const [fault, lostMax, apply] of [
    ['drains', 0, (link: SaturatedLink) => void link.workers[0]!.drain()],
    ['dies', 10, (link: SaturatedLink) => link.cluster.kill(link.workers[0]!)],
  ] as const) {
    it(`keeps its goodput and delivers each message once if a worker ${fault}`, async () => {
      const link = await SaturatedLink.start({ workers: 2 });
      const calls = link.offer(3 * CAPACITY, 6_000, () => link.call('clientStream'));
      await link.clock.advance(4_000);
      const waiting = calls.filter(({ endedMs }) => endedMs === undefined);
      apply(link);
      expect(await link.goodputDuring(2_000)).to.be.above(0.85);
      expect(await link.failuresOf(calls)).not.to.include('truncated');
      expect(new Set(link.started).size).to.equal(link.started.length);
      expect(calls.filter(({ error, hasRun }) => hasRun && error?.maybeExecuted === false)).to.deep.equal([]);
      expect(waiting.filter(({ error }) => error?.maybeExecuted).length).to.be.at.most(lostMax);
    });
  }

  it('delays no stream once the link is idle', async () => {
    const link = await flooded();
    await link.clock.advance(3_000 + 3 * TIMEOUT_MS);
    const call = link.call('bidiStream', { input: link.produce(2, 10, 400) });
    await link.clock.advance(10);
    expect(call.receivedBytes).to.equal(10);
  });

  for (const rivals of [0, 1, 20]) {
    it(`is no longer shed after it has eased, alongside ${rivals} endless streams`, async () => {
      const link = await flooded();
      for (let count = 0; count < rivals; count += 1) link.call('bidiStream', { input: endless(link), timeoutMs: 0 });
      await link.clock.advance(3_000);
      link.offer(0.7 * CAPACITY, 3_000, () => link.call('clientStream'));
      await link.clock.advance(3_000);
      const later = link.offer(0.7 * CAPACITY, 3_000, () => link.call('clientStream'));
      await link.clock.advance(3_000);
      expect(await link.failuresOf(later)).to.deep.equal([]);
    });
  }
});

describe('uploads whose producer first runs a query', () => {
  it('still fill the link with calls that succeed', async () => {
    const link = await SaturatedLink.start({ isDirect: true });
    async function* produce() {
      await pause(link.clock, 300);
      yield* link.produce(6, 100_000);
    }
    link.offer(15, 20_000, () => link.call('clientStream', { timeoutMs: 5_000, bytes: 600_000, input: produce() }));
    await link.clock.advance(15_000);
    expect(await link.goodputDuring(5_000)).to.be.above(0.85);
  });
});
