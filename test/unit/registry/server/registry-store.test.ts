import { expect } from 'chai';
import * as fc from 'fast-check';
import { nodeId, pause, type RpcError } from '../../../../src/base/index.js';
import type { WorkerRecord, WorkerRegistration } from '../../../../src/registry/index.js';
import { RegistryStore } from '../../../../src/registry/server/registry-store.js';
import type { RegistryChange, WorkerKey } from '../../../../src/registry/worker-record.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster, type FakeMember } from '../../../support/fake-metadata.js';
import { settle } from '../../../support/settle.js';

const LEASE_MS = 1_000;

function registration(id: string, port: number, instance = 'i1'): WorkerRegistration {
  return {
    id: nodeId(id),
    instance,
    address: { host: '127.0.0.1', port },
    bulkPort: undefined,
    tags: { role: 'worker' },
    methods: [{ name: 'a.b', kind: 'unary', idempotent: true }],
  };
}

function key(id: string, instance = 'i1'): WorkerKey {
  return { id: nodeId(id), instance };
}

function textOf(change: RegistryChange): string {
  return change.type === 'put' ? `${change.worker.id} ${change.worker.state}` : `${change.id} ${change.cause}`;
}

function sorted(workers: Iterable<WorkerRecord>): WorkerRecord[] {
  return [...workers].sort((a, b) => (a.id < b.id ? -1 : 1));
}

class Director {
  readonly member: FakeMember;
  readonly store: RegistryStore;
  readonly changes: string[] = [];

  constructor(cluster: FakeCluster, id: string) {
    this.member = cluster.join(id);
    this.store = new RegistryStore({
      metadata: this.member.store,
      clusterId: 'c',
      clock: cluster.clock,
      probeInstance: async () => undefined,
    });
    this.store.watch(this.store.revision, (change) => this.changes.push(textOf(change)));
  }

  get ids(): string[] {
    return sorted(this.store.snapshot().workers).map(({ id }) => id);
  }
}

/** Directors that share a registry on a simulated clock. */
function start(count = 1) {
  const clock = new SimulatedClock();
  const cluster = new FakeCluster(clock);
  const directors = Array.from({ length: count }, (_, index) => new Director(cluster, `d${index + 1}`));
  const run = <T>(promise: Promise<T>): Promise<T> => settle(clock, promise);
  const reasonOf = async (promise: Promise<unknown>): Promise<string> => {
    try {
      await run(promise);
    } catch (error) {
      return (error as RpcError).reason;
    }
    return 'resolved';
  };
  const [first, second] = directors as [Director, Director];
  return { clock, cluster, directors, first, second, run, reasonOf };
}

/** From now on, a director's commands of one type wait before they are proposed, as behind large values. */
function delayCommands({ member: { store } }: Director, clock: SimulatedClock, type: string, delayMs: number): void {
  const execute = store.execute.bind(store);
  store.execute = async (command, options) => {
    if (command.type === type) await pause(clock, delayMs);
    return await execute(command, options);
  };
}

/** Another store of the same director, which calls `interrupt` before each of its transactions. */
function interrupted(clock: SimulatedClock, { member }: Director, interrupt: () => Promise<unknown>): RegistryStore {
  const { store: metadata } = member;
  return new RegistryStore({
    metadata: {
      machine: metadata.machine,
      group: metadata.group,
      watch: (options, wake) => metadata.watch(options, wake),
      execute: async (command, options) => {
        if (command.type === 'txn') await interrupt();
        return await metadata.execute(command, options);
      },
    },
    clusterId: 'c',
    clock,
    probeInstance: async () => undefined,
  });
}

function once(happen: () => Promise<unknown>): () => Promise<unknown> {
  let happened = false;
  return async () => {
    if (happened) return;
    happened = true;
    await happen();
  };
}

