import { expect } from 'chai';
import { type JobContext, schedule } from '../../../src/schedule/index.js';
import { SCHEDULE_PERMISSIONS } from '../../../src/schedule/state.js';
import { withJob } from './scheduled-cluster.js';

describe('a schedule', () => {
  it('runs each occurrence once, however many workers have it', async () => {
    const { start, until, runs, status, secondOf } = await withJob({ every: '10s' }, 1_000);
    for (let count = 0; count < 5; count += 1) start();
    await until(45);
    expect(runs).to.deep.equal(['10/1', '20/1', '30/1', '40/1']);
    const { name, timetable, nextAtMs, lastRun, lastError } = await status();
    expect([name, timetable, secondOf(nextAtMs ?? 0)]).to.deep.equal(['job', 'every 10 s', 50]);
    expect([lastRun?.outcome, lastError]).to.deep.equal(['succeeded', undefined]);
  });

  for (const [missed, afterOutage, whenSlow] of [
    ['latest', ['20/1', '80/1', '100/1'], ['20/1', '60/1', '100/1']],
    ['all', ['20/1', '40/1', '60/1', '80/1', '100/1'], ['20/1', '40/1', '60/1']],
    ['skip', ['20/1', '100/1'], ['20/1', '80/1']],
  ] as const) {
    it(`follows missed: '${missed}' after a time without workers`, async () => {
      const { start, kill, until, runs, skipped } = await withJob({ every: '20s', missed });
      const first = start();
      await until(25);
      kill(first);
      await until(95);
      start();
      await until(105);
      expect(runs).to.deep.equal(afterOutage);
      expect(runs.length + skipped('missed')).to.equal(5);
    });

    it(`follows missed: '${missed}' when runs outlast the interval`, async () => {
      const { start, until, runs } = await withJob({ every: '20s', missed }, 45_000);
      start();
      start();
      await until(115);
      expect(runs).to.deep.equal(whenSlow);
    });
  }

  for (const [interrupted, expected] of [
    ['skip', ['100/1']],
    ['retry', ['100/1', '100/2', '100/3']],
  ] as const) {
    it(`follows interrupted: '${interrupted}' when it crashes every worker`, async () => {
      const { start, kill, until, runs, status, skipped } = await withJob({ every: '100s', interrupted }, 50_000);
      const workers = [start(), start(), start(), start()];
      for (const second of [101, 120, 140, 160]) {
        await until(second);
        const { lastRun } = await status();
        if (lastRun?.outcome === 'running') kill(workers.find(({ id }) => id === lastRun.worker) as object);
      }
      expect([runs, skipped('interrupted')]).to.deep.equal([expected, 1]);
      const { lastRun, lastError } = await status();
      expect(lastRun?.outcome).to.equal('interrupted');
      expect(lastError?.message).to.equal(`worker ${lastRun?.worker} lost its claim`);
    });
  }

  it('does not retry a run that throws, and keeps its error after a success', async () => {
    const { plain, until, status, secondOf } = await withJob({ every: '10s' });
    let calls = 0;
    plain(() =>
      schedule('job', { every: '10s', interrupted: 'retry' }, () => {
        if (++calls === 1) throw new Error('no space');
      }),
    );
    await until(15);
    expect([calls, (await status()).lastRun?.outcome]).to.deep.equal([1, 'failed']);
    await until(25);
    const { lastRun, lastError } = await status();
    expect([lastRun?.outcome, lastError?.message]).to.deep.equal(['succeeded', 'no space']);
    expect(secondOf(lastError?.scheduledAtMs ?? 0)).to.equal(10);
  });

  it('is aborted after its timeout', async () => {
    const { start, until, aborts, status } = await withJob({ every: '10s', timeoutMs: '2s' }, 60_000);
    start();
    await until(15);
    const { lastRun, lastError } = await status();
    expect([aborts, lastRun?.outcome]).to.deep.equal([['DEADLINE'], 'failed']);
    expect(lastError?.message).to.contain('more than 2000 ms');
  });

  it('abandons a run that ignores its timeout, and fences it out', async () => {
    const { cluster, operator, plain, until, status } = await withJob({ every: '10s' });
    const runs: JobContext[] = [];
    plain(() =>
      schedule('job', { every: '10s', timeoutMs: '2s' }, (run) => runs.push(run) > 1 || new Promise(() => {})),
    );
    await until(18);
    const { lastRun, lastError } = await status();
    expect([lastRun?.outcome, lastError?.message]).to.deep.equal(['failed', 'the run took more than 2000 ms']);
    expect(await cluster.run(operator.metadata.get(runs[0]!.key))).to.equal(undefined);
    await until(35);
    expect(runs).to.have.length(3);
  });

  it('counts an occurrence once when a drain interrupts it', async () => {
    const { cluster, start, until, skipped } = await withJob({ every: '10s' }, 60_000);
    const worker = start();
    await until(11);
    start();
    await cluster.run(worker.drain({ timeoutMs: 2_000 }));
    await until(19);
    expect(skipped('interrupted')).to.equal(1);
  });

  it('finishes during a drain', async () => {
    const { cluster, start, until, aborts, status } = await withJob({ every: '10s' }, 5_000);
    const worker = start();
    await until(11);
    await cluster.run(worker.drain({ timeoutMs: 30_000 }));
    expect([aborts, (await status()).lastRun?.outcome]).to.deep.equal([[], 'succeeded']);
  });

  it('moves to another worker when a drain times out', async () => {
    const { cluster, start, until, aborts, runs } = await withJob({ every: '100s', interrupted: 'retry' }, 60_000);
    const worker = start();
    await until(101);
    start();
    await cluster.run(worker.drain({ timeoutMs: 4_000 }));
    await until(107);
    expect([aborts, runs]).to.deep.equal([['DRAINING'], ['100/1', '100/2']]);
  });

  it('counts a changed timetable from the start of the new worker', async () => {
    const { start, kill, until, runs, status } = await withJob({ every: '100s' });
    const old = start();
    await until(70);
    kill(old);
    start({ every: '60s' });
    await until(125);
    expect([runs, (await status()).timetable]).to.deep.equal([['120/1'], 'every 1 min']);
  });

  it('starts when its permissions are granted', async () => {
    const { start, grant, until, runs } = await withJob({ every: '10s' }, 0, []);
    start();
    await until(25);
    await grant(SCHEDULE_PERMISSIONS);
    await until(35);
    expect(runs).to.deep.equal(['30/1']);
  });

  for (const [change, from, cron, expected] of [
    ['skips 02:30', '2026-03-28T23:50Z', '30 2 * * *', ['01:00']],
    ['repeats 02:30', '2026-10-24T23:50Z', '30 2 * * *', ['00:30']],
    ['skips 02:30, with a list', '2026-03-28T23:50Z', '30 2,4 * * *', ['01:00', '02:30']],
    ['skips an hour', '2026-03-28T23:50Z', '0 * * * *', ['00:00', '01:00', '02:00']],
    ['skips 02:00, with a step', '2026-03-28T23:50Z', '0 */2 * * *', ['02:00']],
    ['repeats 02:00, with a step', '2026-10-24T23:50Z', '0 */2 * * *', ['00:00', '01:00']],
    ['repeats an hour', '2026-10-24T23:50Z', '0 * * * *', ['00:00', '01:00', '02:00']],
  ] as const) {
    it(`runs "${cron}" as cron does when daylight saving time ${change}`, async () => {
      const { cluster, plain } = await withJob({ every: '1s' });
      const times: string[] = [];
      const job = schedule('job', { cron, timeZone: 'Europe/Berlin', missed: 'all' }, ({ scheduledAt }) =>
        times.push(scheduledAt.toISOString().slice(11, 16)),
      );
      const clocks = [plain(() => job), plain(() => job)].map((worker) => cluster.process(worker));
      for (const clock of clocks) clock.jumpWallClock(Date.parse(from) - clock.wallMs());
      // Six steps of 30 minutes, mostly made by jumps of the wall clocks.
      for (let step = 0; step < 6; step += 1) {
        await cluster.clock.advance(5_000);
        for (const clock of clocks) clock.jumpWallClock(28 * 60_000);
        await cluster.clock.advance(61_000);
      }
      expect(times).to.deep.equal(expected);
    });
  }
});
