import { expect } from 'chai';
import { nodeId, RpcError } from '../../../src/base/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { settle } from '../../support/settle.js';
import { errorOf, type FakeChannel, FakeCluster } from './fake-cluster.js';

const SNAPSHOT = {
  type: 'compactSnapshot',
  epoch: 'e',
  revision: 0,
  settledInMs: 0,
  heartbeatMs: 3_600_000,
  workers: [],
  lapsed: [],
  more: false,
};
const DONE = { groups: [{ group: 0, index: 7 }] };

/** A client that watches the registry at directors whose watch a test ends. */
class Followed {
  readonly cluster: FakeCluster;
  /** One per director, in the order in which the client went to them. */
  readonly directors: FakeChannel[] = [];
  /** The directors reject the watch from now on. */
  hasNoLeader: boolean;
  /** Ends the current watch. */
  private end = (): void => undefined;

  constructor(hasNoLeader = false) {
    this.hasNoLeader = hasNoLeader;
    this.cluster = new FakeCluster({
      workers: 0,
      directors: 2,
      onChannel: (channel) => {
        this.directors.push(channel);
        channel.stream = (_inputs, options) => this.watch(options?.signal);
      },
    });
    this.cluster.watcher.start();
  }

  /** The director that the client follows. */
  get present(): FakeChannel {
    return this.cluster.watcher.director as FakeChannel;
  }

  async until(condition: () => boolean): Promise<void> {
    expect(await this.cluster.clock.runUntil(condition, 60_000)).to.equal(true);
  }

  async untilFed(): Promise<void> {
    await this.until(() => this.cluster.watcher.isConnected);
  }

  /** The current director redirects the client. */
  async leave(): Promise<void> {
    const { watcher } = this.cluster;
    this.end();
    await this.until(() => watcher.director === undefined);
  }

  private async *watch(signal: AbortSignal | undefined): AsyncGenerator<unknown> {
    if (this.hasNoLeader) throw RpcError.of('NO_LEADER', 'no leader for some time');
    yield SNAPSHOT;
    await new Promise<void>((resolve) => {
      this.end = resolve;
      signal?.addEventListener('abort', () => resolve());
    });
    throw RpcError.of('NO_LEADER', 'the leader is gone');
  }
}

