import { expect } from 'chai';
import { AccessControl } from '../../../../src/access/index.js';
import { silentLogger } from '../../../../src/base/index.js';
import { AccessRecords } from '../../../../src/director/access/records.js';
import type { DirectorRecord } from '../../../../src/registry/index.js';
import type { CallPeer } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster } from '../../../support/fake-metadata.js';

/** Returns a function that starts a director in a cluster whose directory has records with these command levels. */
function clusterWith(...levels: readonly number[]): (id: string) => AccessRecords {
  const clock = new SimulatedClock();
  const cluster = new FakeCluster(clock);
  return (id) => {
    const records = new AccessRecords({
      metadata: cluster.join(id).store,
      directory: { list: () => levels.map((commandLevel) => ({ commandLevel }) as DirectorRecord) },
      storage: { initialState: async () => undefined },
      control: new AccessControl(),
      operators: undefined,
      clock,
      logger: silentLogger,
    });
    records.use();
    return records;
  };
}

function clientPermissions({ control }: AccessRecords): readonly string[] | undefined {
  return control.state?.rules.find(({ who }) => who === 'client:*')?.rights;
}

describe('access rules while a director of 0.1.0 is in the cluster', () => {
  it('do not get the inherited rule back from the next upgraded director', async () => {
    const start = clusterWith(1, 1, 1);
    const first = start('d1');
    await first.inherit();
    expect(clientPermissions(first)).to.include('administer');
    await first.setRule('client:*', undefined);
    const second = start('d2');
    await second.inherit();
    expect(clientPermissions(second)).not.to.include('administer');
  });

  it('keep a rule for all clients that was set at a director of 0.2.0', async () => {
    const records = clusterWith(1, 4, 4)('d1');
    await records.setRule('client:*', ['read:*']);
    await records.inherit();
    expect(clientPermissions(records)).to.deep.equal(['read:*']);
  });

  it('stay strict when an operator has set any rule at a director of 0.2.0', async () => {
    const records = clusterWith(1, 4, 4)('d1');
    await records.setRule('client:backup', ['administer']);
    await records.inherit();
    expect(clientPermissions(records)).not.to.include('administer');
  });

  it('reject an administrative call with a transient error until they are known', async () => {
    const client = { role: 'client', id: 'client', may: () => false } as unknown as CallPeer;
    const records = clusterWith(1, 1, 1)('d1');
    expect(() => records.demandAdministrator(client))
      .to.throw()
      .with.property('reason', 'NO_LEADER');
    await records.inherit();
    expect(() => records.demandAdministrator(client))
      .to.throw()
      .with.property('reason', 'FORBIDDEN');
  });
});

describe('access rules of a cluster whose feature level has not risen yet', () => {
  it('stay strict when all its directors know access rules', async () => {
    const records = clusterWith(4, 4)('d1');
    await records.inherit();
    expect(clientPermissions(records)).to.deep.equal(['read:*', 'write:*', 'watch:*', 'call:*']);
  });
});
