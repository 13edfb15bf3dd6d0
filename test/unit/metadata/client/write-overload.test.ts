import { expect } from 'chai';
import { decodeByteList, Prng, RpcError, silentLogger } from '../../../../src/base/index.js';
import type { MetadataBackend } from '../../../../src/metadata/backend.js';
import { Histories } from '../../../../src/metadata/client/history.js';
import { CommandBatcher } from '../../../../src/metadata/client/requests/command-batcher.js';
import { runCommand } from '../../../../src/metadata/client/requests/command-call.js';
import type { RunCommand } from '../../../../src/metadata/client/requests/command-reply.js';
import { KeyOrder } from '../../../../src/metadata/client/requests/key-order.js';
import { SessionManager } from '../../../../src/metadata/client/requests/session-manager.js';
import { WriteQueue } from '../../../../src/metadata/client/requests/write-queue.js';
import { encodeReply } from '../../../../src/metadata/protocol/reply-encoder.js';
import { settleList } from '../../../../src/metadata/store/metadata-store.js';
import type { WritePriority } from '../../../../src/raft/index.js';
import { isShed } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('metadata/client: writes to a slow store', () => {
  for (const [load, roundTripMs, retry] of [
    [1.5, 1, 'inSession'],
    [10, 1, 'inSession'],
    [3, 200, 'inSession'],
    [3, 1, 'ifNotExecuted'],
  ] as const) {
    it(`use 85 % of its capacity at ${load} times the load, and recover (${roundTripMs} ms away, ${retry})`, async () => {
      const { store, offer, clock } = start(roundTripMs, retry);
      await offer(0.5, 1);
      const writes = await offer(load, 10);
      const revisions = writes.flatMap(({ revision }) => revision ?? []);
      expect(revisions.length).to.be.at.least(0.85 * 10 * CAPACITY);
      expect(revisions).to.deep.equal([...revisions].sort((a, b) => a - b));
      const failed = writes.slice(writes.length / 2).filter(({ error }) => error !== undefined);
      const early = failed.filter(({ error, ms }) => isShed(error!) && ms < 900);
      expect(early.length).to.be.above(0.9 * failed.length);
      await offer(0.5, 2);
      const later = await offer(0.5, 1);
      await clock.advance(1_000);
      expect(later.filter(({ ms, error }) => error !== undefined || ms > roundTripMs + 50)).to.deep.equal([]);
      expect(store.revision).to.equal(store.writes.filter(({ error }) => error?.maybeExecuted !== false).length);
    });
  }

  for (const [retry, sizeBytes] of [
    ['ifNotExecuted', 10],
    ['inSession', 8_000],
  ] as const) {
    it(`use 85 % of its capacity if all go to one key at 3 times the load (${retry})`, async () => {
      const { put, clock } = start(1, retry);
      const writes: Write[] = [];
      for (let at = 0; at < 10 * 3 * CAPACITY; at += 1) {
        writes.push(put(1_000, 'normal', sizeBytes, 'k'));
        await clock.advance(1_000 / (3 * CAPACITY));
      }
      expect(writes.filter(({ revision }) => revision !== undefined).length).to.be.at.least(0.85 * 10 * CAPACITY);
    });
  }

  it('all succeed again after a stall if they go to one key', async () => {
    const { store, put, clock } = start(100);
    const writes: Write[] = [];
    for (let at = 0; at < 200; at += 1) {
      store.roundTripMs = at >= 20 && at < 80 ? 5_000 : 100;
      writes.push(put(1_000, 'normal', 10, 'k'));
      await clock.advance(40);
    }
    await clock.advance(1_000);
    expect(writes.slice(120).filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('all succeed in order if a burst fits its deadline, and a high-priority write overtakes those that wait', async () => {
    const { put, offer, clock } = start(1);
    await offer(0.5, 1);
    const burst = Array.from({ length: 1_500 }, () => put(1_520 * (1_000 / CAPACITY), 'normal', 50_000));
    const high = put(10_000, 'high');
    await clock.advance(40_000);
    expect(burst.every(({ revision }, at) => revision! > (burst[at - 1]?.revision ?? 0))).to.equal(true);
    expect(high.revision).to.be.below(burst[200]!.revision!);
  });

  it('all succeed if its latency rises while its capacity suffices', async () => {
    const { store, offer, clock } = start(1);
    await offer(0.8, 3);
    store.roundTripMs = 600;
    await offer(0.8, 5);
    await clock.advance(1_000);
    expect(store.writes.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('fail with NO_LEADER in an outage, and succeed immediately after it', async () => {
    const { store, offer, clock } = start(1);
    await offer(0.5, 1);
    store.isDown = true;
    await offer(0.5, 1);
    const during = await offer(0.5, 2);
    await offer(0.5, 1);
    store.isDown = false;
    const after = await offer(0.5, 2);
    await clock.advance(1_000);
    expect([...new Set(during.map(({ error }) => error?.reason))]).to.deep.equal(['NO_LEADER']);
    expect(after.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('fail with the cause of an outage from its beginning', async () => {
    const { store, put, offer, clock } = start(1);
    await offer(0.5, 1);
    Object.assign(store, { isDown: true, downReason: 'NOT_CONNECTED' });
    put(10_000, 'normal', 50_000);
    const during = await offer(1, 3);
    await clock.advance(1_000);
    expect([...new Set(during.map(({ error }) => error?.reason))]).to.deep.equal(['NOT_CONNECTED']);
  });

  for (const retry of ['inSession', 'ifNotExecuted'] as const) {
    it(`are retried in order if the first attempt fails synchronously (${retry})`, async () => {
      const { store, put, clock } = start(1, retry);
      put();
      await clock.advance(100);
      Object.assign(store, { isDown: true, downReason: 'NOT_CONNECTED' });
      put(1_000, 'normal', 50_000, 'k');
      store.isDown = false;
      put(1_000, 'normal', 10, 'k');
      await clock.advance(100);
      expect(store.writes.map(({ revision }) => revision)).to.deep.equal([1, 2, 3]);
    });
  }

  it('succeed if they have enough time left at the end of a stall', async () => {
    const { store, offer, clock } = start(100);
    await offer(0.5, 2);
    store.roundTripMs = 5_000;
    await offer(0.5, 1.6);
    const writes = await offer(0.5, 0.4);
    store.roundTripMs = 100;
    await offer(0.5, 1);
    await clock.advance(1_000);
    expect(writes.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('succeed again if it is slower after an outage', async () => {
    const { store, offer, clock } = start(1);
    await offer(0.5, 1);
    store.roundTripMs = 5_000;
    await offer(0.5, 2);
    store.roundTripMs = 500;
    const writes = await offer(0.5, 4);
    await clock.advance(1_000);
    expect(writes.slice(0, -CAPACITY / 2).some(({ revision }) => revision !== undefined)).to.equal(true);
  });

  it('all succeed in a burst that follows a single timeout', async () => {
    const { store, put, offer, clock } = start(200);
    await offer(0.1, 1);
    store.idleAtMs = clock.nowMs() + 1_500;
    put();
    await clock.advance(3_000);
    const burst = Array.from({ length: 35 }, () => put());
    await clock.advance(1_000);
    expect(burst.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('are not paced by the latency of a write that outlasted an outage', async () => {
    const { store, put, clock } = start(4_000);
    put(10_000);
    await clock.advance(4_100);
    put();
    await clock.advance(1_000);
    store.isDown = true;
    put(50);
    const writes = [put(), put(), put()];
    await clock.advance(50);
    Object.assign(store, { isDown: false, roundTripMs: 1 });
    await clock.advance(1_000);
    expect(writes.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });

  it('do not wait after a timeout that a paused client has noticed late', async () => {
    const clock = new SimulatedClock();
    const queue = new WriteQueue(clock, {});
    const enter = () => {
      const startedAtMs = clock.nowMs();
      const write = {
        startedAtMs,
        deadlineMs: startedAtMs + 1_000,
        sizeBytes: 100,
        timeoutMs: 1_000,
        rank: 0,
        isExempt: false,
        isReady: true,
        hasSteppedAside: false,
        stepAside: () => false,
        ended: false,
        admitted: () => undefined,
        rejected: () => undefined,
      };
      queue.enter(write, startedAtMs);
      return write;
    };
    const first = enter();
    await clock.advance(2_000);
    queue.leave(first, { atMs: first.startedAtMs, inFlightBytes: 100 }, 'timedOut');
    enter();
    enter();
    expect(queue.isEmpty).to.equal(true);
  });

  it('are sent before their session is closed', async () => {
    const { put, offer, clock, sessions } = start(1);
    await offer(0.5, 1);
    const writes = Array.from({ length: 10 }, () => put(1_000, 'normal', 50_000));
    await clock.advance(60);
    writes.push(...Array.from({ length: 10 }, () => put(1_000, 'normal', 50_000)));
    await sessions.close(1_000);
    await clock.advance(1_000);
    expect(writes.filter(({ revision }) => revision === undefined)).to.deep.equal([]);
  });
});

/** Writes per second. */
const CAPACITY = 50;
const BYTES = new Uint8Array(50_000);

interface Write {
  revision?: number;
  error?: RpcError;
  ms: number;
}

/** A client of a store that, like the Raft log, executes all that it receives in order. */
function start(roundTripMs: number, retry: 'inSession' | 'ifNotExecuted' = 'inSession') {
  const clock = new SimulatedClock();
  const store = {
    roundTripMs,
    isDown: false,
    downReason: 'NO_LEADER' as RpcError['reason'],
    revision: 0,
    idleAtMs: 0,
    writes: [] as Write[],
  };
  const execute: MetadataBackend['execute'] = (_request, timeoutMs, settle) => {
    if (store.isDown) return settle.reject(RpcError.of(store.downReason, 'down'));
    store.idleAtMs = Math.max(store.idleAtMs, clock.nowMs()) + 1_000 / CAPACITY;
    const reply = encodeReply({ revision: ++store.revision, answer: { type: 'put', previous: undefined } });
    const ms = store.idleAtMs + store.roundTripMs - clock.nowMs();
    if (ms < timeoutMs) clock.setTimer(ms, () => settle.resolve(reply));
    else clock.setTimer(timeoutMs, () => settle.reject(RpcError.of('DEADLINE', 'late')));
  };
  const run = (async () => ({ answer: { lease: 1 } })) as unknown as RunCommand;
  const sessions = new SessionManager({ backend: {}, clock, logger: silentLogger, run });
  const queue = new WriteQueue(clock, {});
  const sessionless = { high: queue, normal: queue, low: queue };
  const executeAll: MetadataBackend['execute'] = (requests, timeoutMs, settle, priority) => {
    const list = decodeByteList(requests) ?? [];
    void settleList(
      list.map(
        (request) => new Promise((resolve, reject) => execute(request, timeoutMs, { resolve, reject }, priority)),
      ),
      settle,
    );
  };
  const backend = { execute, executeAll } as MetadataBackend;
  const batcher = (priority: WritePriority) => new CommandBatcher(backend, priority);
  const host = {
    backend,
    order: new KeyOrder(),
    batchers: { high: batcher('high'), normal: batcher('normal'), low: batcher('low') },
    clock,
    random: new Prng('x'),
    histories: new Histories(),
    sessions,
    lowSessions: sessions,
    sessionless,
  };
  const put = (
    timeoutMs = 1_000,
    priority: WritePriority = 'normal',
    sizeBytes = 4_000,
    key = `k${store.writes.length}`,
  ): Write => {
    const command = {
      type: 'put',
      key,
      value: BYTES.subarray(0, sizeBytes),
      lease: 0,
      returnPrevious: false,
    } as const;
    const write: Write = { ms: Number.POSITIVE_INFINITY };
    const startMs = clock.nowMs();
    runCommand(host, { command, retry, priority, timeoutMs, consistency: undefined, signal: undefined }).then(
      ({ revision }) => Object.assign(write, { revision, ms: clock.nowMs() - startMs }),
      (error: RpcError) => Object.assign(write, { error, ms: clock.nowMs() - startMs }),
    );
    store.writes.push(write);
    return write;
  };
  const offer = async (load: number, seconds: number): Promise<Write[]> => {
    const from = store.writes.length;
    for (let at = 0; at < load * CAPACITY * seconds; at += 1)
      clock.setTimer((at * 1_000) / (load * CAPACITY), () => put());
    await clock.advance(seconds * 1_000);
    return store.writes.slice(from);
  };
  return { clock, store, put, offer, sessions };
}
