import { getEventListeners } from 'node:events';
import { expect } from 'chai';
import { Attempts, RpcError } from '../../../src/base/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';

/** A wait with 100 ms left, after two failed attempts of which the first may have been executed. */
function waiting(pauseMs?: number, controller = new AbortController()) {
  const clock = new SimulatedClock();
  const process = new SimulatedProcess({ clock });
  const attempts = new Attempts({ backoff: { baseMs: 1, maxMs: 1 } }, process.nowMs() + 100);
  const last = RpcError.of('NOT_CONNECTED', 'no connection');
  attempts.failed(RpcError.of('CONNECTION_LOST', 'lost'));
  attempts.failed(last);
  const ends: (RpcError | undefined)[] = [];
  const { signal } = controller;
  const wait = attempts.wait(process, { pauseMs, signal, timeoutError: () => last }, (error) => ends.push(error));
  async function outcomes(): Promise<string[]> {
    await clock.advance(1_000);
    expect(getEventListeners(signal, 'abort')).to.deep.equal([]);
    for (const error of ends) if (error !== undefined) expect(error.maybeExecuted).to.equal(true);
    return ends.map((error) => error?.reason ?? 'continues');
  }
  return { clock, process, attempts, controller, wait, ends, outcomes };
}

describe('the wait between attempts', () => {
  it('continues after its pause', async () => {
    expect(await waiting(99).outcomes()).to.deep.equal(['continues']);
  });

  it('fails with the cause at the deadline', async () => {
    for (const pauseMs of [100, 5_000, undefined]) {
      expect(await waiting(pauseMs).outcomes()).to.deep.equal(['NOT_CONNECTED']);
    }
  });

  it('starts no attempt if its timer fires after the deadline', async () => {
    const { clock, process, outcomes } = waiting(50);
    process.pause();
    await clock.advance(200);
    process.resume();
    expect(await outcomes()).to.deep.equal(['NOT_CONNECTED']);
  });

  it('fails when its signal is aborted, or already was', async () => {
    const { controller, outcomes } = waiting(50);
    controller.abort();
    expect(await outcomes()).to.deep.equal(['CANCELLED_BY_CALLER']);
    const late = waiting(50, controller);
    expect([late.wait, await late.outcomes()]).to.deep.equal([undefined, ['CANCELLED_BY_CALLER']]);
  });

  it('reports nothing after it is stopped', async () => {
    const { wait, outcomes } = waiting(50);
    wait!.stop();
    wait!.fail(RpcError.of('CLOSED', 'closed'));
    expect(await outcomes()).to.deep.equal([]);
  });

  it('lists the attempts once in its final error', async () => {
    const { attempts, wait, ends, outcomes } = waiting(50);
    wait!.fail(RpcError.of('CLOSED', 'closed'));
    expect(await outcomes()).to.deep.equal(['CLOSED']);
    expect(attempts.outcome(ends[0]!).message).to.equal('closed (2 attempts: CONNECTION_LOST, NOT_CONNECTED)');
  });
});
