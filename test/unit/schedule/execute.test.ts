import { expect } from 'chai';
import { pause, silentLogger } from '../../../src/base/index.js';
import { checkSchedule, type JobContext } from '../../../src/schedule/definition.js';
import { execute } from '../../../src/schedule/execute.js';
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
