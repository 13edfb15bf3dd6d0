import { expect } from 'chai';
import { pause, silentLogger } from '../../../src/base/index.js';
import { checkSchedule, type JobContext, type ScheduleOptions } from '../../../src/schedule/definition.js';
import { execute, type RunResult } from '../../../src/schedule/execute.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import type { WorkerHost } from '../../../src/worker/index.js';
import { settle } from '../../support/settle.js';

describe('a scheduled run that ignores its timeout', () => {
  async function runFor(durationMs: number): Promise<{ clock: SimulatedClock; warnings: string[] }> {
    const clock = new SimulatedClock();
    const warnings: string[] = [];
    const logger = { ...silentLogger, warn: (_fields: object, message: string) => warnings.push(message) };
    const context = { scheduledAt: new Date(0), signal: new AbortController().signal } as JobContext;
    const definition = checkSchedule('report', { every: '1s', timeoutMs: '1s' }, () =>
      pause(clock, durationMs, context.signal),
    );
    const result = execute(definition, { clock, logger } as unknown as WorkerHost, context, () => false);
    await settle(clock, result);
    return { clock, warnings };
  }

  it('is logged when the next run may overlap it, and when it ends', async () => {
    const { clock, warnings } = await runFor(12_000);
    expect(warnings).to.have.length(1);
    expect(warnings[0]).to.include('the next run may overlap it');
    await clock.advance(12_000);
    expect(warnings.slice(1)).to.deep.equal(['an abandoned run of a schedule has ended']);
  });

  it('causes no warning if it ends while it has its claim', async () => {
    expect((await runFor(5_000)).warnings).to.deep.equal([]);
  });
});

describe('the handler of a schedule', () => {
  it('cannot be a generator, whose runs would succeed without starting it', () => {
    for (const handler of [function* () {}, async function* () {}])
      expect(() => checkSchedule('report', { every: '1s' }, handler)).to.throw('cannot be a generator');
  });
});

describe('a scheduled run whose handler returns', () => {
  /** The handler works for 3 s, and returns earlier if its signal is aborted. */
  function run(options: ScheduleOptions, abortsAtMs?: number, hasClaim = true): Promise<RunResult> {
    const clock = new SimulatedClock();
    const aborting = new AbortController();
    if (abortsAtMs !== undefined) clock.setTimer(abortsAtMs, () => aborting.abort(new Error('shut down')));
    const context = { scheduledAt: new Date(0), signal: aborting.signal } as JobContext;
    const definition = checkSchedule('report', { every: '1s', ...options }, ({ signal }) =>
      pause(clock, 3_000, signal),
    );
    const host = { clock, logger: silentLogger } as unknown as WorkerHost;
    const isInterrupted = (): boolean => aborting.signal.aborted || !hasClaim;
    return settle(clock, execute(definition, host, context, isInterrupted));
  }

  it('is interrupted if it returns at an abort', async () => {
    for (const options of [{}, { timeoutMs: '2s' }] as const)
      expect(await run(options, 500)).to.deep.equal({ outcome: 'interrupted', error: 'shut down' });
  });

  it('has failed if it returns at its timeout', async () => {
    for (const abandonRuns of [true, false]) {
      const result = await run({ timeoutMs: '1s', abandonRuns });
      expect(result).to.deep.equal({ outcome: 'failed', error: 'the run took more than 1000 ms' });
    }
  });

  it('has succeeded if it has not seen an abort, even if its claim has expired', async () => {
    expect(await run({ timeoutMs: '4s' }, undefined, false)).to.deep.equal({ outcome: 'succeeded' });
  });
});
