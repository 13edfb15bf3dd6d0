import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import { type WorkerChange, WorkerTable } from '../../../../src/registry/client/worker-table.js';
import type { WorkerRecord } from '../../../../src/registry/index.js';

function worker(id: string, fields: Partial<WorkerRecord> = {}): WorkerRecord {
  return {
    id: nodeId(id),
    instance: 'i1',
    address: { host: '127.0.0.1', port: 1 },
    bulkPort: undefined,
    tags: {},
    methods: [],
    state: 'active',
    leaseMs: 1_000,
    revision: 1,
    ...fields,
  };
}

function describeChange(change: WorkerChange): string {
  return change.type === 'removed'
    ? `removed ${change.worker.id} ${change.cause}`
    : `${change.type} ${change.worker.id}`;
}

function tableOf(...workers: WorkerRecord[]): { table: WorkerTable; changes: string[] } {
  const table = new WorkerTable();
  table.reset({ epoch: 'e', revision: 5, workers }, 0, 0);
  const changes: string[] = [];
  table.onChange((change) => changes.push(describeChange(change)));
  return { table, changes };
}

describe('WorkerTable', () => {
  it('lists workers by id, the same array until something changes', () => {
    const { table } = tableOf(worker('w2'), worker('w1'));
    expect(table.list().map(({ id }) => id)).to.deep.equal(['w1', 'w2']);
    expect(table.list()).to.equal(table.list());
  });

  it('keeps the list in order through changes, and never changes a list that it has returned', () => {
    const { table } = tableOf(worker('b'), worker('d'), worker('f'));
    const before = table.list();
    table.apply(['g', 'a', 'c', 'd'].map((id) => ({ type: 'put', revision: 6, worker: worker(id, { revision: 6 }) })));
    table.apply([{ type: 'removed', revision: 7, id: nodeId('b'), instance: 'i1', cause: 'expired' }]);
    expect(table.list().map(({ id, revision }) => id + revision)).to.deep.equal(['a6', 'c6', 'd6', 'f1', 'g6']);
    expect(before.map(({ id, revision }) => id + revision)).to.deep.equal(['b1', 'd1', 'f1']);
  });

  it('ignores changes that it already has', () => {
    const { table, changes } = tableOf(worker('w1'));
    table.apply([{ type: 'removed', revision: 5, id: nodeId('w1'), instance: 'i1', cause: 'expired' }]);
    expect(changes).to.deep.equal([]);
    table.apply([{ type: 'removed', revision: 6, id: nodeId('w1'), instance: 'i1', cause: 'expired' }]);
    expect(changes).to.deep.equal(['removed w1 expired']);
    expect(table.position).to.deep.equal({ epoch: 'e', revision: 6 });
  });

  it('applies all changes of one revision, even if there are gaps between revisions', () => {
    const { table, changes } = tableOf(worker('w1'), worker('w2'));
    table.apply([
      { type: 'removed', revision: 900, id: nodeId('w1'), instance: 'i1', cause: 'replaced' },
      { type: 'put', revision: 900, worker: worker('w3', { revision: 900 }) },
    ]);
    expect(changes).to.deep.equal(['removed w1 replaced', 'added w3']);
    expect(table.position).to.deep.equal({ epoch: 'e', revision: 900 });
    table.advanceTo(1_000);
    table.advanceTo(10);
    expect(table.position).to.deep.equal({ epoch: 'e', revision: 1_000 });
  });

  it('does not remove a newer process when an old one is removed', () => {
    const { table } = tableOf(worker('w1', { instance: 'i2' }));
    table.apply([{ type: 'removed', revision: 6, id: nodeId('w1'), instance: 'i1', cause: 'expired' }]);
    expect(table.size).to.equal(1);
  });

  it('removes workers that are missing in the snapshot of a settled director', () => {
    const { table, changes } = tableOf(worker('w1'), worker('w2'));
    table.reset({ epoch: 'f', revision: 1, workers: [worker('w2'), worker('w3')] }, 100, 100);
    expect(changes).to.deep.equal(['updated w2', 'added w3', 'removed w1 expired']);
  });

  it('emits no event for workers that a snapshot repeats', () => {
    const { table, changes } = tableOf(worker('w1'), worker('w2'));
    const workers = [worker('w1'), worker('w2', { revision: 7, state: 'draining' })];
    table.reset({ epoch: 'e', revision: 9, workers }, 0, 0);
    expect(changes).to.deep.equal(['updated w2']);
  });

  it('applies the failure detector’s verdict to the registered process, not to the next one', () => {
    const { table } = tableOf(worker('w1'), worker('w2'));
    const received: string[] = [];
    table.onLiveness((id, liveness) => received.push(`${id} ${liveness}`));
    table.setLiveness(nodeId('w1'), 'suspected');
    table.setLiveness(nodeId('w1'), 'suspected');
    table.setLiveness(nodeId('w2'), 'failed');
    table.setLiveness(nodeId('w9'), 'failed');
    expect(table.livenessOf(nodeId('w9'))).to.equal('alive');
    table.apply([{ type: 'put', revision: 6, worker: worker('w1', { revision: 6, state: 'draining' }) }]);
    expect(table.livenessOf(nodeId('w1'))).to.equal('suspected');
    table.apply([{ type: 'put', revision: 7, worker: worker('w1', { revision: 7, instance: 'i2' }) }]);
    table.apply([{ type: 'removed', revision: 8, id: nodeId('w2'), instance: 'i1', cause: 'expired' }]);
    table.apply([{ type: 'put', revision: 9, worker: worker('w2', { revision: 9 }) }]);
    expect(table.livenessOf(nodeId('w2'))).to.equal('alive');
    expect(received).to.deep.equal(['w1 suspected', 'w2 failed', 'w1 alive']);
  });

  it('keeps workers that a new director has not confirmed until they have had time to register', () => {
    const { table, changes } = tableOf(worker('w1'), worker('w2'), worker('w3'));
    table.reset({ epoch: 'f', revision: 1, workers: [worker('w1')] }, 1_000, 0);
    table.apply([{ type: 'put', revision: 2, worker: worker('w2', { revision: 2 }) }]);
    table.removeUnconfirmed(999);
    expect(table.size).to.equal(3);
    table.removeUnconfirmed(1_000);
    expect(changes).to.deep.equal(['updated w1', 'updated w2', 'removed w3 expired']);
  });
});
