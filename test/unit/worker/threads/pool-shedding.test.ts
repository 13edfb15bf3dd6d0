import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { createContext } from '../../../../src/rpc/server/call-context.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { Pool } from '../../../../src/worker/threads/pool.js';

describe('a pool with more slots than runners', () => {
  it('gives its runner only calls that can finish, once one has missed its deadline', async () => {
    const clock = new SimulatedClock();
    const pool = new Pool({ threads: 1 } as never, { clock, causes: { onChange: () => undefined } } as never);
    const runner = { state: 'ready', calls: new Set() };
    (pool as unknown as { runners: Set<unknown> }).runners.add(runner);
    const outcomes: string[] = [];
    for (let count = 0; count < 200; count += 1) {
      const end = (): void => {
        outcomes.push(clock.nowMs() < call.deadlineMs ? 'ok' : 'late');
        runner.calls.clear();
        pool.remove(call as never);
      };
      const call = {
        startedAtMs: clock.nowMs(),
        deadlineMs: clock.nowMs() + 1_000,
        context: { peer: { fingerprint: 'client' } },
        begin: () => runner.calls.add(clock.setTimer(100, end)),
        fail: ({ reason }: RpcError) => outcomes.push(reason),
      };
      pool.submit(call as never);
      await clock.advance(25);
    }
    expect(outcomes.filter((outcome) => outcome === 'late')).to.have.length(1);
    expect(outcomes.filter((outcome) => outcome === 'ok')).to.have.length(49);
    expect(outcomes.filter((outcome) => outcome === 'OVERLOADED')).to.have.length.above(130);
  });

  it('rejects a waiting call whose caller has been revoked', () => {
    const host = { clock: new SimulatedClock(), causes: { onChange: () => undefined } };
    const pool = new Pool({ threads: 1 } as never, host as never);
    const outcomes: string[] = [];
    for (const error of [RpcError.of('FORBIDDEN', 'revoked'), undefined]) {
      const call = {
        startedAtMs: 0,
        deadlineMs: Number.POSITIVE_INFINITY,
        context: createContext({ peer: { fingerprint: 'client' }, revocation: () => error } as never),
        begin: () => outcomes.push('started'),
        fail: ({ reason }: RpcError) => outcomes.push(reason),
      };
      pool.submit(call as never);
    }
    (pool as unknown as { runners: Set<unknown> }).runners.add({ state: 'ready', calls: new Set() });
    pool.dispatch();
    expect(outcomes).to.deep.equal(['FORBIDDEN', 'started']);
  });
});
