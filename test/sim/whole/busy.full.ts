import { expect } from 'chai';
import { nodeId, type RpcError } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import type { ClusterCallOptions } from '../../../src/rpc/index.js';
import { readBusyNotice, sealBusyNotice } from '../../../src/system/busy-notice.js';
import { GOOD_WEATHER, type WorldOptions } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { type Job, Jobs, type WorkerMachine } from './worker-machine.js';
import { World } from './world.js';

const JOB = -1;

/** A cluster with default options, whose client makes no calls but those of the test. */
async function started(settings: WorldOptions['settings'] = {}) {
  const warnings: string[] = [];
  const ignore = (): void => undefined;
  const world = new World(1, { ...GOOD_WEATHER, clients: 1, settings }, ({ id }) => {
    const note = (_fields: object, message: string): void => void warnings.push(`${id}: ${message}`);
    return { debug: ignore, info: ignore, warn: note, error: note };
  });
  world.isQuiet = true;
  for (const machine of world.machines) machine.start();
  await world.run(5_000);
  warnings.length = 0;
  const client = world.clients[0]!.client!;
  const call = (method: 'read' | 'write', job: Partial<Job>, options: ClusterCallOptions = {}) => {
    const outcome: { value?: string; error?: RpcError } = {};
    const jobs = client.service(Jobs);
    jobs[method]({ id: JOB, workMs: 1, ...job }, { timeoutMs: 120_000, ...options }).then(
      (value) => Object.assign(outcome, { value }),
      (error) => Object.assign(outcome, { error }),
    );
    return outcome;
  };
  /** Starts a call that blocks the first worker that it reaches, and returns that worker. */
  const block = async (method: 'read' | 'write', blocksMs: number) => {
    const outcome = call(method, { blocksMs });
    await world.run(100);
    return { outcome, busy: world.workers.find(({ process }) => process.isPaused) as WorkerMachine };
  };
  const listed = () => client.stats().workers.map(({ id }) => id);
  return { world, warnings, call, block, listed, runs: () => world.calls.executed.get(JOB) };
}

