import { expect } from 'chai';
import { LIMITS, nodeId } from '../../../../src/base/index.js';
import { LostWorkers, type WorkerRecord } from '../../../../src/registry/index.js';
import type { RegistryChange } from '../../../../src/registry/worker-record.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const MINUTE_MS = 60_000;

describe('the workers that were lost', () => {
  const worker = {
    id: nodeId('w1'),
    address: { host: 'h', port: 1 },
    tags: {},
    methods: [],
    state: 'active',
  } as unknown as WorkerRecord;
  let clock: SimulatedClock;
  let change: (change: unknown) => void;
  let lost: LostWorkers;
  let group: { hasCaughtUp: boolean };

  beforeEach(() => {
    clock = new SimulatedClock();
    group = { hasCaughtUp: true };
    lost = new LostWorkers(
      {
        snapshot: () => ({ revision: 1, workers: [worker] }) as never,
        revision: 1,
        watch: (_after, listener) => {
          change = (each) => listener(each as RegistryChange);
          return { type: 'watching', stop: () => undefined } as never;
        },
      },
      clock,
      group,
    );
  });

  it('are those whose leases have expired, for ten minutes', async () => {
    change({ type: 'removed', id: worker.id, cause: 'expired' });
    await clock.advance(MINUTE_MS);
    expect(lost.list()).to.deep.equal([{ id: 'w1', address: 'h:1', agoMs: MINUTE_MS }]);
    await clock.advance(10 * MINUTE_MS);
    expect(lost.list()).to.deep.equal([]);
  });

  it('are not reported again when a restart replays their removal, but are still announced to clients', () => {
    group.hasCaughtUp = false;
    change({ type: 'removed', id: worker.id, cause: 'expired' });
    group.hasCaughtUp = true;
    expect(lost.list()).to.deep.equal([]);
    expect(lost.lapsed()).to.have.length(1);
  });

  it('include one of a second certificate, however many another one loses', () => {
    change({ type: 'removed', id: worker.id, cause: 'expired' });
    for (let at = 0; at < 200; at += 1) {
      change({ type: 'put', worker: { ...worker, id: `greedy-${at}`, certificate: 'greedy' } });
      change({ type: 'removed', id: `greedy-${at}`, cause: 'expired' });
    }
    expect(lost.list().map(({ id }) => id))
      .to.have.length(100)
      .and.to.include('w1');
  });

  it('are announced to clients up to a total size, of which one certificate cannot take all', () => {
    change({ type: 'removed', id: worker.id, cause: 'expired' });
    const tags = { large: 'x'.repeat(LIMITS.lapsedWorkersBytesMax / 10) };
    for (let at = 0; at < 20; at += 1) {
      change({ type: 'put', worker: { ...worker, id: `large-${at}`, certificate: 'large', tags } });
      change({ type: 'removed', id: `large-${at}`, cause: 'expired' });
    }
    expect(lost.lapsed().map(({ worker: { id } }) => id))
      .to.have.length(10)
      .and.to.include.members(['w1', 'large-19']);
  });

  it('are not those that left, were replaced, or came back', () => {
    for (const cause of ['deregistered', 'replaced', 'expired']) {
      change({ type: 'removed', id: worker.id, cause });
      if (cause !== 'expired') expect(lost.list(), cause).to.deep.equal([]);
      change({ type: 'put', worker });
    }
    expect(lost.list()).to.deep.equal([]);
  });
});
