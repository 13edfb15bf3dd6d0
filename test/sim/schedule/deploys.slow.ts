import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { Metadata, type Transaction } from '../../../src/metadata/index.js';
import { pauseSchedule, removeSchedule, resumeSchedule, runSchedule } from '../../../src/schedule/index.js';
import { rejects } from '../../support/rejects.js';
import { withJob } from './scheduled-cluster.js';

describe('a schedule whose timetable changes', () => {
  for (const [missed, expected, count] of [
    ['all', ['20/1', '40/1', '60/1', '90/1'], 0],
    ['latest', ['20/1', '60/1', '90/1'], 1],
    ['skip', ['20/1', '90/1'], 2],
  ] as const) {
    it(`applies missed: '${missed}' to the occurrences that were due before`, async () => {
      const { start, kill, until, runs, skipped } = await withJob({
        cron: '*/20 * * * * *',
        timeZone: 'Etc/UTC',
        missed,
      });
      const old = start();
      await until(25);
      kill(old);
      await until(75);
      start({ every: '45s', missed });
      await until(105);
      expect([runs, skipped('missed')]).to.deep.equal([expected, count]);
    });
  }

  it('returns to the new one when its only worker was cut off for a while', async () => {
    const { cluster, directors, start, until, status } = await withJob({ every: '10s' });
    start();
    await until(5);
    const link = [start({ every: '45s' }).address, directors[0]!.address] as const;
    await until(8);
    cluster.network.cut(...link);
    await until(35);
    expect((await status()).timetable).to.equal('every 10 s');
    cluster.network.heal(...link);
    await until(60);
    expect((await status()).timetable).to.equal('every 45 s');
  });

  it('keeps what was due through several changes during one run', async () => {
    const { start, until, runs } = await withJob({ every: '10s', missed: 'all' }, 30_000);
    start();
    await until(22);
    start({ every: '9s', missed: 'all' });
    await until(32);
    start({ every: '1h', missed: 'all' });
    await until(140);
    expect(runs).to.deep.equal(['10/1', '20/1', '27/1']);
  });

  it('keeps the new one while old workers run and restart, and returns to the old one after a rollback', async () => {
    const { start, kill, until, runs, status } = await withJob({ every: '10s', missed: 'all' });
    start();
    await until(15);
    const canary = start({ every: '45s', missed: 'all' });
    await until(25);
    start();
    await until(95);
    expect([runs, (await status()).timetable]).to.deep.equal([['10/1', '45/1', '90/1'], 'every 45 s']);
    kill(canary);
    await until(125);
    expect([runs.slice(3), (await status()).timetable]).to.deep.equal([['100/1', '110/1', '120/1'], 'every 10 s']);
  });
});

describe('an occurrence whose handler never started', () => {
  const { txn } = Metadata.prototype;
  afterEach(() => Object.assign(Metadata.prototype, { txn }));

  /** Calls `fault` between the commit of the first claim and its reply. */
  function afterFirstClaim(fault: () => unknown) {
    Metadata.prototype.txn = async function (this: Metadata, transaction: Transaction) {
      const result = await txn.call(this, transaction);
      if (transaction.do?.length !== 2 || !result.succeeded) return result;
      Metadata.prototype.txn = txn;
      await fault();
      return result;
    };
  }

  for (const interrupted of ['skip', 'retry'] as const) {
    it(`runs if the reply to its claim is lost, with interrupted: '${interrupted}'`, async () => {
      const { start, until, runs, status } = await withJob({ every: '10s', interrupted });
      afterFirstClaim(() => Promise.reject(RpcError.of('PROPOSAL_UNKNOWN', 'the leader was lost')));
      start();
      await until(25);
      expect([runs, (await status()).lastError]).to.deep.equal([['10/1', '20/1'], undefined]);
    });

    it(`runs once if its worker is cut off while another continues, with interrupted: '${interrupted}'`, async () => {
      const { cluster, directors, start, until, runs } = await withJob({ every: '10s', missed: 'all', interrupted });
      const link = [start().address, directors[0]!.address] as const;
      afterFirstClaim(async () => {
        cluster.network.cut(...link);
        start();
        await new Promise<void>((resolve) => cluster.clock.setTimer(25_000, resolve));
        cluster.network.heal(...link);
      });
      await until(55);
      expect(runs.map((run) => Number.parseInt(run, 10))).to.have.members([10, 20, 30, 40, 50]);
    });
  }

  it('runs on the next worker if its own began to drain', async () => {
    const { start, until, runs } = await withJob({ every: '10s' });
    const worker = start();
    afterFirstClaim(() => void worker.drain());
    await until(13);
    expect(runs).to.deep.equal([]);
    start();
    await until(18);
    expect(runs).to.deep.equal(['10/1']);
  });
});

describe('an operator', () => {
  it('pauses a schedule across a deploy, runs it once, and resumes it', async () => {
    const { cluster, operator, start, kill, until, runs, status, skipped } = await withJob({ every: '10s' });
    const old = start();
    await until(15);
    await cluster.run(pauseSchedule(operator.metadata, 'job'));
    kill(old);
    start();
    start();
    await until(33.5);
    await cluster.run(runSchedule(operator.metadata, 'job'));
    await until(45);
    expect([runs, (await status()).paused]).to.deep.equal([['10/1', '33/1'], true]);
    await cluster.run(resumeSchedule(operator.metadata, 'job'));
    await until(55);
    expect([runs.slice(2), skipped('missed')]).to.deep.equal([['40/1', '50/1'], 2]);
  });

  it('gets one run for the requests made during another', async () => {
    const { cluster, operator, start, until, runs } = await withJob({ every: '1h' }, 10_000);
    start();
    start();
    for (const second of [5.5, 7.5, 9.5]) {
      await until(second);
      await cluster.run(runSchedule(operator.metadata, 'job'));
    }
    expect(runs).to.deep.equal(['5/1']);
    await until(45);
    expect(runs).to.deep.equal(['5/1', '7/1']);
  });

  it('removes a schedule only when no worker defines it', async () => {
    const { cluster, operator, start, kill, until, status } = await withJob({ every: '1h' });
    const remove = () => cluster.run(removeSchedule(operator.metadata, 'job'));
    const worker = start();
    await until(5);
    await cluster.run(pauseSchedule(operator.metadata, 'job'));
    await rejects(remove(), /a running worker defines the schedule/);
    kill(worker);
    await remove();
    expect(await status()).to.equal(undefined);
    await rejects(remove(), /no worker has defined a schedule "job"/);
  });
});
