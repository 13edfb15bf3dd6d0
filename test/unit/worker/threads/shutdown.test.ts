import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { deathByExit, deathBySignal } from '../../../../src/worker/threads/death.js';
import { Shutdown } from '../../../../src/worker/threads/shutdown.js';
import { onRunnerExit, runTeardowns } from '../../../../src/worker/threads/teardown.js';

describe('the shutdown of a runner', () => {
  function begin(graceMs: number) {
    const clock = new SimulatedClock();
    const events: string[] = [];
    const log = (_fields: object, message: string): void => void events.push(message);
    const settings = {
      module: 'file:///a.js',
      kind: 'process',
      threads: 1,
      graceMs,
      killPrograms: 'all',
      whenBroken: 'unready',
      terminateWithAddons: true,
    } as const;
    const logger = { ...silentLogger, warn: log, error: log };
    const shutdown = new Shutdown({ clock, settings, logger }, () => events.push('exit'));
    void shutdown.ended.promise.then(() => events.push('ended'));
    return { clock, events, shutdown };
  }

  it('leaves a slow runner time for its output and exit listeners, even without a grace period', async () => {
    const { clock, events, shutdown } = begin(0);
    for (const step of ['output', 'exit'] as const) {
      shutdown.onStep(step);
      await clock.advance(2_900);
    }
    shutdown.onExit(deathByExit(0));
    await clock.advance(60_000);
    expect(events).to.deep.equal(['exit', 'ended']);
  });

  it('does not spend a long grace period on a blocked runner', async () => {
    const { clock, events } = begin(600_000);
    await clock.advance(3_001);
    expect(events).to.deep.equal(['killing a process whose event loop is blocked', 'ended']);
  });

  it('counts the grace period from the start of the teardown, and reports its end once', async () => {
    const { clock, events, shutdown } = begin(10_000);
    await clock.advance(2_000);
    shutdown.onStep('teardown');
    await clock.advance(9_999);
    expect(events).to.deep.equal([]);
    await clock.advance(2);
    shutdown.onStep('exit');
    shutdown.onExit(deathBySignal('SIGKILL'));
    expect(events).to.deep.equal(['killing a process whose teardown has not ended within graceMs', 'ended']);
  });

  it('runs the exit listeners if nobody reads the output, and limits them too', async () => {
    const { clock, events, shutdown } = begin(0);
    shutdown.onStep('output');
    await clock.advance(6_001);
    expect(events.join()).to.match(/unwritten output.*,exit,killing .* exit listener.*,ended$/);
  });

  it('reports a crash', () => {
    const { events, shutdown } = begin(0);
    shutdown.onExit(deathBySignal('SIGSEGV'));
    expect(events).to.deep.equal(['a process has crashed during its shutdown']);
  });

  it('runs the registered teardowns in reverse order, also after one has failed', async () => {
    const events: unknown[] = [];
    onRunnerExit(() => events.push('first'));
    const remove = onRunnerExit(() => events.push('removed'));
    onRunnerExit(() => Promise.reject('failed'));
    onRunnerExit(remove);
    await runTeardowns((error) => events.push(error));
    expect(events).to.deep.equal(['failed', 'first']);
  });

  it('rejects a teardown that is not a function', () => {
    expect(() => onRunnerExit(Promise.resolve() as never)).to.throw('needs a function');
  });
});
