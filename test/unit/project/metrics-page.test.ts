import { expect } from 'chai';
import type { NamedGroup } from '../../../src/director/groups/director-groups.js';
import { workMetrics } from '../../../src/director/groups/work-metrics.js';
import { directorMetrics } from '../../../src/director/metrics.js';
import type { ClusterStatus, GroupStatus } from '../../../src/entries/admin.js';
import { commonMetrics, type NodeRuntime } from '../../../src/node/index.js';
import { countersOf } from '../../../src/observability/index.js';
import { GroupCounters, GroupDurations, newLeadershipCounts } from '../../../src/raft/group/counters.js';
import { PeerNetworkCounters } from '../../../src/raft/network/counters.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { EndpointCounters } from '../../../src/transport/endpoint-counters.js';
import { readProjectFile } from './project-root.js';

const GROUP: GroupStatus = {
  id: 0,
  name: 'metadata',
  role: 'leader',
  term: 2,
  leader: 'd1',
  commitIndex: 1,
  appliedIndex: 1,
  lastIndex: 1,
  durableLag: 0,
  snapshotIndex: 0,
  isDiskFull: false,
  members: [{ id: 1, node: 'd1', role: 'voter' }],
  counters: { ...new GroupCounters() },
};
const STATUS = {
  workers: { active: 0, draining: 0 },
  registry: { epoch: '', revision: 0, watchers: 0 },
  groups: [GROUP],
  inFlight: 0,
  counters: { ...new PeerNetworkCounters() },
} as unknown as ClusterStatus;

/** What a running group measures. */
const WORK = {
  name: 'metadata',
  group: {
    durations: new GroupDurations(),
    leaderships: newLeadershipCounts(),
    status: () => ({ queuedProposals: 0, pendingProposals: 0 }),
  },
} as unknown as NamedGroup;

const RUNTIME = {
  clock: new SimulatedClock(),
  identity: { id: 'd1' },
  endpoint: { counters: new EndpointCounters(), connections: () => [] },
} as unknown as NodeRuntime;

describe('the book', () => {
  it('names only metrics that directors have', () => {
    const all = [
      ...commonMetrics(RUNTIME, 'director'),
      ...directorMetrics(STATUS),
      ...workMetrics([WORK]),
      ...countersOf(STATUS.counters, 'raft_network_'),
    ];
    const metrics = new Set(all.map(({ name }) => `flotilla_${name}`));
    const chapters = ['guide/storage.md', 'guide/failures.md', 'concepts/consistency.md'];
    const [, raft = ''] = /^## Raft metrics$(.*)/ms.exec(readProjectFile('book/src/reference/metrics.md')) ?? [];
    const pages = [raft, ...chapters.map((path) => readProjectFile(`book/src/${path}`))];
    const named = pages.flatMap((page) => [...page.matchAll(/`(flotilla_[a-z_]+)`/g)].map((match) => match[1] ?? ''));
    expect(named).to.include('flotilla_raft_has_leader');
    expect(named.filter((name) => !metrics.has(name))).to.deep.equal([]);
  });
});
