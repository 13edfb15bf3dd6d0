import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import { ANONYMOUS, Callers } from '../../../src/etcd/auth/callers.js';
import { type CallAudit, EtcdContext, type EtcdHost } from '../../../src/etcd/context.js';
import { ClientMemory } from '../../../src/etcd/memory.js';
import { RejectionLog } from '../../../src/etcd/rejections.js';
import {
  encodeRequest,
  KvMachine,
  type MetadataStore,
  RequestGuard,
  WatchedRecords,
} from '../../../src/metadata/index.js';
import type { CommandSettle, LogIndex, ProposeOptions } from '../../../src/raft/index.js';
import { ALLOW_ALL } from '../../../src/rpc/index.js';
import { systemCrc32, systemRandom } from '../../../src/system/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

const PUT = { type: 'put', key: 'a', value: Buffer.from('x'), lease: 0, returnPrevious: false } as const;
const INDEX = 1 as LogIndex;

/** A follower that learns of the leader's changes only through a read barrier, and an anonymous client of it. */
function follower() {
  const [leader, machine] = [new KvMachine(systemCrc32), new KvMachine(systemCrc32)];
  const cluster = { isEnabled: false, hasLeader: true, unapplied: [] as Uint8Array[] };
  let isEnabled = false;
  const group = {
    leadership: { term: 1 },
    readBarrier: async (): Promise<void> => {
      if (!cluster.hasLeader) throw RpcError.of('NO_LEADER', 'no leader');
      machine.apply(INDEX, cluster.unapplied.splice(0), false);
      isEnabled = cluster.isEnabled;
    },
  };
  const submitAdmitted = ({ request }: { request: Uint8Array }, _: unknown, __: unknown, settle: CommandSettle) => {
    cluster.unapplied.push(request);
    settle.resolve(leader.apply(INDEX, [request], true)[0]!);
  };
  const clock = new SimulatedClock();
  const host = {
    store: { machine, group, submitAdmitted, watch: watchOf(machine) },
    guard: new RequestGuard({ machine, owners: { find: () => undefined }, random: systemRandom }),
    node: 'd1',
    clusterId: 'cluster',
    accounts: () => ({ isEnabled }),
    clock,
  } as unknown as EtcdHost;
  const context = new EtcdContext(host, new ClientMemory({ bytes: () => 0, byUser: () => [] }), {} as CallAudit);
  const callers = new Callers(context, ALLOW_ALL, new RejectionLog(clock, silentLogger));
  const user = callers.ofConnection(ANONYMOUS, { host: '', port: 0 });
  return {
    cluster,
    group,
    leader,
    machine,
    context,
    user,
    clock,
    admit: () => outcomeOf(async () => await callers.admit(user, '/etcdserverpb.KV/Range')),
    put: () => outcomeOf(() => context.execute(PUT, { user, timeoutMs: 1_000 })),
  };
}

function watchOf(machine: KvMachine): MetadataStore['watch'] {
  return (options, wake) => machine.watch(options, wake, 'cluster');
}

function outcomeOf(call: () => Promise<unknown>): Promise<string> {
  return call().then(
    () => 'ok',
    ({ message }: Error) => message,
  );
}

describe('etcd: a director that lags behind the leader', () => {
  it('acknowledges a write only after it has applied it', async () => {
    const { put, machine, leader } = follower();
    expect(await put()).to.equal('ok');
    expect([machine.revision, leader.revision]).to.deep.equal([1, 1]);
  });

  it('reports an executed write that it cannot apply as timed out, which clients do not retry', async () => {
    const { put, context, cluster, leader } = follower();
    await context.barrier(1_000);
    cluster.hasLeader = false;
    expect([await put(), leader.revision]).to.deep.equal(['etcdserver: request timed out', 1]);
  });

  for (const [what, leader, outcome] of [
    ['waits for a slow commit as long as its client does', 'd2', undefined],
    ['stops waiting for a slow commit when it has lost its leader', undefined, 'etcdserver: request timed out'],
  ] as const) {
    it(what, async () => {
      const { context, group, user, clock } = follower();
      let options: ProposeOptions | undefined;
      let result: string | undefined;
      context.host.store.submitAdmitted = (_request, _reader, given) => {
        options = given;
      };
      Object.assign(group.leadership, { leader: 'd2' });
      void outcomeOf(() => context.execute(PUT, { user, timeoutMs: 10_000, givenTimeoutMs: 60_000 })).then((each) => {
        result = each;
      });
      await clock.advance(15_000);
      Object.assign(group.leadership, { leader });
      await clock.advance(10_000);
      expect([options?.timeoutMs, result, options?.caller?.signal?.aborted]).to.deep.equal([60_000, outcome, !leader]);
    });
  }

  it('admits no call before it has caught up once, and needs no leader for that afterwards', async () => {
    const { admit, cluster } = follower();
    Object.assign(cluster, { isEnabled: true, hasLeader: false });
    expect(await admit()).to.equal('etcdserver: no leader');
    cluster.hasLeader = true;
    expect(await admit()).to.equal('etcdserver: user name is empty');
    cluster.hasLeader = false;
    expect(await admit()).to.equal('etcdserver: user name is empty');
  });

  it('authorizes a write with the latest permissions after a change of leadership', async () => {
    const { put, context, cluster, group, leader } = follower();
    await context.barrier(1_000);
    cluster.isEnabled = true;
    group.leadership = { term: 2 };
    expect([await put(), leader.revision]).to.deep.equal(['etcdserver: user name is empty', 0]);
  });
});

describe('etcd: the records of users and roles', () => {
  it('are all read, also if they exceed one reply', () => {
    const machine = new KvMachine(systemCrc32);
    const store = { machine, watch: watchOf(machine) };
    const watched = new WatchedRecords(
      store,
      '\0records/',
      ({ value }) => value.length,
      () => undefined,
    );
    const names = ['role/1', 'role/2', 'role/3', 'state'];
    for (const name of names) {
      const command = { ...PUT, key: `\0records/${name}`, value: Buffer.alloc(900_000) };
      machine.apply(INDEX, [encodeRequest({ command, origin: 'cluster', session: undefined })], false);
    }
    expect([...watched.records.keys()]).to.deep.equal(names);
  });
});
