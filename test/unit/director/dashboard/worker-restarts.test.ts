import { expect } from 'chai';
import { WorkerRestarts } from '../../../../src/director/dashboard/worker-restarts.js';
import type { WorkerRecord } from '../../../../src/registry/index.js';

const LEASE_MS = 10_000;

function start() {
  const time = { ms: 1_000_000 };
  const restarts = new WorkerRestarts({ wallMs: () => time.ms }, () => undefined);
  const join = (worker: WorkerRecord) => restarts.put(worker, undefined, true);
  return { time, restarts, join };
}

function record(id: string, fields: object = {}): WorkerRecord {
  const address = { host: 'h1', port: 1 };
  return {
    id,
    instance: id,
    certificate: 'thumbs',
    address,
    state: 'active',
    leaseMs: LEASE_MS,
    ...fields,
  } as WorkerRecord;
}

describe('the restarts of workers with another id after each start', () => {
  it('form one series if the processes crash faster than their leases expire, and the leader revokes those late', () => {
    const { time, restarts, join } = start();
    const workers = [0, 1, 2, 3].map((at) => record(`thumbs-${at}`));
    for (const worker of workers) {
      expect(join(worker)).to.equal(undefined);
      time.ms += 2_000;
    }
    time.ms += LEASE_MS;
    const found = workers.slice(0, 3).map((worker) => {
      time.ms += 2_000;
      const restart = restarts.remove(worker, true);
      return `${restart?.previous} ${restart?.worker} ${restart?.count}`;
    });
    expect(found).to.deep.equal(['thumbs-0 thumbs-1 1', 'thumbs-1 thumbs-2 2', 'thumbs-2 thumbs-3 3']);
  });

  it('are found after the lease has expired, also without a shared certificate', () => {
    const { restarts, join } = start();
    const [first, second] = ['w-0000000a', 'w-0000000b'].map((id) => record(id, { certificate: id }));
    join(first!);
    restarts.remove(first!, true);
    expect(join(second!)).to.include({ previous: 'w-0000000a', worker: 'w-0000000b', count: 1 });
  });

  it('are separate series if several workers crash together', () => {
    const { time, restarts, join } = start();
    const workers = ['a', 'b', 'c'].map((name) => record(`thumbs-${name}`));
    for (const worker of workers) join(worker);
    time.ms += 60_000;
    for (const worker of workers) expect(restarts.remove(worker, true)).to.equal(undefined);
    expect(['d', 'e', 'f', 'g'].map((name) => join(record(`thumbs-${name}`))?.count)).to.deep.equal([
      1,
      1,
      1,
      undefined,
    ]);
  });

  it('exclude a rolling deploy, other hosts and certificates, and the orderly restart of a neighbour', () => {
    const { time, restarts, join } = start();
    const [old, neighbour, lost] = [record('thumbs-old'), record('thumbs-2'), record('thumbs-1')];
    for (const worker of [old, neighbour, lost, record('thumbs-new')]) join(worker);
    expect(restarts.remove(old, false)).to.equal(undefined);
    time.ms += 60_000;
    restarts.remove(lost, true);
    restarts.remove(neighbour, false);
    expect(join(record('thumbs-2', { instance: 'next' }))).to.equal(undefined);
    expect(join(record('thumbs-3', { address: { host: 'h2', port: 1 } }))).to.equal(undefined);
    expect(join(record('mail-1', { certificate: 'mail' }))).to.equal(undefined);
  });
});

describe('the restarts of a worker with a fixed id', () => {
  it('exclude a process that was killed during its drain', () => {
    const { restarts, join } = start();
    join(record('thumbs'));
    const draining = record('thumbs', { state: 'draining' });
    expect(restarts.put(record('thumbs', { instance: 'next' }), draining, true)).to.equal(undefined);
  });

  it('are found although a new neighbour seemed to have taken its place', () => {
    const { time, restarts, join } = start();
    join(record('thumbs-1'));
    time.ms += 1_000;
    join(record('thumbs-2'));
    restarts.remove(record('thumbs-1'), true);
    expect(join(record('thumbs-1', { instance: 'next' }))).to.include({ previous: 'thumbs-1', count: 1 });
  });

  it('begin a new series after the worker has stayed up', () => {
    const { time, restarts, join } = start();
    let before = record('thumbs');
    join(before);
    const counts = [1_000, 300_000, 600_000].map((upMs) => {
      time.ms += upMs;
      const next = record('thumbs', { instance: String(upMs) });
      const restart = restarts.put(next, before, true);
      before = next;
      return restart?.count;
    });
    expect(counts).to.deep.equal([1, 2, 1]);
  });
});
