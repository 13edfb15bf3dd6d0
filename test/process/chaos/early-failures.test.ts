import { expect } from 'chai';
import {
  type EarlyFailure,
  isExplainedBySuspension,
  mayFailEarly,
  reachableWorker,
  type Suspension,
} from './early-failures.js';

type Reason = EarlyFailure['error']['reason'];

/** The verdict on a call whose attempts have failed for these reasons, just after a worker's exit. */
function isExcused(reasons: Reason[], facts: Partial<EarlyFailure> = {}): boolean {
  const attempts = reasons.map((reason) => ({
    node: 'w1',
    reason,
    message: '',
    maybeExecuted: reason === 'CONNECTION_LOST',
  }));
  const error = { reason: reasons.at(-1)!, attempts };
  return mayFailEarly({ error, activeInstances: ['a', 'b'], drainedInstances: [], endedWorkers: 1, ...facts });
}

describe('the chaos verdict on an idempotent call that fails before its deadline', () => {
  for (const reason of ['NO_WORKER', 'DRAINING'] as const) {
    it(`rejects ${reason} while the client lists a worker that has not drained, even if others have exited`, () => {
      expect(isExcused([reason])).to.equal(false);
      expect(isExcused([reason], { drainedInstances: ['a'], endedWorkers: 2 })).to.equal(false);
    });

    it(`accepts ${reason} if the client lists no worker, or only drained ones`, () => {
      expect(isExcused([reason], { activeInstances: [] })).to.equal(true);
      expect(isExcused([reason], { drainedInstances: ['a', 'b'], endedWorkers: 0 })).to.equal(true);
    });

    it(`rejects ${reason} after a connection error, even if the client lists no worker`, () => {
      expect(isExcused(['CONNECTION_LOST', reason], { activeInstances: [] })).to.equal(false);
    });
  }

  it('accepts DRAINING if no attempt is left', () => {
    expect(isExcused(['DRAINING', 'DRAINING', 'DRAINING'])).to.equal(true);
  });

  it('accepts a truncated list of attempts only if the last one may have run', () => {
    const rejections = Array<Reason>(9).fill('STARTING');
    expect(isExcused([...rejections, 'CONNECTION_LOST'])).to.equal(true);
    expect(isExcused([...rejections, 'STARTING'])).to.equal(false);
    expect(isExcused([...rejections.slice(1), 'CONNECTION_LOST'])).to.equal(false);
  });

  it('accepts a lost connection only after three attempts, or after two whose workers have ended', () => {
    const lost = 'CONNECTION_LOST';
    expect(isExcused([lost], { activeInstances: [], endedWorkers: 2 })).to.equal(false);
    expect(isExcused([lost, lost])).to.equal(false);
    expect(isExcused([lost, lost], { endedWorkers: 2 })).to.equal(true);
    expect(isExcused([lost, lost, lost])).to.equal(true);
  });
});

describe('the chaos verdict on a call that is shed 2 s after its start, with 3 s left', () => {
  const isExplained = (...suspensions: Suspension[]) =>
    isExplainedBySuspension({ timeoutMs: 5_000, leftMs: 3_000 }, suspensions, 20_000);

  it('accepts it if the worker was suspended for a second during the call', () => {
    expect(isExplained({ startMs: 17_500, endMs: 18_500 })).to.equal(true);
    expect(isExplained({ startMs: 19_000 })).to.equal(true);
  });

  it('accepts it if the worker was starved for that long', () => {
    const periods = [16_000, 16_500, 17_000, 17_500].map((startMs) => ({ startMs, endMs: startMs + 300 }));
    expect(isExplained(...periods)).to.equal(true);
  });

  it('rejects it without a suspension, or after a short one', () => {
    expect(isExplained()).to.equal(false);
    expect(isExplained({ startMs: 18_000, endMs: 18_900 })).to.equal(false);
  });

  it('rejects it if the worker had recovered from its long suspension', () => {
    const long = { startMs: 8_000, endMs: 16_900 };
    expect(isExplained(long)).to.equal(false);
    expect(isExplained(long, { startMs: 19_000, endMs: 19_300 })).to.equal(false);
  });
});

describe('the chaos verdict on a call that fails with NO_WORKER', () => {
  const worker = { id: 'w1', instance: 'a', wellSinceMs: 0 };

  it('names a worker that the client has ever listed, and that has had no recent fault', () => {
    expect(reachableWorker([worker], ['a'], -5_000)).to.equal(worker);
    expect(reachableWorker([{ ...worker, wellSinceMs: 900 }], ['a'], 1_000)?.id).to.equal('w1');
  });

  it('names no worker that has had a recent fault, or whose process is new to the client', () => {
    expect(reachableWorker([{ ...worker, wellSinceMs: 1_100 }], ['a'], 1_000)).to.equal(undefined);
    expect(reachableWorker([worker], ['earlier'], 1_000)).to.equal(undefined);
  });
});
