import { expect } from 'chai';
import { Attempts, REASONS, RPC_REASONS, RpcError, type RpcReason, retryTransient } from '../../../src/base/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

/** The number of attempts and the outcome for work that fails once with the given reason. */
async function attempts(reason: RpcReason): Promise<number> {
  const clock = new SimulatedClock();
  let count = 0;
  const result = retryTransient(clock, clock.nowMs() + 1_000, async () => {
    count += 1;
    if (count === 1) throw RpcError.of(reason, 'once');
  }).catch(() => undefined);
  await clock.advance(500);
  await result;
  return count;
}

describe('retryTransient: work that fails', () => {
  it('is retried exactly when its cause is transient', async () => {
    for (const reason of Object.keys(RPC_REASONS) as RpcReason[]) {
      const { retryable, passing } = REASONS[reason];
      expect(await attempts(reason), reason).to.equal(retryable && passing !== 'no' ? 2 : 1);
    }
  });

  it('is retried when the leader is full, drains or has too many bytes in flight', async () => {
    for (const reason of ['OVERLOADED', 'DRAINING', 'PROPOSALS_FULL'] as const) {
      expect(await attempts(reason), reason).to.equal(2);
    }
  });

  it('fails with its last error on timeout', async () => {
    const clock = new SimulatedClock();
    let count = 0;
    const result = retryTransient(clock, clock.nowMs() + 350, async () => {
      count += 1;
      throw RpcError.of('NO_LEADER', `attempt ${count}`);
    }).catch((error: unknown) => error);
    await clock.advance(1_000);
    expect(await result).to.include({ reason: 'NO_LEADER', message: 'attempt 4' });
  });
});

describe('the error after several attempts', () => {
  function outcomeOf(errors: readonly RpcError[]): RpcError {
    const attempts = new Attempts({ backoff: { baseMs: 1, maxMs: 1 } }, 0);
    for (const [index, error] of errors.entries()) attempts.failed(error, `w${index + 1}`);
    return attempts.outcome(errors.at(-1)!);
  }

  it('keeps the message and the details of a handler', () => {
    const error = outcomeOf([
      RpcError.of('DRAINING', 'draining'),
      new RpcError('NOT_FOUND', 'no image', { details: 7 }),
    ]);
    expect(error).to.include({ code: 'NOT_FOUND', message: 'no image', details: 7 });
    expect(error.attempts?.map(({ reason }) => reason)).to.deep.equal(['DRAINING', 'APPLICATION']);
  });

  it('lists the first nine and the last one', () => {
    const error = outcomeOf(Array.from({ length: 50 }, () => RpcError.of('DRAINING', 'draining')));
    expect(error.message).to.match(/^draining \(50 attempts: DRAINING at w1, .* at w9, \.\.\., DRAINING at w50\)$/);
    expect(error.attempts).to.have.lengthOf(10);
  });
});
