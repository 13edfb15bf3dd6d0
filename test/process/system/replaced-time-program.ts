/** Replaces a part of the global time functions, as a test or a monitoring agent does. The argument names the scenario. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '../../../src/system/index.js';

const DAY_MS = 86_400_000;

const scenarios: Record<string, () => unknown> = {
  async certificates() {
    const { DevelopmentCa } = await import('../../../src/certs/index.js');
    const { Cluster } = await import('../../../src/index.js');
    const todayMs = Date.now();
    Date.now = () => Date.UTC(2020);
    assert.equal((await DevelopmentCa.ephemeral(1)).notAfterMs, Date.UTC(2020) + DAY_MS);
    const cluster = await Cluster.local({ workers: 0, services: [] });
    await cluster.client();
    Date.now = () => todayMs + 400 * DAY_MS;
    await assert.rejects(cluster.client(), { code: 'UNAUTHENTICATED' });
    await cluster.close();
  },

  stub() {
    const laterMs = systemClock.nowMs() + DAY_MS;
    performance.now = () => laterMs;
    assert.equal(systemClock.nowMs(), laterMs);
  },

  async proxy() {
    globalThis.performance = new Proxy(performance, { get: (target, key) => Reflect.get(target, key)?.bind(target) });
    const startMs = systemClock.nowMs();
    await sleep(5);
    assert.ok(systemClock.nowMs() > startMs);
  },

  tracking() {
    const set = mock.method(globalThis, 'setTimeout');
    const clear = mock.method(globalThis, 'clearTimeout');
    systemClock.setTimer(DAY_MS, assert.fail).cancel();
    assert.equal(clear.mock.callCount(), set.mock.callCount());
  },

  handle() {
    const hidden = setTimeout(() => assert.fail(), DAY_MS);
    mock.method(globalThis, 'setTimeout', () => ({ unref: () => hidden.unref() }));
    systemClock.setTimer(DAY_MS, assert.fail, { unref: true });
    assert.equal(hidden.hasRef(), false);
  },

  repetition() {
    mock.timers.enable({ apis: ['setTimeout'] });
    let runs = 0;
    const run = (): void => {
      runs += 1;
      systemClock.setTimer(DAY_MS, run, { unref: true });
    };
    run();
    mock.timers.tick(DAY_MS);
    mock.timers.tick(DAY_MS);
    assert.equal(runs, 3);
  },
};

await (scenarios[String(process.argv[2])] ?? assert.fail)();