describe('the registry in the metadata', () => {
  it('removes a worker when its lease expires, and not before', async () => {
    const { clock, first, run, reasonOf } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await clock.advance(800);
    expect(await run(first.store.renew(key('w1')))).to.equal(1_000);
    await clock.advance(950);
    expect(first.ids).to.deep.equal(['w1']);
    await clock.advance(250);
    expect(first.ids).to.deep.equal([]);
    expect(first.changes).to.deep.equal(['w1 active', 'w1 expired']);
    expect(await reasonOf(first.store.renew(key('w1')))).to.equal('LEASE_UNKNOWN');
  });

  it('is the same at every director, including the causes of removals', async () => {
    const { clock, first, second, run } = start(2);
    await run(second.store.register(registration('w1', 1), LEASE_MS, true));
    await run(first.store.register(registration('w2', 2), LEASE_MS, true));
    await run(second.store.setState(key('w2'), 'draining'));
    await run(first.store.deregister(key('w2')));
    await run(second.store.register(registration('w3', 1), LEASE_MS, true));
    await clock.advance(2_000);
    expect(first.changes).to.deep.equal([
      'w1 active',
      'w2 active',
      'w2 draining',
      'w2 deregistered',
      'w1 replaced',
      'w3 active',
      'w3 expired',
    ]);
    expect(second.changes).to.deep.equal(first.changes);
    expect(second.store.snapshot()).to.deep.equal(first.store.snapshot());
    const later: string[] = [];
    expect(second.store.watch(0, (change) => later.push(textOf(change))).type).to.equal('watching');
    expect(later, 'the history tells the same').to.deep.equal(first.changes);
  });

  it('replaces the record of a worker that was restarted, and ends the lease of its old process', async () => {
    const { first, run, reasonOf } = start();
    await run(first.store.register(registration('w1', 1, 'old'), LEASE_MS, true));
    await run(first.store.register(registration('w1', 1, 'new'), LEASE_MS, true));
    expect(first.store.snapshot().workers.map(({ instance }) => instance)).to.deep.equal(['new']);
    expect(await reasonOf(first.store.renew(key('w1', 'old')))).to.equal('LEASE_UNKNOWN');
    expect(await reasonOf(first.store.setState(key('w1', 'old'), 'draining'))).to.equal('LEASE_UNKNOWN');
    await run(first.store.deregister(key('w1', 'old')));
    expect(first.ids).to.deep.equal(['w1']);
    expect(first.member.machine.leaseCount, 'the old lease is gone').to.equal(1);
  });

  it('rejects a second worker behind a NAT that claims the address of the first', async () => {
    const { cluster, first, run, reasonOf } = start();
    const answering = (instance: string | undefined) =>
      new RegistryStore({
        metadata: first.member.store,
        clusterId: 'c',
        clock: cluster.clock,
        probeInstance: async () => instance,
      });
    await run(first.store.register(registration('w1', 1, 'old'), LEASE_MS, false));
    const second = registration('w1', 1, 'new');
    expect(await reasonOf(answering('old').register(second, LEASE_MS, false))).to.equal('WORKER_ID_IN_USE');
    await run(answering('new').register(second, LEASE_MS, false));
    expect(first.store.snapshot().workers.map(({ instance }) => instance)).to.deep.equal(['new']);
  });

  it('removes no other worker for one whose address is not certain', async () => {
    const { first, run } = start();
    await run(first.store.register(registration('w1', 7), LEASE_MS, true));
    await run(first.store.register(registration('w2', 7), LEASE_MS, false));
    expect(first.ids).to.deep.equal(['w1', 'w2']);
  });

  it('shows a worker that has moved at its new address only', async () => {
    const { first, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await run(first.store.register(registration('w1', 2), LEASE_MS, true));
    await run(first.store.register(registration('w2', 1), LEASE_MS, true));
    const ports = sorted(first.store.snapshot().workers).map(({ id, address }) => `${id} ${address.port}`);
    expect(ports).to.deep.equal(['w1 2', 'w2 1']);
  });

  it('only renews the lease when a worker registers again without changes', async () => {
    const { clock, first, second, run } = start(2);
    const record = await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await clock.advance(800);
    expect(await run(second.store.register(registration('w1', 1), LEASE_MS, true))).to.deep.equal(record);
    await clock.advance(800);
    expect(second.changes).to.deep.equal(['w1 active']);
    await run(second.store.register({ ...registration('w1', 1), tags: {} }, LEASE_MS, true));
    expect(second.changes).to.deep.equal(['w1 active', 'w1 active']);
  });

  it('shortens no lease for a request that was sent before the worker got a longer one', async () => {
    const { first, second, run } = start(2);
    const worker = registration('w1', 1);
    const key = { id: worker.id, instance: worker.instance };
    await run(first.store.register(worker, LEASE_MS, true));
    expect(await run(second.store.renew(key, 8 * LEASE_MS, LEASE_MS))).to.equal(8 * LEASE_MS);
    expect(await run(first.store.renew(key, LEASE_MS, LEASE_MS))).to.equal(8 * LEASE_MS);
    expect((await run(first.store.register(worker, LEASE_MS, true))).leaseMs).to.equal(8 * LEASE_MS);
    expect(await run(first.store.renew(key, LEASE_MS, 8 * LEASE_MS))).to.equal(LEASE_MS);
  });

  it('promises no more than a shorter lease that waits for the log, and asks for that once', async () => {
    const { clock, first, run } = start();
    await run(first.store.register(registration('w1', 1), 8 * LEASE_MS, true));
    delayCommands(first, clock, 'txn', 6 * LEASE_MS);
    expect(await run(first.store.renew(key('w1'), LEASE_MS, 8 * LEASE_MS))).to.equal(LEASE_MS);
    expect(await run(first.store.renew(key('w1'), LEASE_MS, LEASE_MS))).to.equal(LEASE_MS);
    expect(await run(first.store.renew(key('w1'), LEASE_MS, 8 * LEASE_MS))).to.equal(LEASE_MS);
    expect(first.member.machine.leaseCount).to.equal(2);
  });

  it('keeps a new lease alive while a lagging director can still renew the former one', async () => {
    const { clock, first, second, run } = start(2);
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    second.member.pause(true);
    delayCommands(first, clock, 'revokeLease', 6 * LEASE_MS);
    await run(first.store.register({ ...registration('w1', 1), tags: {} }, LEASE_MS, true));
    for (let renewal = 0; renewal < 10; renewal += 1) {
      await clock.advance(LEASE_MS / 2);
      await run(second.store.renew(key('w1')));
    }
    expect(first.ids).to.deep.equal(['w1']);
  });

  it('renews at any director, also at a follower and at a new leader', async () => {
    const { clock, cluster, first, second, run } = start(2);
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await clock.advance(800);
    await run(second.store.renew(key('w1')));
    await clock.advance(800);
    cluster.lead(second.member);
    first.member.cutOff(true);
    await run(second.store.renew(key('w1')));
    await clock.advance(800);
    expect(second.ids).to.deep.equal(['w1']);
    await clock.advance(2_400);
    expect(second.ids).to.deep.equal([]);
  });

  it('renews at a director whose copy does not have the registration yet', async () => {
    const { clock, first, second, run } = start(2);
    second.member.pause(true);
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    expect(second.ids).to.deep.equal([]);
    const renewed = second.store.renew(key('w1'));
    await clock.advance(100);
    second.member.pause(false);
    expect(await run(renewed)).to.equal(1_000);
  });

  it('ends no lease while there is no leader, and answers NO_LEADER', async () => {
    const { clock, cluster, first, reasonOf, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    cluster.lead(undefined);
    expect(await reasonOf(first.store.renew(key('w1')))).to.equal('NO_LEADER');
    expect(await reasonOf(first.store.register(registration('w2', 2), LEASE_MS, true))).to.equal('NO_LEADER');
    await clock.advance(60_000);
    cluster.lead(first.member);
    await clock.advance(2_900);
    expect(first.ids).to.deep.equal(['w1']);
    await clock.advance(300);
    expect(first.ids).to.deep.equal([]);
  });

  it('marks a worker as draining once', async () => {
    const { first, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    const drained = await run(first.store.setState(key('w1'), 'draining'));
    expect(drained.state).to.equal('draining');
    expect(sorted(first.store.snapshot().workers)).to.deep.equal([drained]);
    const { revision } = first.store;
    expect(await run(first.store.setState(key('w1'), 'draining'))).to.deep.equal(drained);
    expect(first.store.revision).to.equal(revision);
  });

  it('keeps a worker draining when it sends a new description, but not its next process', async () => {
    const { first, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await run(first.store.setState(key('w1'), 'draining'));
    await run(first.store.register({ ...registration('w1', 1), tags: { new: 'tag' } }, LEASE_MS, true));
    await run(first.store.register(registration('w1', 1, 'next'), LEASE_MS, true));
    expect(first.changes).to.deep.equal(['w1 active', 'w1 draining', 'w1 draining', 'w1 active']);
  });

  it('keeps its history when the metadata is compacted, and answers compacted to a watch after its end', async () => {
    const { first, run } = start();
    for (let port = 1; port <= 20; port += 1) await run(first.store.register(registration('w1', port), LEASE_MS, true));
    await run(first.member.store.execute({ type: 'compact', revision: 18 }));
    expect(first.store.watch(21, () => undefined).type).to.equal('compacted');
    const seen: number[] = [];
    expect(first.store.watch(15, (change) => seen.push(change.revision)).type).to.equal('watching');
    expect(seen).to.deep.equal([16, 17, 18, 19, 20]);
  });

  it('has the revision of the metadata, which also grows with users’ writes', async () => {
    const { first, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    const { revision } = first.store;
    for (let round = 0; round < 3; round += 1) {
      const put = { type: 'put', key: 'k', value: Buffer.from('v'), lease: 0, returnPrevious: false } as const;
      await run(first.member.store.execute(put));
    }
    expect(first.store.revision).to.equal(revision + 3);
    const { revision: later } = await run(first.store.register(registration('w2', 2), LEASE_MS, true));
    expect(later).to.equal(revision + 4);
  });

  it('reports the differences when a director restores a snapshot of the metadata', async () => {
    const { first, second, run } = start(2);
    for (const [id, port] of [
      ['w1', 1],
      ['w2', 2],
      ['w3', 3],
    ] as const) {
      await run(first.store.register(registration(id, port), LEASE_MS, true));
    }
    second.member.pause(true);
    await run(first.store.deregister(key('w1')));
    await run(first.store.setState(key('w2'), 'draining'));
    await run(first.store.register(registration('w4', 4), LEASE_MS, true));
    await run(first.member.store.execute({ type: 'compact', revision: first.store.revision }));
    const watched: RegistryChange[] = [];
    second.store.watch(second.store.revision, (change) => watched.push(change));
    await run(second.member.machine.restore(first.member.machine.snapshot()));
    expect(watched.map(textOf)).to.deep.equal(['w2 draining', 'w4 active', 'w1 expired']);
    expect(watched.map(({ revision }) => revision)).to.deep.equal([...watched.map(({ revision }) => revision)].sort());
    expect(sorted(second.store.snapshot().workers)).to.deep.equal(sorted(first.store.snapshot().workers));
    expect(second.store.revision).to.equal(first.store.revision);
  });

  it('reads a registry of any size at its start', async () => {
    const { cluster, first, run } = start();
    const tags = Object.fromEntries(Array.from({ length: 60 }, (_, index) => [`tag${index}`, 'x'.repeat(200)]));
    for (let port = 1; port <= 300; port += 1) {
      const worker = { ...registration(`w${port}`, port), tags };
      await run(first.store.register(worker, 1e8, true));
    }
    await run(first.member.store.execute({ type: 'compact', revision: first.store.revision }));
    const late = new Director(cluster, 'd2');
    await run(late.member.machine.restore(first.member.machine.snapshot()));
    expect(late.ids).to.deep.equal(first.ids);
    expect(late.ids).to.have.lengthOf(300);
  });

  it('batches renewals that arrive within a short time', async () => {
    const { clock, first, run } = start();
    for (let port = 1; port <= 100; port += 1)
      await run(first.store.register(registration(`w${port}`, port), LEASE_MS, true));
    const before = first.member.proposals;
    const renewals = Array.from({ length: 100 }, (_, index) => first.store.renew(key(`w${index + 1}`)));
    await clock.advance(19);
    expect(first.member.proposals).to.equal(before);
    await clock.advance(1);
    expect(first.member.proposals).to.equal(before + 100);
    expect(await Promise.all(renewals)).to.have.lengthOf(100);
  });

  it('proposes a renewal again when the leader was lost before it answered', async () => {
    const { clock, cluster, directors, first, second, run } = start(3);
    const third = directors[2] as Director;
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    await clock.advance(500);
    first.member.swallows(true);
    third.member.swallows(true);
    const renewal = second.store.renew(key('w1'));
    await clock.advance(100);
    cluster.lead(third.member);
    await clock.advance(100);
    first.member.swallows(false);
    await clock.advance(100);
    cluster.lead(second.member);
    expect(await Promise.race([renewal, clock.advance(100)])).to.equal(1_000);
  });

  it('reports why a renewal failed when there is no new leader', async () => {
    const { clock, first, second, run, reasonOf } = start(2);
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    first.member.swallows(true);
    const renewal = second.store.renew(key('w1'));
    await clock.advance(100);
    first.member.swallows(false);
    expect(await reasonOf(renewal)).to.equal('PROPOSAL_UNKNOWN');
  });

  it('rejects waiting renewals when it is closed', async () => {
    const { first, run, reasonOf } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    const renewal = first.store.renew(key('w1'));
    first.store.close();
    expect(await reasonOf(renewal)).to.equal('CLOSED');
  });

  it('does not change the record of a newer process when an old one leaves or drains', async () => {
    const { clock, first, run, reasonOf } = start();
    for (const leave of ['deregister', 'drain'] as const) {
      await run(first.store.register(registration('w1', 1, 'old'), LEASE_MS, true));
      const succeed = once(() => first.store.register(registration('w1', 1, 'new'), LEASE_MS, true));
      const store = interrupted(clock, first, succeed);
      const old = key('w1', 'old');
      if (leave === 'deregister') await run(store.deregister(old));
      else expect(await reasonOf(store.setState(old, 'draining'))).to.equal('LEASE_UNKNOWN');
      const left = first.store.snapshot().workers.map(({ instance, state }) => `${instance} ${state}`);
      expect(left, leave).to.deep.equal(['new active']);
    }
  });

  it('does not remove a worker that changes its address while another one registers there', async () => {
    const { clock, first, run } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    const move = once(() => first.store.register(registration('w1', 2), LEASE_MS, true));
    await run(interrupted(clock, first, move).register(registration('w2', 1), LEASE_MS, true));
    expect(first.ids).to.deep.equal(['w1', 'w2']);
  });

  it('keeps no lease of a registration that lost against another one', async () => {
    const { clock, first, run } = start();
    const rivals = Array.from({ length: 4 }, (_, at) => registration('w1', 1, `i${at}`));
    await run(Promise.allSettled(rivals.map((rival) => first.store.register(rival, 60_000, true))));
    await clock.advance(1_000);
    expect(first.member.store.machine.leaseCount).to.equal(1);
  });

  it('registers with another lease when the first one expired before it was used', async () => {
    const { clock, first, run } = start();
    const wait = once(() => clock.advance(2_000));
    const registered = interrupted(clock, first, wait).register(registration('w1', 1), LEASE_MS, true);
    await clock.advance(0);
    await run(registered);
    expect(first.ids).to.deep.equal(['w1']);
  });

  it('fails when a record changes again and again', async () => {
    const { clock, first, run, reasonOf } = start();
    await run(first.store.register(registration('w1', 1), LEASE_MS, true));
    let port = 1;
    const move = () => {
      port += 1;
      return first.store.register(registration('w1', port), LEASE_MS, true);
    };
    const store = interrupted(clock, first, move);
    expect(await reasonOf(store.setState(key('w1'), 'draining'))).to.equal('PROPOSAL_LOST');
    expect(port).to.equal(6);
  });

  it('brings a watch from any revision at any director to the common state, whatever happens at the same time', async () => {
    const step = fc.record({
      type: fc.constantFrom('register', 'register', 'drain', 'deregister', 'renew', 'wait', 'lead', 'pause', 'resume'),
      at: fc.nat(2),
      id: fc.constantFrom('w1', 'w2', 'w3'),
      port: fc.integer({ min: 1, max: 4 }),
      instance: fc.constantFrom('a', 'b'),
      ms: fc.nat(600),
      owns: fc.boolean(),
      awaited: fc.boolean(),
    });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), fc.nat(2), fc.nat(10), async (steps, watched, behind) => {
        const { clock, cluster, directors, run } = start(3);
        const pending: Promise<unknown>[] = [];
        for (const one of steps) {
          const { member, store } = directors[one.at] as Director;
          const who = key(one.id, one.instance);
          let action: Promise<unknown> = Promise.resolve();
          if (one.type === 'register') {
            action = store.register(registration(one.id, one.port, one.instance), LEASE_MS, one.owns);
          } else if (one.type === 'drain') action = store.setState(who, 'draining');
          else if (one.type === 'deregister') action = store.deregister(who);
          else if (one.type === 'renew') action = store.renew(who);
          else if (one.type === 'wait') await clock.advance(one.ms);
          else if (one.type === 'lead') {
            member.pause(false);
            cluster.lead(member);
          } else if (one.type === 'pause' && cluster.leader !== member) member.pause(true);
          else if (one.type === 'resume') member.pause(false);
          const outcome = action.catch((error: RpcError) => {
            expect(['LEASE_UNKNOWN', 'NO_LEADER', 'PROPOSAL_LOST']).to.include(error.reason, String(error.stack));
          });
          if (one.awaited) await run(outcome);
          else pending.push(outcome);
        }
        for (const { member } of directors) member.pause(false);
        await run(Promise.all(pending));
        const { store } = directors[watched] as Director;
        const replica = new Map<string, WorkerRecord>();
        const from = Math.max(0, store.revision - behind);
        const { store: other } = directors[(watched + 1) % 3] as Director;
        let last = 0;
        const take = (change: RegistryChange): void => {
          expect(change.revision).to.be.at.least(last);
          last = change.revision;
          if (change.type === 'put') replica.set(change.worker.id, change.worker);
          else if (replica.get(change.id)?.instance === change.instance) replica.delete(change.id);
        };
        expect(other.watch(0, (change) => change.revision <= from && take(change)).type).to.equal('watching');
        expect(store.watch(from, take).type).to.equal('watching');
        await clock.advance(300);
        const expected = sorted(store.snapshot().workers);
        expect(sorted(replica.values())).to.deep.equal(expected);
        for (const director of directors) expect(sorted(director.store.snapshot().workers)).to.deep.equal(expected);
        await clock.advance(4_000);
        expect(replica.size, 'nobody lives without renewals').to.equal(0);
        expect(store.snapshot().workers).to.deep.equal([]);
        expect(directors[0]?.member.machine.leaseCount).to.equal(0);
      }),
      { numRuns: 200 },
    );
  });
});
