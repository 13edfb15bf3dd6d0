import { expect } from 'chai';
import type { Survey } from '../../../src/admin/index.js';
import { RpcError } from '../../../src/base/index.js';
import type { ClusterMember, ClusterStatus, GroupMember, GroupStatus } from '../../../src/entries/admin.js';
import { problemsOf, verdictOf, warningsOf } from '../../support/diagnose.js';

const WALL_MS = 1_000_000_000;
const DAY_MS = 86_400_000;
const IDS = ['d1', 'd2', 'd3'];
const WORKER = { id: 'w1', role: 'worker', address: 'h:1', state: 'active', tags: {}, methods: [] } as const;

function group(more: Partial<GroupStatus> = {}, members: Partial<GroupMember> = {}): GroupStatus {
  const all = IDS.map((node, at) => ({ id: at + 1, node, role: 'voter', address: `${node}:1`, ...members }) as const);
  return { id: 0, name: 'metadata', role: 'follower', term: 1, leader: 'd1', members: all, ...more } as GroupStatus;
}

function director(id: string, groups: GroupStatus, more: Partial<ClusterStatus> = {}) {
  const status = { id, address: `${id}:1`, groups: [groups], workers: { active: 1, draining: 0 }, ...more };
  return { address: `${id}:1`, status: status as ClusterStatus };
}

function verdict(answering: Survey['answering'], members: readonly ClusterMember[] = [WORKER]): string {
  const survey: Survey = { answering, silent: [] };
  return verdictOf(survey, members, WALL_MS);
}

