import { expect } from 'chai';
import type { ClusterStatus, Observation } from '../../../src/admin/index.js';
import { buildVerdict } from '../../../src/dashboard/build-verdict.js';
import { readerOf } from '../../../src/dashboard/reader.js';
import type { DashboardSource } from '../../../src/dashboard/source.js';

const WALL_MS = 1_800_000_000_000;

function observe(status: Partial<ClusterStatus>, partitions: Observation['partitions'] = []): Observation {
  const whole = { id: 'd1', wallMs: WALL_MS, groups: [], workers: { active: 1, draining: 0 }, ...status };
  const answering = [{ address: 'd1:1', status: whole as ClusterStatus }];
  return { survey: { answering, silent: [] }, members: [], reports: [], partitions, wallMs: WALL_MS };
}

function holderOf(...permissions: string[]) {
  const source = { holderOf: () => ({ may: (permission: string) => permissions.includes(permission) }) };
  return readerOf(source as unknown as DashboardSource, 'read', new Uint8Array());
}

describe('the verdict of the dashboard', () => {
  it('has the warnings of flotilla status, and stays healthy', () => {
    const issuerExpiry = { kind: 'root', subject: 'CN=A', notAfterMs: WALL_MS + 86_400_000 } as const;
    const { state, warnings } = buildVerdict(observe({ issuerExpiry }), holderOf());
    expect(state).to.equal('well');
    expect(warnings.map(({ what }) => what)).to.deep.equal(['the root CA "CN=A" of director d1 expires in 1 d 0 h']);
  });

  it('names the filter of stuck jobs only to an administrator', () => {
    const unserved = [{ method: 'a.b', filter: 'gpu=h100', waiting: 1, missing: 'tags', unservedMs: 600_000 }] as const;
    const observation = observe({ jobObstacles: { unserved, fullShares: [], fillingShares: [] } });
    expect(buildVerdict(observation, holderOf('administer')).summary).to.include('the filter `gpu=h100`');
    const verdict = buildVerdict(observation, holderOf());
    expect(verdict.summary).to.equal('1 job waits for `a.b` with a filter, which no worker matches');
    expect(JSON.stringify(verdict)).not.to.include('h100');
  });

  it('has the problems of the partitioned services whose keys the reader may see', () => {
    const partitions = ['index', 'rooms'].map((name) => {
      return { name, problems: [{ state: 'degraded', what: `${name} has no owner`, todo: '' }] } as const;
    });
    const { state, problems } = buildVerdict(observe({}, partitions), holderOf('read:flotilla/partitions/rooms/'));
    expect([state, ...problems.map(({ what }) => what)]).to.deep.equal(['degraded', 'rooms has no owner']);
  });
});