describe('a worker whose handler blocks the event loop, in virtual time', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  for (const method of ['read', 'write'] as const) {
    it(`runs jobs.${method} once for 40 s, stays a member, receives no other calls, and warns once`, async () => {
      const { world, warnings, call, block, listed, runs } = await started();
      const failed: string[] = [];
      for (const { worker } of world.workers) {
        void worker?.membership().then((gossip) => gossip?.on('failed', ({ member }) => failed.push(member.id)));
      }
      const { outcome, busy } = await block(method, 40_000);
      for (let id = -100; outcome.value === undefined && outcome.error === undefined; id -= 1) {
        await world.run(2_000);
        expect(listed()).to.include(busy.id);
        if (!busy.process.isPaused) continue;
        const other = call('write', { id });
        await world.run(20);
        expect(other.value).to.be.a('string').and.not.equal(busy.id);
      }
      expect(outcome).to.deep.equal({ value: busy.id });
      expect(runs()).to.equal(1);
      await world.run(2_000);
      const afterwards = call('write', { id: -2 }, { filter: `machine=${busy.id}` });
      await world.run(100);
      expect(afterwards.value).to.equal(busy.id);
      expect(failed).to.deep.equal([]);
      expect(warnings).to.have.lengthOf(1);
      expect(warnings[0]).to.match(new RegExp(`^${busy.id}: a handler of jobs.${method} .* threads`));
    });
  }

  it('stays registered when the deadline of a renewal passes while it is blocked', async () => {
    const { world, warnings, call } = await started();
    const busy = world.workers[0]!;
    const counters = () => busy.worker!.stats().registration;
    const { renewals } = counters();
    await world.run(2_000, () => counters().renewals > renewals);
    // The next renewal is sent after 0.9 to 1 s. Its reply is delayed until the event loop has been running again for
    // 50 ms.
    await world.run(800);
    for (const director of world.directors) world.cut(director, busy);
    await world.run(250);
    const outcome = call('write', { blocksMs: 15_000 }, { filter: `machine=${busy.id}` });
    await world.run(15_050);
    world.heal();
    await world.run(5_000);
    expect(outcome).to.deep.equal({ value: busy.id });
    expect(counters()).to.include({ registrations: 1, failures: 0 });
    expect(warnings).to.have.lengthOf(1);
  });

  it('stays registered when the directors need 700 ms to store its longer lease afterwards', async () => {
    const { world, warnings, block } = await started();
    const { outcome, busy } = await block('write', 15_000);
    await world.run(14_850);
    for (const director of world.directors) director.setDisk({ isStalled: true });
    await world.run(750);
    for (const director of world.directors) director.setDisk({ isStalled: false });
    await world.run(5_000);
    expect(outcome).to.deep.equal({ value: busy.id });
    expect(busy.worker?.stats().registration).to.include({ registrations: 1, failures: 0 });
    expect(warnings).to.have.lengthOf(1);
  });

  it('loses the idempotent calls of other methods to free workers', async () => {
    const { world, call } = await started();
    for (const { id } of world.workers.slice(1)) call('write', { id: -2, workMs: 50 }, { filter: `machine=${id}` });
    for (const { id } of world.workers.slice(1)) call('write', { id: -3, workMs: 50 }, { filter: `machine=${id}` });
    call('write', { blocksMs: 10_000 }, { filter: 'machine=w1' });
    const behind = call('read', { id: -4 });
    await world.run(500);
    expect(behind, 'it waits at w1').to.deep.equal({});
    await world.run(700);
    expect(behind.value).to.be.oneOf(['w2', 'w3']);
  });

  it('keeps its call when the leader dies and the ticket keys change', async () => {
    const { world, block, runs } = await started();
    const { outcome, busy } = await block('read', 12_000);
    const { cluster } = world.leader!.director as unknown as { readonly cluster: ClusterRuntime };
    const keyId = cluster.ticketKeys.currentId;
    void cluster.ticketKeys.rotate();
    await world.run(1_000);
    expect(cluster.ticketKeys.currentId).to.not.equal(keyId);
    world.leader?.kill();
    await world.run(12_000);
    expect(outcome).to.deep.equal({ value: busy.id });
    expect(runs()).to.equal(1);
  });

  it('loses its call within a second when it is killed, despite replayed or forged notices', async () => {
    const { world, block, listed, runs } = await started();
    const { busy } = await block('read', 60_000);
    const { instance } = busy.worker!;
    await world.run(3_000);
    busy.kill();
    const recorded = busy.thread.sent.at(-1)!;
    const notice = readBusyNotice(recorded)!;
    for (let round = 1; round <= 80; round += 1) {
      const next = { ...notice, id: nodeId(busy.id), sequence: notice.sequence + round };
      const forged = sealBusyNotice(next, instance, new Uint8Array(48));
      const changed = Buffer.concat([forged.subarray(0, -32), recorded.subarray(-32)]);
      for (const bytes of [recorded, forged, changed, recorded.subarray(0, round)]) {
        for (const { address } of world.directors) busy.thread.socket.send(bytes, address);
      }
      await world.run(100);
      if (round === 10) expect(runs()).to.equal(2);
    }
    expect(listed()).to.not.include(busy.id);
  });

  it('looks dead with 0 as lease.busyMsMax, so that its call runs twice', async () => {
    const { world, block, listed, runs } = await started({ lease: { busyMsMax: 0 } });
    const { busy } = await block('read', 40_000);
    await world.run(7_000);
    expect(runs()).to.equal(2);
    expect(listed()).to.not.include(busy.id);
  });

  it('counts as hung after lease.busyMsMax', async () => {
    const { world, block, listed } = await started({ lease: { busyMsMax: 8_000 } });
    const { outcome, busy } = await block('write', 60_000);
    await world.run(8_000);
    expect(outcome).to.deep.equal({});
    await world.run(7_000);
    expect(outcome.error).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
    expect(listed()).to.not.include(busy.id);
  });

  it('survives as one of three when a call crashes every worker that it reaches', async () => {
    const { world, call } = await started();
    const outcome = call('read', { crashes: true }, { timeoutMs: 20_000 });
    await world.run(21_000);
    const dead = world.workers.filter(({ isUp }) => !isUp).map(({ id }) => id);
    expect(dead).to.have.lengthOf(2);
    expect(outcome.error?.attempts?.map(({ node }) => node)).to.have.members(dead);
    expect(outcome.error).to.include({ retryable: false });
  });
});
