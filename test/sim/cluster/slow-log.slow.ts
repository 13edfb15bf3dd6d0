import { expect } from 'chai';
import type { Director } from '../../../src/index.js';
import { Submissions } from '../../../src/jobs/broker/submissions.js';
import { WorkerRequests } from '../../../src/jobs/broker/worker-requests.js';
import { jobs } from '../../../src/jobs/index.js';
import type { TakeReply, TakeRequest } from '../../../src/jobs/protocol/messages.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import { RaftGroup } from '../../../src/raft/group/raft-group.js';
import { Peer } from '../../../src/raft/network/peer.js';
import { jobCluster, Work } from '../jobs/job-cluster.js';
import { around } from '../queue/mutants.js';
import { directorOf, metadataOf, registrationOf, type SimulatedCluster } from './simulated-cluster.js';

describe('a cluster whose log is slow', () => {
  const restores: (() => void)[] = [];
  afterEach(() => {
    for (const restore of restores.splice(0)) restore();
  });

  /** From now on entries reach the followers late, as behind large values. Heartbeats overtake them. */
  function delayEntries({ clock }: SimulatedCluster, delayMs: number): void {
    const receive = (_group: RaftGroup, proceed: () => unknown, _node: never, _from: never, message: RaftMessage) =>
      message.type === 'appendRequest' ? clock.setTimer(delayMs, proceed) : proceed();
    restores.push(around(RaftGroup, 'receive', receive));
  }

  function renew(director: Director, lease: number) {
    return metadataOf(director).execute({ type: 'keepAlive', lease, nowMs: 0 }, { timeoutMs: 1_000 });
  }

  it('keeps its locks, also those of a follower', async () => {
    const { cluster, directors, client, leader, run, advance } = await jobCluster('locks', 3);
    const holders = [client, directors.find((director) => director !== leader())!];
    const locks = await run(Promise.all(holders.map(({ metadata }, at) => metadata.lock(`l${at}`, { ttlMs: 2_000 }))));
    delayEntries(cluster, 9_000);
    await advance(20_000);
    expect(locks.map(({ isHeld }) => isHeld)).to.deep.equal([true, true]);
    expect(await run(client.metadata.count({ prefix: 'flotilla/locks/' }))).to.equal(2);
  });

  it('keeps its workers, also one that changes its description, and accepts a new one', async () => {
    const { cluster, directors, leader, start, advance, warnings } = await jobCluster('workers', 3);
    const workers = [start(1), start(2), start(3)];
    await cluster.until(() => workers.every(({ registered }) => registered));
    expect(workers.some((worker) => directorOf(worker, directors) !== leader())).to.equal(true);
    delayEntries(cluster, 4_000);
    await advance(10_000);
    expect(warnings).to.deep.equal([]);
    Object.assign((workers[0] as unknown as { readonly self: object }).self, { tags: { step: 'new' } });
    registrationOf(workers[0]!).publish();
    start();
    await advance(30_000);
    const records = leader()!.workers();
    expect(records.map(({ id, tags }) => `${id} ${tags.step}`).sort()).to.deep.equal([
      'w1 new',
      'w2 undefined',
      'w3 undefined',
      'w4 undefined',
    ]);
    expect(warnings.filter((warning) => warning.startsWith('worker removed'))).to.deep.equal([]);
  });

  it('keeps its running jobs while others are submitted', async () => {
    const { cluster, work, run, start, runs, advance } = await jobCluster('jobs', 3);
    start();
    await run(work.once({ ms: 1e9 }, { leaseMs: 10_000 }));
    await cluster.until(() => runs.length === 1);
    delayEntries(cluster, 4_500);
    for (let step = 0; step < 30; step += 1) {
      work.once({}, { delayMs: 1e6 }).catch(() => undefined);
      await advance(1_000);
    }
    expect(runs.map(({ context }) => context.signal.aborted)).to.deep.equal([false]);
  });

  it('renews no attempt that has lost its claim', async () => {
    const { cluster, work, run, start, runs, advance } = await jobCluster('lost claim', 3);
    start();
    await run(work.once({ ms: 1e9 }));
    await cluster.until(() => runs.length === 1);
    delayEntries(cluster, 9_000);
    work.once({}, { delayMs: 1e6 }).catch(() => undefined);
    await advance(100);
    const stops: TakeReply['stop'][] = [];
    const take = (_requests: WorkerRequests, proceed: () => unknown, request: TakeRequest) => {
      Object.assign(request, { running: [...request.running, 'lost'] });
      return (proceed() as Promise<TakeReply>).then((reply) => {
        stops.push(reply.stop);
        return reply;
      });
    };
    restores.push(around(WorkerRequests, 'take', take));
    await advance(7_000);
    expect(stops[0]).to.deep.equal(['lost']);
  });

  it('stores a job once through a follower, although its commit takes 12 s', async () => {
    const { cluster, directors, leader, run } = await jobCluster('forwarded', 3);
    const follower = directors.findIndex((director) => director !== leader());
    const { once } = jobs(cluster.client('submitter', follower + 1)).service(Work);
    await run(once({}));
    let submits = 0;
    const submit = (_submissions: Submissions, proceed: () => unknown) => {
      submits += 1;
      return proceed();
    };
    restores.push(around(Submissions, 'submit', submit));
    delayEntries(cluster, 12_000);
    await run(once({}));
    expect(submits).to.equal(1);
  });

  it('confirms no renewal at a leader that has been replaced without knowing it', async () => {
    const { cluster, directors, leader, client, run, advance } = await jobCluster('deposed', 3);
    const { id } = await run(client.metadata.lease(60_000));
    const former = leader()!;
    await advance(100);
    cluster.pause(former);
    for (const { address } of directors) cluster.network.cut(former.address, address);
    await cluster.until(() => directors.some((each) => each !== former && each.group(0).leadership.isLeading));
    expect(former.group(0).leadership.isLeading).to.equal(true);
    const outcome = renew(former, id).catch(({ reason }) => reason);
    cluster.resume(former);
    expect(await run(outcome)).to.equal('NO_LEADER');
  });

  for (const [peers, isConfirmed] of [
    ['all directors announce', true],
    ['one director does not announce', false],
  ] as const) {
    it(`${isConfirmed ? 'confirms a' : 'confirms no'} renewal early if ${peers} that they would honour it`, async () => {
      const { cluster, directors, leader, client, run } = await jobCluster('mixed', 3, {}, 1024 * 1024);
      const { id } = await run(client.metadata.lease(60_000));
      const at = directors.findIndex((director) => director !== leader());
      const hello = (_peer: Peer, proceed: () => unknown, link: { headers: object }) => {
        if (!isConfirmed) link.headers = {};
        return proceed();
      };
      restores.push(around(Peer, 'onHello', hello));
      cluster.kill(directors[at]!);
      cluster.process(directors[at]!).kill();
      await run((await cluster.restarted(at + 1, 3)).begin());
      delayEntries(cluster, 9_000);
      const renewing = renew(leader()!, id).then(
        () => true,
        () => false,
      );
      expect(await run(renewing)).to.equal(isConfirmed);
    });
  }
});
