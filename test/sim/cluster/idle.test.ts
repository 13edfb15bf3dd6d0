import { expect } from 'chai';
import type { RaftGroup } from '../../../src/raft/index.js';
import type { Worker } from '../../../src/worker/worker.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const WORKERS = 12;
const SECONDS = 10;

describe('an idle cluster whose workers started at different times', () => {
  let perSecond: (count: 'renewals' | 'entries' | 'workerTimers') => number;

  before(async () => {
    const cluster = new SimulatedCluster('idle');
    const director = await cluster.director();
    const workers: Worker[] = [];
    for (let at = 0; at < WORKERS; at += 1) {
      workers.push(cluster.worker(`w${at}`));
      await cluster.clock.advance(77);
    }
    let workerTimers = 0;
    const process = cluster.process(workers[0]!);
    const setTimer = process.setTimer.bind(process);
    process.setTimer = (delayMs, fire) =>
      setTimer(delayMs, () => {
        workerTimers += 1;
        fire();
      });
    const counts = () => ({
      renewals: workers.reduce((sum, worker) => sum + worker.stats().registration.renewals, 0),
      entries: (metadataOf(director).group as RaftGroup).status().commit,
      workerTimers,
    });
    await cluster.clock.advance(5_500);
    const first = counts();
    await cluster.clock.advance(SECONDS * 1_000);
    const last = counts();
    perSecond = (count) => (last[count] - first[count]) / SECONDS;
  });

  it('renews every lease once a second, in one log entry', () => {
    expect(perSecond('renewals')).to.equal(WORKERS);
    expect(perSecond('entries')).to.equal(1);
  });

  it('fires few timers in a worker', () => {
    expect(perSecond('workerTimers')).to.be.within(1, 4);
  });
});
