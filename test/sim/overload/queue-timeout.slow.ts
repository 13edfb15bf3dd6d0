import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { QueueBudget } from '../../../src/rpc/index.js';
import { QueueTimer } from '../../../src/rpc/server/queue-timer.js';
import { type Mutant, violationOf } from '../mutation.js';
import { around } from '../queue/mutants.js';
import { CAPACITY, failures, goodput, KINDS, type Kind, LoadedCluster, latencyOf } from './loaded-cluster.js';
import { CAPACITY as LINK_CAPACITY, SaturatedLink } from './saturated-link.js';

const SEED = process.env.SEED ?? '1';
const LOAD_MS = 4_000;
/** The trip over the network, and one handler that blocks the worker. */
const SLACK_MS = { start: 15, failure: 80 };

const MUTANTS: readonly (Mutant & { readonly kind: Kind; readonly seed?: string })[] = [
  {
    name: 'does not time the queues of a worker',
    kind: 'actor',
    breaks: /no handler starts late/,
    install: () => around(QueueTimer, 'enter', () => undefined),
  },
  {
    name: 'stops a handler that has started',
    kind: 'actor',
    breaks: /a started call succeeds/,
    install: () => around(QueueTimer, 'start', () => undefined),
  },
  {
    name: 'gives the worker a new budget',
    kind: 'computingLimited',
    breaks: /no handler starts late/,
    install: () => around(QueueBudget, 'header', (_self, proceed) => String(proceed()).replace(/^\d+/, '0')),
  },
  {
    name: 'gives each slot to a call that has no time left',
    kind: 'batched',
    seed: '7',
    breaks: /goodput holds/,
    install: () => around(QueueBudget, 'isNearlySpent', () => false),
  },
];

describe(`queueTimeoutMs at 3 times the capacity (SEED=${SEED})`, () => {
  // Those handlers start immediately, so their calls wait in no queue.
  for (const kind of KINDS.filter((each) => each !== 'computingAfterQuery')) {
    it(`limits the wait of ${kind} calls, and keeps the goodput`, () => simulate(SEED, kind));
  }

  for (const [kind, timeoutMs, loadShedding] of [
    ['unary', 30_000, true],
    ['serverStream', 0, false],
  ] as const) {
    it(`limits the wait of large ${kind} requests for a link, and keeps the goodput`, async () => {
      const link = await SaturatedLink.start({ seed: SEED, loadShedding });
      const calls = link.offer(3 * LINK_CAPACITY, 2_000, () => link.call(kind, { timeoutMs, queueTimeoutMs: 500 }));
      await link.clock.advance(1_000);
      expect(await link.goodputDuring(1_000)).to.be.at.least(0.85);
      await link.clock.advance(700);
      for (const { endedMs, error, hasRun } of calls) {
        expect(endedMs).to.be.a('number');
        expect(error?.details).to.deep.equal(hasRun ? undefined : { limit: 'queueTimeout' });
      }
    });
  }

  it('keeps the goodput of a link if each call has its own key', async () => {
    const link = await SaturatedLink.start({ seed: SEED });
    const options = { timeoutMs: 30_000, queueTimeoutMs: 500 };
    link.offer(3 * LINK_CAPACITY, 2_000, (index) => link.call('unary', { ...options, fairnessKey: `key ${index}` }));
    await link.clock.advance(1_000);
    expect(await link.goodputDuring(1_000)).to.be.at.least(0.85);
  });

  it('wastes no slots if each call has its own key', async () => {
    const random = new Prng(SEED);
    const loaded = await LoadedCluster.start(SEED, 1, {}, { extraDelayMs: () => 15 * random.float() });
    const client = await loaded.client();
    const calls = loaded.offer(3 * CAPACITY, 1_500, () =>
      loaded.call(client, 'serial', { queueTimeoutMs: 500, fairnessKey: `key ${loaded.calls.length}` }),
    );
    await loaded.cluster.clock.advance(1_500);
    expect(failures(calls)).not.to.deep.equal([]);
    expect(failures(calls).filter((failure) => !failure.includes('a free slot'))).to.deep.equal([]);
  });

  for (const mutant of MUTANTS) {
    it(`detects a mutant that ${mutant.name}`, async () => {
      expect(await violationOf(mutant, () => simulate(mutant.seed ?? '1', mutant.kind))).to.match(mutant.breaks);
    });
  }
});

async function simulate(seed: string, kind: Kind): Promise<void> {
  const random = new Prng(`${seed} ${kind}`);
  const queueTimeoutMs = 300 + random.int(900);
  const timeoutMs = random.int(3) === 0 ? 0 : 30_000;
  const rpc = { loadShedding: random.int(2) === 0 };
  const loaded = await LoadedCluster.start(seed, 1, { rpc }, { extraDelayMs: () => 4 * random.float() });
  const clients = [await loaded.client('c1'), await loaded.client('c2')].slice(random.int(2));
  const fromMs = loaded.nowMs;
  const call = () => loaded.call(clients[random.int(clients.length)]!, kind, { timeoutMs, queueTimeoutMs });
  const calls = loaded.offer(3 * CAPACITY, LOAD_MS, call);
  // These handlers would all start together, and then block the worker, which delays its rejections.
  const burst = kind === 'computingLater' ? 0 : 3 * CAPACITY;
  for (let count = 0; count < burst; count++) calls.push(call());
  await loaded.finish(LOAD_MS);

  const started = calls.filter(({ runs }) => runs.length > 0);
  const waitsMs = started.map(({ runs, sentMs }) => runs[0]!.atMs - sentMs);
  expect(Math.max(...waitsMs), 'no handler starts late').to.be.at.most(queueTimeoutMs + SLACK_MS.start);
  expect(failures(started), 'a started call succeeds').to.deep.equal([]);
  const rejected = calls.filter(({ runs }) => runs.length === 0);
  for (const each of rejected) {
    expect(each.error).to.deep.include({
      reason: 'OVERLOADED',
      maybeExecuted: false,
      details: { limit: 'queueTimeout' },
    });
    expect(latencyOf(each), 'a call fails at its limit').to.be.within(
      0.9 * queueTimeoutMs,
      queueTimeoutMs + SLACK_MS.failure,
    );
  }
  expect(clients.reduce((sum, client) => sum + (client.stats().callsShed ?? 0), 0)).to.equal(rejected.length);
  expect(goodput(calls, fromMs + LOAD_MS / 2, fromMs + LOAD_MS), 'goodput holds').to.be.at.least(0.85 * CAPACITY);
}
