/** A user's tests, for any test runner. `FAKE_FROM` names the step before which the timers are faked: import, start or call. */
const assert = require('node:assert/strict');
const { once } = require('node:events');

const HOUR_MS = 3_600_000;
const application = () => require('./application.cjs');
let app;

/** @param timers `jest`, `vi` or an object with the same methods */
exports.survivalTests = (test, timers) => {
  test('starts', async () => {
    const { FAKE_FROM } = process.env;
    if (FAKE_FROM === 'import') timers.useFakeTimers();
    const { startApplication, useEverything } = application();
    if (FAKE_FROM === 'start') timers.useFakeTimers();
    app = await startApplication();
    if (FAKE_FROM === 'call') timers.useFakeTimers();
    await useEverything(app);
  });

  test('completes a call whose handler sleeps through a skipped hour', async () => {
    const reply = app.calls.sleep(HOUR_MS, { timeoutMs: 2 * HOUR_MS });
    await once(app.handlers, 'waiting');
    timers.advanceTimersByTime(HOUR_MS);
    assert.equal(await reply, 'awake');
  });

  const steps = {
    advanceTimersByTime: [HOUR_MS],
    advanceTimersByTimeAsync: [HOUR_MS],
    runAllTimers: [],
    runAllTimersAsync: [],
    clearAllTimers: [],
    setSystemTime: [Date.UTC(2100)],
    useRealTimers: [],
  };
  for (const [name, args] of Object.entries(steps).filter(([name]) => name in timers)) {
    test(`works after ${name}`, async () => {
      await timers[name](...args);
      await application().useEverything(app);
    });
  }

  test('runs a delayed job when the test advances to it', async () => {
    timers.useFakeTimers();
    const job = await app.jobs.echo('late', { delayMs: HOUR_MS });
    assert.equal((await job.status()).state, 'delayed');
    timers.advanceTimersByTime(HOUR_MS);
    assert.equal(await job.result(), 'late');
  });

  test('closes', async () => {
    await app.cluster.close();
    timers.useRealTimers();
    await assert.rejects(app.calls.echo(1), { name: 'RpcError' });
  });
};

/** These pass with 0.5.0 too. They need a fake `performance`, which `node:test` lacks. */
exports.advancingTests = (test, timers, withRealImmediates) => {
  test('fires a timer of systemClock at exactly its fake time', () => {
    const { systemClock } = require('flotilla-rpc/system');
    timers.useFakeTimers(withRealImmediates);
    const startMs = systemClock.nowMs();
    const fired = [];
    systemClock.setTimer(HOUR_MS, () => fired.push(systemClock.wallMs()));
    systemClock.setTimer(1, () => fired.push('cancelled')).cancel();
    timers.advanceTimersByTime(HOUR_MS - 1);
    assert.deepEqual(fired, []);
    timers.advanceTimersByTime(1);
    assert.deepEqual(fired, [Date.now()]);
    assert.ok(systemClock.nowMs() - startMs >= HOUR_MS);
    timers.useRealTimers();
  });

  test('fails a call when the test advances to its deadline', async () => {
    timers.useFakeTimers(withRealImmediates);
    const { cluster, calls, handlers } = await application().startApplication();
    const codes = [];
    calls.hang(null, { timeoutMs: 60_000 }).catch(({ code }) => codes.push(code));
    await once(handlers, 'waiting');
    await timers.advanceTimersByTimeAsync(30_000);
    assert.deepEqual(codes, []);
    await timers.advanceTimersByTimeAsync(30_010);
    assert.deepEqual(codes, ['DEADLINE_EXCEEDED']);
    timers.useRealTimers();
    await cluster.close();
  });
};
