import { createHook } from 'node:async_hooks';
import { mock } from 'node:test';
import { expect } from 'chai';
import { blocks } from '../../../src/base/index.js';
import { measuringClock } from '../../../src/system/clock.js';
import { systemClock } from '../../../src/system/index.js';

/** The fields of a timer of Node.js with which a test can end it without waiting. */
type NodeTimeout = NodeJS.Timeout & { readonly _idleTimeout: number; _onTimeout(): void };

describe('systemClock', () => {
  it('accepts delays that Node’s timers cannot, including negative and infinite ones, and cancels them', async () => {
    const warnings: Error[] = [];
    const note = (warning: Error) => warnings.push(warning);
    process.on('warning', note);
    let fired = 0;
    const timers = [2 ** 31, 4_294_967_295, 1e300, Number.POSITIVE_INFINITY].map((delayMs) =>
      systemClock.setTimer(delayMs, () => fired++, { unref: true }),
    );
    await new Promise<void>((resolve) => systemClock.setTimer(-0.5, resolve));
    await new Promise((resolve) => systemClock.setTimer(5, () => setImmediate(resolve)));
    for (const timer of timers) timer.cancel();
    process.off('warning', note);
    expect(warnings).to.deep.equal([]);
    expect(fired).to.equal(0);
  });

  it('follows a step of the date with wallMs, and not with nowMs', () => {
    const [startMs, steppedMs] = [systemClock.nowMs(), Date.now() - 86_400_000];
    const now = mock.method(Date, 'now', () => steppedMs);
    const [nowMs, wallMs] = [systemClock.nowMs(), systemClock.wallMs()];
    now.mock.restore();
    expect(wallMs).to.equal(steppedMs);
    expect(nowMs).to.be.at.least(startMs);
  });

  it('rounds a delay up, and waits for all parts of a delay that it splits', () => {
    const started: NodeTimeout[] = [];
    const hook = createHook({
      init: (_id, type, _trigger, resource) => type === 'Timeout' && started.push(resource as NodeTimeout),
    }).enable();
    try {
      const timer = systemClock.setTimer(2 ** 31 + 999.5, () => expect.fail('it has fired early'));
      const first = started[0]!;
      const delaysMs = [first._idleTimeout];
      first._onTimeout();
      clearTimeout(first);
      delaysMs.push(started[1]!._idleTimeout);
      timer.cancel();
      expect(delaysMs).to.deep.equal([2 ** 31 - 1, 1_001]);
    } finally {
      hook.disable();
    }
  });

  it('keeps the process alive for a timer, unless it is cancelled or has `unref`', () => {
    const count = () => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;
    const before = count();
    const timers = [true, false].map(
      (unref) => [systemClock.setTimer(60_000, expect.fail, { unref }), count() - before] as const,
    );
    for (const [timer] of timers) timer.cancel();
    expect([...timers.map(([, added]) => added), count() - before]).to.deep.equal([0, 1, 0]);
  });

  it('has a companion for measurements, whose timers never keep the process alive', () => {
    const before = process.getActiveResourcesInfo();
    const timer = measuringClock.setTimer(60_000, expect.fail);
    const during = process.getActiveResourcesInfo();
    timer.cancel();
    expect(during).to.deep.equal(before);
  });

  it('defers work until the event loop has handled its pending events', async () => {
    const order: string[] = [];
    setImmediate(() => order.push('pending'));
    await new Promise((resolve) => systemClock.defer?.(() => resolve(order.push('deferred'))));
    expect(order).to.deep.equal(['pending', 'deferred']);
  });

  it('counts the time for which the event loop waits as idle, and not that for which it is blocked', async () => {
    const startMs = systemClock.idleMs!();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    expect(systemClock.idleMs!()).to.equal(startMs);
    while (systemClock.idleMs!() === startMs) await new Promise<void>((resolve) => systemClock.setTimer(2, resolve));
    expect(systemClock.idleMs!()).to.be.above(startMs);
  });
});

describe('the timer of the pool of blocks', () => {
  it('is not a fake timer, which a test would find after its nodes have closed', () => {
    // This cancels a running timer.
    blocks.join({ spareBytesMax: 0 })();
    const real = globalThis.setTimeout;
    let fakeTimers = 0;
    globalThis.setTimeout = (() => ++fakeTimers) as unknown as typeof setTimeout;
    try {
      blocks.release(blocks.acquire(5_000));
    } finally {
      globalThis.setTimeout = real;
    }
    expect(blocks.spareBytes).to.be.above(0);
    expect(fakeTimers).to.equal(0);
  });
});
