import { expect } from 'chai';
import { LIMITS, pause } from '../../../src/base/index.js';
import { type Readiness, readiness } from '../../../src/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';
import { UnreadyCauses } from '../../../src/worker/readiness/causes.js';
import { ReadinessMonitor } from '../../../src/worker/readiness/monitor.js';

describe('readiness', () => {
  let clock: SimulatedClock;
  const monitorOf = (...services: Readiness[]) => new ReadinessMonitor(services, new UnreadyCauses(), clock);

  beforeEach(() => {
    clock = new SimulatedClock();
  });

  const outcomes: Record<string, readonly [check: () => unknown, reason: string | undefined]> = {
    'returns nothing': [() => undefined, undefined],
    'resolves to false': [async () => false, 'db: the health check has failed'],
    'returns a response with status 200': [() => new Response(), undefined],
    'returns a response with status 500': [
      () => new Response(null, { status: 500 }),
      'db: the health check has failed',
    ],
    throws: [() => JSON.parse(''), 'db: the health check has failed'],
    rejects: [() => Promise.reject(new Error('no route')), 'db: the health check has failed'],
    'rejects with something that has no text': [
      () => Promise.reject(Object.create(null)),
      'db: the health check has failed',
    ],
    hangs: [() => Promise.withResolvers().promise, 'db: the health check took more than 5.0 s'],
  };
  for (const [what, [check, reason]] of Object.entries(outcomes)) {
    it(`follows a check that ${what}`, async () => {
      const { causes } = monitorOf(readiness('db', { check }));
      expect(causes.reason).to.equal('db: the first health check has not ended');
      await clock.advance(6_000);
      expect(causes.reason).to.equal(reason);
    });
  }

  it("reports the status of a check's response for the log", async () => {
    const causes: string[] = [];
    const services = [readiness('db', { check: () => new Response(null, { status: 401 }) })];
    await new ReadinessMonitor(services, new UnreadyCauses(), clock, (_, cause) => causes.push(cause)).checked;
    expect(causes).to.deep.equal(['a response with status 401']);
  });

  it('abandons a check that never ends, and recovers with the next', async () => {
    const signals: AbortSignal[] = [];
    const check = ({ signal }: { signal: AbortSignal }) =>
      signals.push(signal) === 1 ? Promise.withResolvers().promise : true;
    const monitor = monitorOf(readiness('db', { check, intervalMs: '1s', timeoutMs: 100 }));
    await clock.advance(1_000);
    expect(signals.map(({ aborted }) => aborted)).to.deep.equal([true]);
    expect(monitor.causes.reason).to.include('took more than');
    await clock.advance(200);
    expect(monitor.causes.reason).to.equal(undefined);
    monitor.close();
    await clock.advance(60_000);
    expect(signals).to.have.length(2);
  });

  it('ignores the result of an abandoned check', async () => {
    const late = Promise.withResolvers<boolean>();
    const results = [late.promise];
    const { causes } = monitorOf(readiness('db', { check: () => results.pop() ?? false }));
    await clock.advance(11_000);
    late.resolve(true);
    await clock.advance(1);
    expect(causes.reason).to.equal('db: the health check has failed');
  });

  it('does not blame a check for a blocked event loop', async () => {
    const process = new SimulatedProcess({ clock });
    const check = () => pause(process, 100).then(() => pause(process, 100));
    const { causes } = new ReadinessMonitor([readiness('db', { check })], new UnreadyCauses(), process);
    process.pause();
    await clock.advance(60_000);
    process.resume();
    await clock.advance(200);
    expect(causes.reason).to.equal(undefined);
  });

  it('holds until every cause has ended, and bounds the reason', async () => {
    let isHealthy = false;
    const [db, gpu] = [readiness('db', { check: () => isHealthy }), readiness('gpu')];
    gpu.setUnready('warming up');
    const { causes } = monitorOf(db, gpu);
    db.setReady();
    await clock.advance(1);
    expect(causes.reason).to.equal('db: the health check has failed; gpu: warming up');
    isHealthy = true;
    await clock.advance(5_000);
    expect(causes.reason).to.equal('gpu: warming up');
    gpu.setUnready(`\u001b[2J\ud800${'x'.repeat(100_000)}`);
    expect(causes.reason).to.match(/^gpu: \\u001b\[2J\ufffdx+…$/);
    expect(causes.reason).to.have.length(LIMITS.unreadyReasonCharsMax);
    gpu.setUnready(new Error('secret'));
    expect([causes.reason, causes.names]).to.deep.equal(['gpu: an error was reported', 'gpu']);
    gpu.setUnready(undefined as never);
    expect(causes.reason).to.equal('gpu: no reason was given');
    gpu.setReady();
    expect(causes.reason).to.equal(undefined);
  });

  it('rejects invalid arguments', () => {
    const check = () => true;
    const invalid: readonly (readonly [name: unknown, options: unknown, message: string])[] = [
      [{ check }, undefined, 'must be a name'],
      ['', {}, 'must be a name'],
      ['db', check, 'must be an object, such as { check }'],
      ['db', { check: true }, 'check must be a function'],
      ['db', { check, intervalMs: 0 }, 'intervalMs must be a duration'],
      ['db', { check, timeoutMs: 'soon' }, 'timeoutMs must be a duration'],
      ['db', { check, interval: 5 }, 'did you mean intervalMs?'],
      ['db', { chek: check }, 'did you mean check?'],
      ['db', { intervalMs: 5 }, 'but no check'],
    ];
    for (const [name, options, message] of invalid) {
      expect(() => readiness(name as never, options as never))
        .to.throw(message)
        .with.property('code', 'OPTION_INVALID');
    }
  });
});
