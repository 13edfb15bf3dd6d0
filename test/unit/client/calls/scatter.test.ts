import { getEventListeners } from 'node:events';
import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { type Outcome, scatterOf, TargetCalls } from '../../../../src/client/calls/scatter.js';
import type { CallContext, ClusterCallOptions } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

/** Each target answers after its delay, whatever the options say. A negative delay fails, and an infinite one hangs. */
function start(delaysMs: readonly number[], options?: ClusterCallOptions, handlerDeadlineMs?: number) {
  const clock = new SimulatedClock();
  const classTimeoutsMs = { control: 1_000, data: 30_000, bulk: 0 };
  const scope = { clock, classTimeoutsMs, handlerDeadlineMs: handlerDeadlineMs && clock.nowMs() + handlerDeadlineMs };
  const passed: ClusterCallOptions[] = [];
  const call = ({ delayMs }: { delayMs: number }, own: ClusterCallOptions): Promise<number> => {
    passed.push(own);
    if (delayMs < 0) throw new RpcError('NOT_FOUND', 'no such thing');
    return new Promise((resolve) => {
      if (Number.isFinite(delayMs)) clock.setTimer(delayMs, () => resolve(delayMs));
    });
  };
  const targets = delaysMs.map((delayMs) => ({ delayMs }));
  const scatter = scatterOf(() => new TargetCalls(scope, targets, options, call));
  async function run<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settle = (): void => {
      isSettled = true;
    };
    promise.then(settle, settle);
    expect(await clock.runUntil(() => isSettled, 60_000)).to.equal(true);
    return await promise;
  }
  return { clock, scatter, passed, run };
}

function summary(entries: readonly Outcome<number>[]): (number | string)[] {
  return entries.map((entry) => (entry.ok ? entry.value : entry.error.code));
}

describe('a scatter', () => {
  it('has an entry for each target, in the order of the targets, when it is awaited', async () => {
    const { scatter, run } = start([30, -1, 10]);
    const entries = await run(scatter);
    expect(summary(entries)).to.deep.equal([30, 'NOT_FOUND', 10]);
    expect(entries[0]).to.deep.equal({ delayMs: 30, ok: true, value: 30 });
  });

  it('gives each reader the entries as they arrive', async () => {
    const { scatter, run } = start([30, -1, 10, 10]);
    const [first, second] = await run(Promise.all([Array.fromAsync(scatter), Array.fromAsync(scatter)]));
    for (const entries of [first, second, await Array.fromAsync(scatter)]) {
      expect(summary(entries)).to.deep.equal(['NOT_FOUND', 10, 10, 30]);
    }
  });

  it('is empty without targets', async () => {
    const { scatter, clock } = start([], { timeoutMs: 100 });
    expect([await scatter, await Array.fromAsync(scatter), clock.timersPending]).to.deep.equal([[], [], 0]);
  });

  it('ends with its budget even if a call ignores its timeout, and keeps that result', async () => {
    const { scatter, run, clock, passed } = start([10, 500, Number.POSITIVE_INFINITY], { timeoutMs: 100 });
    const startMs = clock.nowMs();
    expect(summary(await run(scatter))).to.deep.equal([10, 'DEADLINE_EXCEEDED', 'DEADLINE_EXCEEDED']);
    expect(clock.nowMs() - startMs).to.be.within(100, 105);
    expect(passed[1]?.ownerSignal?.aborted).to.equal(true);
    await clock.runUntil(() => false, 1_000);
    expect(summary(await Array.fromAsync(scatter))).to.deep.equal([10, 'DEADLINE_EXCEEDED', 'DEADLINE_EXCEEDED']);
  });

  it('cancels the remaining calls and its timer when the loop is left', async () => {
    const { signal } = new AbortController();
    const { scatter, run, clock, passed } = start([10, Number.POSITIVE_INFINITY], { timeoutMs: 100, signal });
    const readOne = async (): Promise<void> => {
      for await (const _ of scatter) break;
    };
    await run(readOne());
    expect(passed[1]?.ownerSignal?.aborted).to.equal(true);
    expect([clock.timersPending, getEventListeners(signal, 'abort')]).to.deep.equal([0, []]);
    expect(summary(await scatter)).to.deep.equal([10, 'CANCELLED']);
  });

  it('leaves no timer when all targets have answered', async () => {
    const { scatter, run, clock } = start([10, 20], { timeoutMs: 100 });
    await run(scatter);
    expect(clock.timersPending).to.equal(0);
  });

  it('fails as a whole with invalid options, also if it is read later', async () => {
    const { scatter, passed, clock } = start([10], { timeout: 5 } as ClusterCallOptions);
    await clock.runUntil(() => false, 10);
    for (const result of [Array.fromAsync(scatter), scatter]) {
      expect(await result.catch(({ reason }: RpcError) => reason)).to.equal('INPUT_INVALID');
    }
    expect(passed).to.deep.equal([]);
  });
});

describe('the budget of a scatter in a handler', () => {
  const CASES: [name: string, leftMs: number, timeoutMs: number | undefined, expected: number | undefined][] = [
    ['ends a margin before the deadline', 1_000, undefined, 800],
    ['shortens a timeout that would use up the margin', 1_000, 900, 800],
    ['shortens an unlimited timeout', 100_000, 0, 99_500],
    ['keeps a shorter timeout', 1_000, 200, 200],
    ['keeps a shorter default timeout', 100_000, undefined, undefined],
    ['is spent, not unlimited, after the deadline', -5, undefined, Number.EPSILON],
  ];
  for (const [name, leftMs, timeoutMs, expected] of CASES) {
    it(name, () => {
      expect(start([10], { timeoutMs }, leftMs).passed[0]?.timeoutMs).to.equal(expected);
    });
  }

  it('follows the option context', () => {
    const context = { deadline: new SimulatedClock().nowMs() + 1_000 } as CallContext;
    expect(start([10], { context }).passed[0]?.timeoutMs).to.equal(800);
  });
});