describe('calls to the director that a client follows', () => {
  it('end at the director that the client has left, whose channel is closed after the last of them', async () => {
    const followed = new Followed();
    await followed.untilFed();
    const [first] = followed.directors;
    const { admin } = followed.cluster.client;
    const orders = [admin.addDirector('d4'), admin.promoteDirector('d4')];
    await followed.until(() => first?.calls.length === 2);
    await followed.leave();
    await followed.untilFed();
    expect(followed.directors).to.have.length(2);
    expect(first?.state).to.equal('ready');
    first?.answer(DONE);
    expect(await orders[0]).to.deep.equal(DONE.groups);
    expect(first?.state).to.equal('ready');
    first?.fail('MEMBER_NOT_CAUGHT_UP');
    expect((await errorOf(orders[1] as Promise<unknown>)).reason).to.equal('MEMBER_NOT_CAUGHT_UP');
    await followed.until(() => first?.state === 'closed');
    await followed.cluster.client.close();
  });

  it('fail with CLOSED when the client is closed, whether in flight or waiting', async () => {
    const followed = new Followed();
    await followed.untilFed();
    const { admin } = followed.cluster.client;
    const left = errorOf(admin.addDirector('d4'));
    await followed.until(() => followed.present.calls.length === 1);
    await followed.leave();
    await followed.untilFed();
    const present = errorOf(admin.addDirector('d4'));
    await followed.until(() => followed.present.calls.length === 1);
    followed.hasNoLeader = true;
    await followed.leave();
    const waiting = errorOf(admin.addDirector('d4'));
    await followed.cluster.client.close();
    const late = errorOf(admin.addDirector('d4'));
    const reasons = (await Promise.all([left, present, waiting, late])).map(({ reason }) => reason);
    expect(reasons).to.deep.equal(['CLOSED', 'CLOSED', 'CLOSED', 'CLOSED']);
    expect(followed.directors.map(({ state }) => state)).to.satisfy((states: string[]) =>
      states.every((state) => state === 'closed'),
    );
  });

  it('wait for the next director when the client is between two', async () => {
    const followed = new Followed();
    await followed.untilFed();
    followed.hasNoLeader = true;
    await followed.leave();
    const { admin } = followed.cluster.client;
    const order = admin.removeDirector('d4', { timeoutMs: 20_000 });
    const backup = admin.backup()[Symbol.asyncIterator]().next();
    await followed.cluster.clock.advance(2_000);
    expect(followed.directors.flatMap(({ calls }) => calls)).to.deep.equal([]);
    followed.hasNoLeader = false;
    await followed.until(() => followed.present?.calls.length === 1);
    expect(followed.present.calls[0]?.options?.timeoutMs).to.be.lessThan(18_001);
    followed.present.answer(DONE);
    expect(await order).to.deep.equal(DONE.groups);
    expect((await settle(followed.cluster.clock, backup)).value).to.deep.equal(SNAPSHOT);
    await followed.cluster.client.close();
  });

  it('fail with NOT_CONNECTED and the cause when no director can be reached in time', async () => {
    const followed = new Followed(true);
    const { clock, client } = followed.cluster;
    const error = await settle(clock, errorOf(client.admin.addDirector('d4', undefined, { timeoutMs: 5_000 })));
    expect(error).to.include({ reason: 'NOT_CONNECTED', maybeExecuted: false });
    expect(error.message).to.include('no leader for some time');
    expect(clock.nowMs()).to.be.within(4_900, 5_000);
    await client.close();
  });

  it('fail for the same reason when their last pause ends in the millisecond of the deadline', async () => {
    const { clock, client } = new Followed(true).cluster;
    // Node.js truncates delays to whole milliseconds.
    const setTimer = clock.setTimer.bind(clock);
    clock.setTimer = (delayMs, ...rest) => setTimer(Math.trunc(delayMs), ...rest);
    // The first pause takes 50 ms.
    const options = { timeoutMs: 50.5 };
    const calls = [
      client.admin.addDirector('d4', undefined, options),
      serviceClient(JobService, client).queues({}, options),
    ];
    const errors = await settle(clock, Promise.all(calls.map(errorOf)));
    expect(errors.map(({ reason }) => reason)).to.deep.equal(['NOT_CONNECTED', 'NO_LEADER']);
    await client.close();
  });

  for (const [ending, reasons] of [
    ['their timeout', ['NOT_CONNECTED', 'NO_LEADER']],
    ['a cancellation', ['CANCELLED_BY_CALLER', 'CANCELLED_BY_CALLER']],
    ['closing', ['CLOSED', 'CLOSED']],
  ] as const) {
    it(`report that a lost attempt may have been executed when ${ending} ends their retries`, async () => {
      const followed = new Followed();
      await followed.untilFed();
      const { clock, client } = followed.cluster;
      const caller = new AbortController();
      const options = { timeoutMs: 20_000, signal: caller.signal };
      const calls = [
        errorOf(client.admin.addDirector('d4', undefined, options)),
        errorOf(serviceClient(JobService, client).queues({}, options)),
      ];
      const director = followed.present;
      await followed.until(() => director.calls.length === 2);
      followed.hasNoLeader = true;
      await followed.leave();
      director.fail('CONNECTION_LOST');
      director.fail('CONNECTION_LOST');
      await clock.advance(1_000);
      if (ending === 'a cancellation') caller.abort();
      if (ending === 'closing') await client.close();
      const errors = await settle(clock, Promise.all(calls));
      expect(errors.map(({ reason }) => reason)).to.deep.equal(reasons);
      expect(errors.map(({ maybeExecuted }) => maybeExecuted)).to.deep.equal([true, true]);
      await client.close();
    });
  }

  it('are retried only when they definitely were not executed', async () => {
    const followed = new Followed();
    await followed.untilFed();
    const { clock, client } = followed.cluster;
    const order = client.admin.rotateGossipKeys();
    for (const reason of ['DRAINING', 'NOT_CONNECTED', 'CONNECT_FAILED'] as const) {
      await followed.until(() => followed.present.calls.length === 1);
      followed.present.fail(reason);
    }
    await followed.until(() => followed.present.calls.length === 1);
    followed.present.answer({ version: 3 });
    expect(await settle(clock, order)).to.deep.equal({ version: 3 });
    for (const reason of ['CONNECTION_LOST', 'DEADLINE', 'MEMBERSHIP_BUSY'] as const) {
      const failing = errorOf(client.admin.rotateGossipKeys());
      await followed.until(() => followed.present.calls.length === 1);
      followed.present.fail(reason);
      expect((await settle(clock, failing)).reason).to.equal(reason);
    }
    await client.close();
  });

  it('stop waiting when their caller cancels them', async () => {
    const followed = new Followed(true);
    const { clock, client } = followed.cluster;
    const caller = new AbortController();
    const order = errorOf(client.admin.transferLeadership(nodeId('d2'), { signal: caller.signal }));
    await clock.advance(1_000);
    caller.abort();
    expect((await order).reason).to.equal('CANCELLED_BY_CALLER');
    await client.close();
  });
});
