import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../../src/base/index.js';
import { type KvCommand, KvMachine, MetadataStore, OWNER_KEYS } from '../../../../src/metadata/index.js';
import { testIdentity } from '../../../../src/testing/index.js';
import { GroupCluster } from '../../../support/group-cluster.js';
import { testMetadataOptions } from '../../../support/options.js';

const MiB = 1_048_576;
const VALUE = Buffer.alloc(4_000, 1);

function put(key: number): KvCommand {
  return { type: 'put', key: `key/${key}`, value: VALUE, lease: 0, returnPrevious: false };
}

describe('metadata: the memory of a director', () => {
  it('is not exceeded by users, who can delete keys and write again', async () => {
    const budget = { bytesMax: 8 * MiB, heapBytesMax: 8 * MiB };
    const cluster = await GroupCluster.start({ size: 1, machine: () => new KvMachine(crc32, budget) });
    const { group, machine } = await cluster.leader();
    const { clock } = cluster;
    const store = new MetadataStore({ group, machine, clock, logger: silentLogger, ...testMetadataOptions() });
    const outcomeOf = (command: KvCommand, origin: 'user' | 'cluster' = 'user') =>
      cluster.run(
        store.execute(command, { origin }).then(
          () => 'done',
          (error: unknown) => RpcError.from(error).reason,
        ),
      );

    let keys = 0;
    while ((await outcomeOf(put(keys))) === 'done') keys += 1;
    expect(await outcomeOf(put(keys))).to.equal('KV_FULL');
    expect(keys).to.be.within(1_500, 2_100);
    expect(machine.memory.bytes).to.be.within(8 * MiB, 9 * MiB);
    expect(await outcomeOf({ ...put(keys), key: '\u0000registry/w1' } as KvCommand, 'cluster')).to.equal('done');
    // Before its first delete, an identity needs the record of its owner number.
    const newcomer = testIdentity('client', 'newcomer');
    await cluster.run(
      new Promise((resolve, reject) =>
        store.owners.identify(newcomer, { timeoutMs: 1_000 }, { resolve, reject }, resolve),
      ),
    );
    expect([...machine.items(OWNER_KEYS)]).to.have.length(1);

    // Every other key is deleted, so each memory block stays partly in use.
    for (let key = 0; key < keys; key += 2) {
      expect(
        await outcomeOf({
          type: 'delete',
          range: { from: `key/${key}`, to: `key/${key}\u0000` },
          returnPrevious: false,
        }),
      ).to.equal('done');
    }
    await cluster.until(() => machine.fullness < 0.9, 'memory that is free again');
    expect(await outcomeOf(put(0))).to.equal('done');
    store.close();
  });

  it('is the only reason for a compaction when automatic compaction is off', async () => {
    const budget = { bytesMax: 8 * MiB, heapBytesMax: 8 * MiB };
    const cluster = await GroupCluster.start({ size: 1, machine: () => new KvMachine(crc32, budget) });
    const { group, machine } = await cluster.leader();
    const { clock } = cluster;
    const options = testMetadataOptions({ autoCompact: false, ageMs: 1_000, revisionsMax: 100, bytesMax: MiB });
    const store = new MetadataStore({ group, machine, clock, logger: silentLogger, ...options });
    const fillTo = async (share: number): Promise<void> => {
      while (machine.fullness < share)
        await cluster.run(Promise.all([0, 1, 2, 3].map((key) => store.execute(put(key)))));
    };
    await fillTo(0.8);
    await clock.advance(120_000);
    expect(machine.compactRevision).to.equal(0);
    await fillTo(0.96);
    await cluster.until(() => machine.fullness < 0.9, 'memory that is free again');
    store.close();
  });
});