describe('the verdict of flotilla status', () => {
  const healthy = IDS.map((id) => director(id, group(id === 'd1' ? { role: 'leader' } : {})));

  function withCa(caDays: number, leafDays: number): Survey['answering'] {
    const issuerExpiry = { kind: 'root', subject: 'CN=A\u001b', notAfterMs: WALL_MS + caDays * DAY_MS } as const;
    const certificateNotAfterMs = WALL_MS + leafDays * DAY_MS;
    return healthy.map(({ address, status }) => ({
      address,
      status: { ...status, issuerExpiry, certificateNotAfterMs },
    }));
  }

  it('stays healthy before a CA expires, with one warning for all its nodes', () => {
    const warnings = (days: number) =>
      warningsOf({ answering: withCa(days, 90), silent: [] }, WALL_MS).map(({ what }) => what);
    expect(verdict(withCa(3, 90))).to.match(/^WELL/);
    expect(warnings(3)).to.deep.equal([
      'the root CA "CN=A\\u001b" of director d1 and 2 other nodes expires in 3 d 0 h',
    ]);
    expect(warnings(31)).to.deep.equal([]);
  });

  it('names the CA if it has expired, or if renewing an expiring certificate would not help', () => {
    expect(verdict(withCa(-1, 90))).to.match(
      /^DEGRADED: the root CA .* d1 has expired \(began 1 d 0 h ago\): renew or replace that CA/,
    );
    expect(verdict(withCa(3, 3)))
      .to.match(/^DEGRADED: the root CA .* expires in 3 d/)
      .and.not.include('--renew');
    expect(verdict(withCa(50, 3))).to.match(/^DEGRADED: the certificate of director d1 expires in 3 d/);
  });

  it('is one line when the cluster is healthy', () => {
    expect(verdict(healthy)).to.equal('WELL: 3 directors and 1 worker');
  });

  it('expects no workers where directors serve etcd clients', () => {
    const store = IDS.map((id) => director(id, group(), { servesEtcd: true, workers: { active: 0, draining: 0 } }));
    expect(verdict(store, [{ ...WORKER, role: 'director' }])).to.equal('WELL: 3 directors and 0 workers');
  });

  it('names a lost majority first', () => {
    const alone = verdict([director('d1', group({ leader: undefined }))]);
    expect(alone).to.match(
      /^DOWN: no leader of group metadata, so it accepts no writes: 2 of its 3 voters must be running/,
    );
    expect(alone).to.include('\nDEGRADED: director d2 at d2:1 does not answer: start it');
  });

  it('tells a full disk, an expired certificate, a cut link and a starved worker apart', () => {
    const [d1, d2, d3] = healthy as [(typeof healthy)[0], (typeof healthy)[0], (typeof healthy)[0]];
    expect(verdict([d1, d2, director('d3', group({ isDiskFull: true }))])).to.match(
      /^DEGRADED: no space on the disk of director d3: free space/,
    );
    const expired = director('d3', group(), { certificateNotAfterMs: WALL_MS - 1 });
    expect(verdict([d1, d2, expired])).to.match(
      /^DEGRADED: the certificate of director d3 has expired \(began 1 ms ago\): replace its/,
    );
    expect(verdict([expired])).to.match(
      /^DOWN: the certificate of director d3 has expired \(began 1 ms ago\): replace its files/,
    );
    const ending = director('d3', group(), { certificateNotAfterMs: WALL_MS + 2 * DAY_MS });
    expect(verdict([d1, d2, ending])).to.match(/^DEGRADED: the certificate of director d3 expires in 2 d/);
    const deaf = director('d1', group({ role: 'leader' }, { silentMs: 9_000 }));
    expect(verdict([deaf, d2, d3])).to.include('directors d1 and d2 have had no contact for 9.0 s');
    expect(verdict(healthy, [{ ...WORKER, liveness: 'suspected' }])).to.match(
      /^DEGRADED: worker w1 at h:1 is suspected/,
    );
    expect(verdict(healthy, [{ ...WORKER, role: 'director' }])).to.match(/^DOWN: no worker is registered/);
    expect(verdict(healthy, [{ ...WORKER, state: 'draining' }])).to.match(/^DOWN: all workers are draining/);
  });

  it('warns of a nearly full disk, which only writers would notice', () => {
    const [d1, d2] = healthy as [(typeof healthy)[0], (typeof healthy)[0]];
    const left = (freeBytes: number) => director('d3', group(), { disk: { freeBytes, sizeBytes: 2 ** 40 } });
    expect(verdict([d1, d2, left(2 ** 30)])).to.match(/^WELL/);
    expect(verdict([d1, d2, left(2 ** 28)])).to.match(/^DEGRADED: the disk of director d3 is nearly full: 256 MiB are/);
  });

  it('reports when the metadata is full at the leader, and warns beforehand', () => {
    const [, d2, d3] = healthy as [(typeof healthy)[0], (typeof healthy)[0], (typeof healthy)[0]];
    const filled = (fullness: number) => {
      const metadata = { keys: 9, bytes: 9, memoryBytes: 9, fullness };
      return director('d1', group({ role: 'leader' }), { metadata });
    };
    expect(verdict([filled(0.8), d2, d3])).to.match(/^WELL/);
    expect(verdict([filled(0.9), d2, d3])).to.match(
      /^DEGRADED: the metadata has used 90 % of its quota at director d1: del/,
    );
    expect(verdict([filled(1.01), d2, d3])).to.match(
      /^DOWN: the metadata is full at director d1, so it accepts no writes/,
    );
  });

  it('names methods that clients call and no worker serves, and workers whose certificates have expired', () => {
    const [d1, d2] = healthy as [(typeof healthy)[0], (typeof healthy)[0]];
    const d3 = director('d3', group(), { missing: [{ method: 'text.count', calls: 3 }], expiredWorkers: ['w2'] });
    expect(verdict([d1, d2, d3])).to.equal(
      [
        'DEGRADED: the certificate of worker w2 has expired, so the worker was removed: replace its files, which are reloaded without a restart: `flotilla certs init --renew`',
        'DEGRADED: no worker serves `text.count`, but clients call it: start a worker with it: `flotilla worker --service FILE`; or correct the name in the clients',
      ].join('\n'),
    );
  });

  it('names a worker that was lost, once and without those whose certificates have expired', () => {
    const [d1, d2] = healthy as [(typeof healthy)[0], (typeof healthy)[0]];
    const lost = (...ids: string[]) => ({ lostWorkers: ids.map((id) => ({ id, address: 'h:2', agoMs: 12_000 })) });
    const both = [director('d2', group(), lost('w2')), director('d3', group(), lost('w2'))];
    expect(verdict([d1, ...both])).to.equal(
      'DEGRADED: worker w2 at h:2 has exited or is unresponsive, and was removed (began 12.0 s ago): check its process, its log and the load on its machine; then restart it, or, if it runs, check its path to the directors',
    );
    expect(verdict([d1, d2, director('d3', group(), lost('w2', 'w3', 'w4'))])).to.include('(and 2 other workers)');
    const expired = director('d3', group(), { ...lost('w2'), expiredWorkers: ['w2'] });
    expect(verdict([d1, d2, expired])).to.match(/^DEGRADED: the certificate of worker w2 has expired.*$/);
  });

  it('advises neither a start nor a firewall rule for a director that is slow', () => {
    const error = RpcError.of('CONNECT_FAILED', 'the peer answers, but the handshake is late');
    const survey: Survey = { answering: healthy.slice(0, 2), silent: [{ address: 'd3:1', ok: false, error }] };
    expect(problemsOf(survey, [WORKER], WALL_MS).map(({ todo }) => todo)).to.deep.equal([
      'check whether it is paused or short of CPU',
    ]);
  });

  it('mentions the removal of a director only if the leader has lost it too, and every group has a leader', () => {
    const [, d2] = healthy as [(typeof healthy)[0], (typeof healthy)[0]];
    const leader = (silentMs: number, ...others: GroupStatus[]) =>
      director('d1', group(), { groups: [group({ role: 'leader' }, { silentMs }), ...others] });
    expect(verdict([leader(90_000), d2])).to.include('only if its data is lost, `flotilla member remove d3`');
    const starvedFollower = [leader(9_000), d2];
    const starvedLeader = [d2, director('d3', group())];
    const noQuorum = [director('d1', group({ leader: undefined }))];
    const noQuorumInOneGroup = [leader(90_000, group({ id: 7, leader: undefined })), d2];
    for (const answering of [starvedFollower, starvedLeader, noQuorum, noQuorumInOneGroup]) {
      expect(verdict(answering)).to.include('does not answer').and.not.include('member remove');
    }
  });

  it('advises neither a restart nor a renewal for a revoked node, though only one director knows the cause', () => {
    const denied = (node: string) => `the certificate of ${node} is on the deny list`;
    const lost = { id: 'w2', address: 'h:2', agoMs: 1 };
    const answering = [
      director('d1', group({ role: 'leader' }), { lostWorkers: [{ ...lost, rejection: denied('worker w2') }] }),
      director('d2', group(), { lostWorkers: [lost] }),
    ];
    const error = RpcError.of('UNAUTHENTICATED', denied('director d3'));
    const problems = problemsOf({ answering, silent: [{ address: 'd3:1', ok: false, error }] }, [WORKER], WALL_MS);
    expect(problems.map(({ what }) => what)).to.deep.equal([
      `director d3 cannot be queried: ${denied('director d3')}`,
      `worker w2 at h:2 was removed, because ${denied('worker w2')}`,
    ]);
    for (const { todo } of problems) expect(todo).to.match(/^do not renew a revoked certificate/);
  });

  it('dates missing backups to when the first of them was due, not to the latest attempt', () => {
    const sinceMs = (more: object) => {
      const answering = IDS.map((id) => director(id, group(), { backups: { intervalMs: DAY_MS, ...more } }));
      return problemsOf({ answering, silent: [] }, [WORKER], WALL_MS).map((problem) => problem.sinceMs);
    };
    const last = { director: 'd1', atMs: WALL_MS - 3 * DAY_MS, sizeBytes: 1 };
    const failure = { director: 'd1', atMs: WALL_MS - 1_000, message: 'no such bucket' };
    expect(sinceMs({ last, failure })).to.deep.equal([WALL_MS - 2 * DAY_MS]);
    expect(sinceMs({ last })).to.deep.equal([WALL_MS - 2 * DAY_MS]);
    expect(sinceMs({ failure })).to.deep.equal([undefined]);
  });

  it('dates the trouble of a worker by its latest event, if that shows the trouble', () => {
    const sinceMs = (state: Partial<ClusterMember>, ...newestFirst: string[]) => {
      const events = newestFirst.map((each, at) => {
        const [id, type = ''] = each.split(' ');
        return { id: String(at), atMs: WALL_MS - at, type, text: `worker ${id} has changed` };
      });
      const answering = [director('d1', group({ role: 'leader' }), { events }), ...healthy.slice(1)];
      return problemsOf({ answering, silent: [] }, [{ ...WORKER, ...state }], WALL_MS)[0]?.sinceMs;
    };
    expect(sinceMs({ unready: 'hot' }, 'w10 unready', 'w1 unready', 'w1 recovered', 'w1 unready')).to.equal(
      WALL_MS - 1,
    );
    expect(sinceMs({ unready: 'hot' }, 'w1 recovered', 'w1 unready')).to.equal(undefined);
    expect(sinceMs({ liveness: 'suspected' }, 'w1 suspected', 'w1 joined')).to.equal(WALL_MS);
    expect(sinceMs({ liveness: 'suspected' })).to.equal(undefined);
  });

  it('reports why a director cannot be queried', () => {
    const survey = { answering: healthy.slice(0, 2), silent: [] };
    const alive = { ...WORKER, id: 'd3', role: 'director', liveness: 'alive' } as const;
    const [cut] = problemsOf(survey, [WORKER, alive], WALL_MS);
    expect(cut?.what).to.equal('director d3 at d3:1 is alive, but does not answer here');
    const error = RpcError.of('UNAUTHENTICATED', 'the certificate has expired');
    const [rejected] = problemsOf({ ...survey, silent: [{ address: 'd3:1', ok: false, error }] }, [WORKER], WALL_MS);
    expect(rejected?.what).to.equal('director d3 cannot be queried: the certificate has expired');
  });
});
