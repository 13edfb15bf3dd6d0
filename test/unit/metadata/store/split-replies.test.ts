import { type NodeId, Prng } from '../../../../src/base/index.js';
import { decodeReply, encodeRequest, type KvCommand, RequestGuard } from '../../../../src/metadata/index.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';
import { rejects } from '../../../support/rejects.js';
import { del } from '../machine/kv-harness.js';

describe('metadata: a command whose range is split', () => {
  it('is rejected if its session has a reply of another shape for its sequence number', async () => {
    const cluster = new MetadataCluster();
    const { store } = cluster.leader;
    const guard = new RequestGuard({ machine: store.machine, owners: { find: () => 0 }, random: new Prng(1) });
    const user = { role: 'client', id: 'c1' as NodeId, may: () => true, demand: () => undefined } as const;
    const submit = (command: KvCommand, id?: number): Promise<Uint8Array> => {
      const session = id === undefined ? undefined : { id, sequence: 1, acknowledged: 0 };
      const admitted = guard.admit(encodeRequest({ command, origin: 'user', session }), user);
      const reader = { user: user.id, unsentBytes: 0 };
      return cluster.run(
        new Promise((resolve, reject) =>
          store.submitAdmitted(admitted, reader, { timeoutMs: 10_000 }, { resolve, reject }),
        ),
      );
    };
    const { answer } = decodeReply(await submit({ type: 'grantLease', ttlMs: 60_000, nowMs: 0 }));
    const { lease } = answer as { lease: number };
    await submit({ type: 'txn', compare: [], thenOps: [], elseOps: [del('a')] }, lease);
    await rejects(submit(del({ from: '', to: undefined }), lease), /used for another command/, 'INVALID_ARGUMENT');
    await cluster.close();
  });
});
