import { execFile } from 'node:child_process';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Child } from '../../harness/child.js';
import { DIRECT_PATH, HOSTS, Link, type LinkPath, type Side } from './link.js';
import type { Member, MemberPlace, Probe, ProbeJob, Store } from './types.js';

/** What all runs share. */
export interface Testbed {
  /** The program of the link. */
  readonly router: string;
  readonly dir: string;
  readonly certificates: readonly Pick<MemberPlace, 'tls' | 'files'>[];
}

export interface TransferJob {
  readonly store: Store;
  readonly path: LinkPath;
  readonly tcpAlgorithm: string | undefined;
  readonly snapshotBytes: number;
  /**
   * With reads, the up-to-date follower is killed when the transfer begins, so that each read needs a heartbeat of the
   * receiver. Writes need that follower, because the receiver accepts no entries before it has the snapshot.
   */
  readonly probes: ProbeJob;
  /** The minimum time for which the probes run while the receiver's process loads. */
  readonly warmupMs: number;
  /** How long the probes then run before the receiver starts. */
  readonly idleMs: number;
  /** The number of processes that compete for the CPU after the warm-up. */
  readonly busyProcesses: number;
  /** The transfer is abandoned after this time. */
  readonly limitMs: number;
  /** How long the probes continue after a transfer that has arrived. */
  readonly afterMs: number;
}

/** The times are Unix times. */
export interface Transfer {
  readonly probes: readonly Probe[];
  readonly receiverStartMs: number;
  readonly beginMs: number;
  readonly endMs: number;
  readonly hasArrived: boolean;
  /** The snapshot's bytes that crossed the link from `beginMs` to `endMs`. If it has not arrived, those of large packets. */
  readonly movedBytes: number;
  /** New terms, or 1 if the leader stepped down and no term followed. */
  readonly elections: number;
}

/**
 * Runs three members, of which one has missed so much that it needs a snapshot. The leader is alone on its side of the link,
 * so its heartbeats and entries pass the same router queue as the snapshot.
 */
export class SnapshotClusters {
  private readonly testbed: Testbed;
  private readonly prepared = new Set<string>();

  constructor(testbed: Testbed) {
    this.testbed = testbed;
  }

  /** @throws Error when the cluster does not start or the transfer does not begin */
  async measure(job: TransferJob): Promise<Transfer> {
    const template = await this.prepare(job.store, job.snapshotBytes);
    const dir = join(this.testbed.dir, 'run');
    await rm(dir, { recursive: true, force: true });
    await run('cp', ['-a', '--reflink=auto', '--sparse=always', template, dir]);
    // Otherwise the kernel would write the copy to disk during the measurement.
    await run('sync', ['--file-system', dir]);
    const link = await Link.start(this.testbed.router, job.path, job.tcpAlgorithm);
    return await this.withMembers(job.store, link, dir, false, async (create) => {
      const pair = await Promise.all([create(0, 0), create(1, 1)]);
      await within('the members did not start', Promise.all(pair.map((member) => member.start())));
      const side = (await leaderOf(pair)) as Side;
      const far = side === 0 ? 1 : 0;
      await pair[side].beginProbes(job.probes);
      const [receiver] = await Promise.all([create(2, far), sleep(job.warmupMs)]);
      return await whileBusy(job.busyProcesses, () =>
        transfer(job, pair[side], pair[far], receiver, () => link.bulkBytesFrom(side)),
      );
    });
  }

  /** Starts an empty cluster whose followers are both behind the link, and passes its leader to `use`. */
  async withFarFollowers<T>(
    { store, path, tcpAlgorithm }: Pick<TransferJob, 'store' | 'path' | 'tcpAlgorithm'>,
    use: (leader: Member) => Promise<T>,
  ): Promise<T> {
    const dir = join(this.testbed.dir, 'run');
    await rm(dir, { recursive: true, force: true });
    const link = await Link.start(this.testbed.router, path, tcpAlgorithm);
    return await this.withMembers(store, link, dir, false, async (create) => {
      const members = await Promise.all([create(0, 0), create(1, 1), create(2, 1)]);
      await within('the members did not start', Promise.all(members.map((member) => member.start())));
      const leader = await leaderOf(members);
      if (leader > 0) await members[leader]?.handOver('m1');
      await leaderOf([members[0]]);
      return await use(members[0]);
    });
  }

