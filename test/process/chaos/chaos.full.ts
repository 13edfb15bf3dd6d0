import { rmSync } from 'node:fs';
import { expect } from 'chai';
import { runChaos } from './run-chaos.js';

const CLUSTER = { directors: 3, workers: 2, clients: 3, etcdClients: 2, onProgress: () => undefined };

describe('a cluster of processes under faults', () => {
  it('keeps its guarantees, and recovers fully afterwards', async function () {
    this.timeout(300_000);
    const report = await runChaos({ ...CLUSTER, seed: 'test', minutes: 1 });
    expect(report.violation, `logs are in ${report.dir}`).to.equal(undefined);
    expect(Object.keys(report.faults)).to.have.length.above(1);
    expect(report.operations).to.be.above(100);
    expect(report.calls).to.be.above(100);
  });

  it('is caught losing writes when its disks fake fsync and all lose power', async function () {
    this.timeout(300_000);
    const lying = { hasLyingDisks: true, kinds: ['blackout'] } as const;
    const { violation, dir = '' } = await runChaos({ ...CLUSTER, ...lying, seed: 'lies', minutes: 1 });
    expect(violation).to.be.a('string');
    rmSync(dir, { recursive: true });
  });
});
