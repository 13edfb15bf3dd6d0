import { type ChildProcess, execFileSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect, isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';
import { startGateway } from '../../integration/etcd/gateway.js';
import { temporaryDirectory } from '../../support/certs.js';
import { skip } from '../../support/skip.js';
import { ComparedSystem } from './compared-system.js';
import { Operations, RevisionOf } from './operations.js';
import { ETCD, startEtcd } from './real-etcd.js';
import { WatchTranscript } from './watch-transcript.js';

/** Sends each request to etcd and to Flotilla, and expects the same reply. */
class Comparison {
  readonly systems: readonly [ComparedSystem, ComparedSystem];
  /** The longest time that the two systems have taken for a request about a lease. */
  private slowestMs = 0;
  /** The time of all requests that took over a second. A leader that stalls does not count that time for leases. */
  private stalledMs = 0;

  constructor(etcd: EtcdClient, flotilla: EtcdClient) {
    this.systems = [new ComparedSystem(etcd), new ComparedSystem(flotilla)];
  }

  /** Resolves to the reply. */
  async call(path: string, request: object): Promise<unknown> {
    const startMs = performance.now();
    const [theirs, ours] = await Promise.all(this.systems.map((system) => system.answer(path, request)));
    const tookMs = performance.now() - startMs;
    if (path.startsWith('Lease.')) this.slowestMs = Math.max(this.slowestMs, tookMs);
    if (tookMs > 1_000) this.stalledMs += tookMs;
    if (path === 'Lease.LeaseTimeToLive' && hasTimeLeft(theirs) && hasTimeLeft(ours)) {
      // The tolerance is one second for rounding, plus the time between the two systems' grants and between their answers.
      expect(ours.TTL, 'TTL').to.be.closeTo(theirs.TTL, 1 + (2 * this.slowestMs + this.stalledMs) / 1_000);
      ours.TTL = theirs.TTL;
    }
    if (!isDeepStrictEqual(ours, theirs)) expect(ours, `${path} ${textOf(request)}`).to.deep.equal(theirs);
    return ours;
  }

  /** Compares what a watch receives before and during `meanwhile`. */
  async watch(request: object, meanwhile: () => Promise<unknown>): Promise<void> {
    const watches = this.systems.map((system) => new WatchTranscript(system, request));
    await Promise.all(watches.map((watch) => watch.catchUp()));
    await meanwhile();
    await Promise.all(watches.map((watch) => watch.catchUp()));
    const [theirs, ours] = await Promise.all(watches.map((watch) => watch.end()));
    if (!isDeepStrictEqual(ours, theirs)) expect(ours, `Watch ${textOf(request)}`).to.deep.equal(theirs);
  }
}

function hasTimeLeft(reply: unknown): reply is { TTL: number } {
  return (reply as { TTL: number }).TTL >= 0;
}

function textOf(request: object): string {
  return inspect(request, { depth: 10, breakLength: Number.POSITIVE_INFINITY, maxArrayLength: 10 });
}

/**
 * A new director writes internal records, which share the revision counter. Waits until it has stopped writing for a
 * while.
 */
async function untilAtRest(client: EtcdClient): Promise<void> {
  let last = 0;
  for (let rests = 0; rests < 3;) {
    const { header } = await client.call<{ header: { revision: number } }>('KV.Range', { key: Buffer.from('first') });
    rests = header.revision === last ? rests + 1 : 0;
    last = header.revision;
    if (rests < 3) await sleep(1_000);
  }
}

/** The minor version 3.x; 0 when there is no etcd. */
function versionOf(command: string): number {
  try {
    const version = execFileSync(command, ['--version'], { stdio: ['ignore', 'pipe', 'ignore'] }).toString();
    return Number(/Version: 3\.(\d+)/.exec(version)?.[1] ?? 0);
  } catch {
    return 0;
  }
}

async function compareWatches(both: Comparison, operations: Operations, random: Prng): Promise<void> {
  const some = async (count: number): Promise<void> => {
    for (let left = count; left > 0; left -= 1) {
      const { path, request } = operations.next();
      // Whether a compaction overtakes a watch depends on timing.
      if (path !== 'KV.Compact') await both.call(path, request);
    }
  };
  for (let number = 0; number < WATCHES; number += 1) {
    const back = random.int(8);
    const { path, request } = operations.compaction(back);
    if (random.chance(0.7)) await both.call(path, request);
    await both.watch(operations.watch(back), () => some(12));
    await some(8);
  }
}

/** Commands with more than 10,000 keys, whose results do not fit into one reply of the store. */
async function compareLargeCommands(both: Comparison): Promise<void> {
  const all = { key: Buffer.from('many/'), range_end: Buffer.from('many0') };
  const fill = async (lease: number): Promise<void> => {
    for (let from = 0; from < 10_001; from += 128) {
      const keys = Array.from({ length: 128 }, (_, at) => Buffer.from(`many/${from + at}`));
      const success = keys.map((key) => ({ request_put: { key, value: Buffer.alloc(200, key), lease } }));
      await both.call('KV.Txn', { success });
    }
  };
  await both.call('Lease.LeaseGrant', { ID: 99, TTL: 1_000 });
  await fill(99);
  const compare = [{ ...all, target: 'VERSION', result: 'EQUAL', version: 1 }];
  const count = { request_range: { ...all, count_only: true } };
  await both.call('KV.Txn', { compare, success: [{ request_range: all }, count] });
  await both.call('Lease.LeaseTimeToLive', { ID: 99, keys: true });
  await both.watch(all, () => both.call('Lease.LeaseRevoke', { ID: 99 }));
  await fill(0);
  const deletion = { request_delete_range: { ...all, prev_kv: true } };
  const first = { request_delete_range: { key: Buffer.from('many/1'), prev_kv: true } };
  const reply = await both.call('KV.Txn', { compare, success: [count, first, deletion, count] });
  expect(reply).to.have.nested.property('responses[2].response_delete_range.deleted', 10_111);
}

async function compareSizes(both: Comparison): Promise<void> {
  const put = (bytes: number): object => ({ key: Buffer.from('large'), value: Buffer.alloc(bytes, 'x') });
  for (const bytes of [1536 * 1024 - 50, 1536 * 1024 - 20]) {
    await both.call('KV.Put', put(bytes));
    await both.call('KV.Txn', { success: [{ request_put: put(bytes) }] });
  }
  expect(await both.call('KV.DeleteRange', { key: Buffer.from('large'), prev_kv: true })).to.include({ deleted: 1 });
}

async function compareAlarms(both: Comparison): Promise<void> {
  const key = Buffer.from('first');
  const tryAll = async (): Promise<void> => {
    for (const alarm of ['NONE', 'NOSPACE', 'CORRUPT']) await both.call('Maintenance.Alarm', { action: 'GET', alarm });
    await both.call('KV.Put', { key: Buffer.from('alarmed') });
    await both.call('KV.Range', { key: Buffer.from('missing') });
    await both.call('KV.Txn', { success: [{ request_range: { key: Buffer.from('missing') } }] });
    await both.call('KV.Txn', { failure: [{ request_put: { key } }] });
    await both.call('KV.Txn', { success: [{ request_delete_range: { key } }] });
    await both.call('KV.DeleteRange', { key });
    await both.call('Lease.LeaseKeepAlive', { ID: IDLE_LEASE });
    await both.call('Lease.LeaseGrant', { ID: 98, TTL: 1_000 });
    await both.call('Lease.LeaseRevoke', { ID: 98 });
    await both.call('KV.Compact', { revision: new RevisionOf(-5) });
  };
  for (const action of ['ACTIVATE', 'ACTIVATE', 'DEACTIVATE', 'DEACTIVATE']) {
    for (const alarm of ['NONE', 'NOSPACE', 'CORRUPT']) {
      for (const memberID of [0, 12]) {
        await both.call('Maintenance.Alarm', { action, alarm, memberID });
        await tryAll();
      }
    }
  }
}

/** Earlier versions differ in details, such as the key count of an old revision. */
const FIRST_VERSION = 6;
const WATCHES = 60;
const IDLE_LEASE = 100;
const LONG_KEYS = 1_200;
const LONG_RANGES = 40;
const COUNT = Number(process.env.OPERATIONS ?? 3_000);

describe('etcd and Flotilla', function () {
  this.timeout(600_000);
  let etcd: ChildProcess | undefined;
  let close: () => Promise<void> = async () => undefined;
  let data = '';

  // The test may be retried, with a new etcd.
  afterEach(async () => {
    etcd?.kill('SIGKILL');
    await close();
    rmSync(data, { recursive: true, force: true });
  });

  it(`give the same answers to ${COUNT} random operations`, async function () {
    if (versionOf(ETCD) < FIRST_VERSION) skip(this, 'etcd 3.6 or newer is missing: export $(.ci/tool etcd)');
    const seed = process.env.SEED ?? '1';
    console.log(`      SEED=${seed}`);
    data = temporaryDirectory();
    const started = await startEtcd(data);
    etcd = started.process;
    const gateway = await startGateway({ raft: { history: { autoCompact: false } } });
    close = gateway.close;
    const both = new Comparison(new EtcdClient(started.endpoint), gateway.client);
    const [theirs, ours] = both.systems;
    while ((await theirs.client.failure('KV.Range', { key: Buffer.from('first') })) !== 'no failure') await sleep(50);
    await untilAtRest(ours.client);
    await Promise.all(both.systems.map((system) => system.begin()));
    // A lease ages even while nothing is written.
    await both.call('Lease.LeaseGrant', { ID: IDLE_LEASE, TTL: 1_000 });
    await sleep(3_000);
    await both.call('Lease.LeaseTimeToLive', { ID: IDLE_LEASE });

    const random = new Prng(seed);
    const operations = new Operations(random);
    for (let number = 0; number < COUNT; number += 1) {
      const { path, request } = operations.next();
      await both.call(path, request);
    }
    await compareWatches(both, operations, random);
    // Larger ranges are read in parts.
    for (let key = 0; key < LONG_KEYS; key += 1) await both.call('KV.Put', { key: Buffer.from(`long/${key}`) });
    for (let number = 0; number < LONG_RANGES; number += 1)
      await both.call('KV.Range', operations.longRange(LONG_KEYS));
    await compareLargeCommands(both);
    await compareSizes(both);
    await compareAlarms(both);
    theirs.client.close();
  });
});