  /** Creates the data directories from which all runs with this format and size start. */
  private async prepare(store: Store, snapshotBytes: number): Promise<string> {
    const dir = join(this.testbed.dir, `${store.format}-${snapshotBytes}`);
    if (this.prepared.has(dir)) return dir;
    await rm(dir, { recursive: true, force: true });
    await this.withMembers(store, await Link.start(this.testbed.router, DIRECT_PATH), dir, true, async (create) => {
      const [first, second, receiver] = await Promise.all([create(0, 0), create(1, 0), create(2, 0)]);
      await within('the members did not start', Promise.all([first, second, receiver].map((each) => each.start())));
      await receiver.kill();
      const pair = [first, second] as const;
      await pair[(await leaderOf(pair)) as 0 | 1].fill({
        count: Math.ceil(snapshotBytes / VALUE_BYTES),
        valueBytes: VALUE_BYTES,
      });
      for (const member of pair) await member.compact();
    });
    this.prepared.add(dir);
    return dir;
  }

  /** Stops the members that `use` has created, and the link, when it ends. */
  private async withMembers<T>(
    store: Store,
    link: Link,
    dir: string,
    isPreparing: boolean,
    use: (create: (index: 0 | 1 | 2, side: Side) => Promise<Member>) => Promise<T>,
  ): Promise<T> {
    const members: Promise<Member>[] = [];
    try {
      return await use((index, side) => {
        const certificates = this.testbed.certificates[index];
        if (certificates === undefined) throw new Error(`member ${index} has no certificate`);
        link.addHost(side, HOSTS[index]);
        const dataDir = join(dir, `m${index + 1}`);
        const member = store.create({ index, dataDir, launcher: link.launcher(side), isPreparing, ...certificates });
        members.push(member);
        return member;
      });
    } finally {
      await Promise.allSettled(members.map(async (member) => (await member).kill()));
      await link.stop();
    }
  }
}

async function transfer(
  job: TransferJob,
  leader: Member,
  follower: Member,
  receiver: Member,
  bulkBytes: () => Promise<number>,
): Promise<Transfer> {
  await sleep(job.idleMs);
  const [{ term, isLeader }, bytesBefore, receiverStartMs] = [await leader.state(), await bulkBytes(), Date.now()];
  if (!isLeader) throw new Error('the leader changed before the transfer');
  // A member may count as started only once it has the snapshot.
  let failure: unknown;
  receiver.start().catch((error: unknown) => {
    failure = error;
  });
  const hasBegun = async (): Promise<boolean> => {
    if (failure !== undefined) throw failure;
    return (await bulkBytes()) - bytesBefore > BEGUN_BYTES;
  };
  if (!(await becomesTrue(hasBegun, START_MS, 5))) throw new Error(`no transfer began within ${START_MS} ms`);
  const [beginMs, bytesAtBegin] = [Date.now(), await bulkBytes()];
  if (job.probes.operation === 'read') await follower.kill();
  const isSent = async (): Promise<boolean> => (await leader.state()).sentSnapshotBytes > 0;
  const hasArrived = await becomesTrue(isSent, beginMs + job.limitMs - Date.now(), 20);
  const [endMs, bytesAtEnd] = [Date.now(), await bulkBytes()];
  if (hasArrived) await sleep(job.afterMs);
  const probes = await leader.endProbes();
  const state = await leader.state();
  const movedBytes = (hasArrived ? bytesBefore + state.sentSnapshotBytes : bytesAtEnd) - bytesAtBegin;
  const elections = Math.max(state.term - term, state.isLeader ? 0 : 1);
  return { probes, receiverStartMs, beginMs, endMs, hasArrived, movedBytes, elections };
}

async function whileBusy<T>(processes: number, work: () => Promise<T>): Promise<T> {
  const children = Array.from(
    { length: processes },
    () => new Child('busy process', './busy-process.js', import.meta.url),
  );
  try {
    await Promise.all(children.map((child) => child.request('spin')));
    return await work();
  } finally {
    await Promise.all(children.map((child) => child.stop()));
  }
}

async function leaderOf(members: readonly Member[]): Promise<number> {
  let index = -1;
  const isElected = async (): Promise<boolean> => {
    index = (await Promise.all(members.map((member) => member.state()))).findIndex(({ isLeader }) => isLeader);
    return index >= 0;
  };
  if (!(await becomesTrue(isElected, START_MS, 20))) throw new Error(`no leader was elected within ${START_MS} ms`);
  return index;
}

async function becomesTrue(condition: () => Promise<boolean>, limitMs: number, pauseMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + limitMs;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) return false;
    await sleep(pauseMs);
  }
  return true;
}

async function within(problem: string, work: Promise<unknown>): Promise<void> {
  const late = sleep(START_MS, problem, { ref: false });
  if ((await Promise.race([work, late])) === problem) throw new Error(`${problem} within ${START_MS} ms`);
}

const run = promisify(execFile);

const VALUE_BYTES = 50_000;
/** More than handshakes and path MTU probes need, and what a transfer sends in its first three round trips. */
const BEGUN_BYTES = 64_000;
const START_MS = 30_000;
