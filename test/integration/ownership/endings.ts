/** The property that a call releases everything, for each kind of call and each way to end it. */
import { expect } from 'chai';
import * as fc from 'fast-check';
import { skip } from '../../support/skip.js';
import { until } from '../cluster/support.js';
import type { Plan } from './handlers.js';
import { expectNone, Leftovers } from './leftovers.js';
import { type Call, type Place, Scenario, type Variant } from './scenario.js';
import { SOURCE_FORMS } from './sources.js';

interface Ending {
  /** The codes with which a call may end. */
  readonly outcomes: readonly string[];
  readonly action?: Plan['action'];
  readonly timeoutMs?: number;
  /** Whether it can happen while there is no worker. Otherwise a worker starts after the calls were made. */
  readonly isOfCaller?: boolean;
  /** The calls to which it applies; the others are aborted. Jobs outlive their connections and workers. */
  readonly appliesTo?: (call: Call, scenario: Scenario) => unknown;
  readonly end?: (scenario: Scenario) => unknown;
}

const isDirect = ({ job }: Call) => job === undefined;

const ENDINGS: Record<string, Ending> = {
  'a result': { action: 'succeed', outcomes: ['OK'] },
  'an error': { action: 'fail', outcomes: ['INTERNAL'] },
  'an abort by the handler': { action: 'leave', outcomes: ['ABORTED'] },
  'its deadline': {
    timeoutMs: 300,
    isOfCaller: true,
    // The timeout of a job starts with its attempt.
    appliesTo: (call, { worker }) => worker ?? isDirect(call),
    outcomes: ['DEADLINE_EXCEEDED', 'UNAVAILABLE'],
  },
  'an abort by the caller': {
    isOfCaller: true,
    end: ({ calls }) => calls.map(({ abort }) => abort.abort()),
    outcomes: ['CANCELLED'],
  },
  'a reader that leaves': {
    isOfCaller: true,
    appliesTo: ({ replies }) => replies,
    end: ({ calls }) => Promise.all(calls.map(({ replies }) => replies?.return?.())),
    outcomes: ['OK'],
  },
  'an error of its input': {
    isOfCaller: true,
    // An iterator can report an error only when it is read.
    appliesTo: ({ input }, { worker }) => input && (worker ?? !('next' in input.messages)),
    end: ({ calls }) => calls.map(({ input }) => input?.fail(new Error('the disk has failed'))),
    outcomes: ['UNKNOWN'],
  },
  'a lost connection': { appliesTo: isDirect, end: ({ server }) => server?.close(), outcomes: ['UNAVAILABLE'] },
  'a drain of the worker': {
    appliesTo: isDirect,
    end: ({ worker }) => worker?.drain({ timeoutMs: 20 }),
    outcomes: ['UNAVAILABLE'],
  },
  'the close of the worker': { appliesTo: isDirect, end: ({ worker }) => worker?.close(), outcomes: ['UNAVAILABLE'] },
  'a drain of the client': {
    isOfCaller: true,
    end: ({ client }) => client.drain({ timeoutMs: 20 }),
    outcomes: ['CANCELLED'],
  },
  'the close of the client': { isOfCaller: true, end: ({ client }) => client.close(), outcomes: ['CANCELLED'] },
};

const variants = fc.record({
  protocol: fc.constantFrom('quic' as const, 'tcp' as const),
  isIntercepted: fc.boolean(),
  firstForm: fc.nat(SOURCE_FORMS.length - 1),
});

const SAMPLES = await fc.sample(fc.tuple(fc.nat(), variants), { numRuns: 2 * Object.keys(ENDINGS).length });

/** @param names the endings to test; by default all */
export function describeEndings(places: readonly Place[], names = Object.keys(ENDINGS)): void {
  describe(`every kind of call, with its handler in ${places.join(' or ')}, leaves nothing after`, () => {
    before(function () {
      if (process.platform !== 'linux') skip(this, 'it finds open files and processes in /proc, which needs Linux');
    });
    const cases = names.flatMap((name) =>
      [true, false].map((hasWorker) => ({ name, ending: ENDINGS[name]!, hasWorker })),
    );
    for (const [at, { name, ending, hasWorker }] of cases.entries()) {
      const [choice, variant] = SAMPLES[at]!;
      const place = places[choice % places.length]!;
      it(`${name}, if made ${hasWorker ? 'after' : 'before'} a worker is connected: ${JSON.stringify({ place, ...variant })}`, () =>
        check(place, variant, ending, hasWorker));
    }
  });
}

async function check(place: Place, variant: Variant, ending: Ending, hasWorker: boolean): Promise<void> {
  const { action = 'wait', timeoutMs = 600_000, appliesTo = () => true } = ending;
  using leftovers = new Leftovers();
  await using scenario = new Scenario(place, variant);
  await scenario.start();
  const { calls, client } = scenario;
  if (hasWorker) {
    await scenario.addWorker();
    await until(() => client.stats().workers[0]?.connection === 'ready');
  }
  await scenario.makeCalls(action, timeoutMs);
  if (!hasWorker && !ending.isOfCaller) await scenario.addWorker();
  if (scenario.worker && ending.end) await until(() => scenario.pids.length >= calls.length);

  await ending.end?.(scenario);
  const ended = calls.filter((call) => appliesTo(call, scenario));
  await expectNone('unfinished calls', () => ended.filter(({ outcome }) => !outcome).map(({ name }) => name));
  for (const { name, outcome } of ended) expect(outcome, name).to.be.oneOf(ending.outcomes);
  for (const call of calls) if (!ended.includes(call)) call.abort.abort();
  await Promise.all(calls.map(({ job }) => job?.cancel()));

  await expectNone('held by calls that have ended', () => scenario.held());
  await scenario.cluster.close();
  leftovers.isClosed = true;
  await expectNone('left after the close', () => [...leftovers.list(), ...scenario.openStreams()]);
  expect(leftovers.uncaught).to.deep.equal([]);
  expect(scenario.warnings.filter((warning) => /abandoning|replacing/.test(warning))).to.deep.equal([]);
}
