/** The machines of `../whole`, with what disasters need: data directories that change their history, and an application. */

import { type FlotillaError, formatAddress, silentLogger } from '../../../src/base/index.js';
import { recoverStorage } from '../../../src/director/bootstrap/recovery.js';
import { openStorage } from '../../../src/director/open-storage.js';
import type { DirectorOptions } from '../../../src/director/options.js';
import type { DirectorStorage } from '../../../src/director/storage.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import type { GroupId } from '../../../src/raft/index.js';
import type { Implementation } from '../../../src/rpc/index.js';
import { ClientMachine, type User } from '../whole/client-machine.js';
import { DirectorMachine } from '../whole/director-machine.js';
import type { RaftSafety } from '../whole/raft-safety.js';
import { startCalls } from '../whole/use/calls.js';
import { startKeys } from '../whole/use/keys.js';
import { startLocks } from '../whole/use/locks.js';
import { startOldReads } from '../whole/use/old-reads.js';
import { WorkerMachine } from '../whole/worker-machine.js';
import type { History } from './history.js';
import { implementChain, startActorCalls } from './use/actors.js';
import { startCopies } from './use/copies.js';
import { Holdings } from './use/holdings.js';
import { implementTasks, startJobs } from './use/jobs.js';
import type { DisasterWorld } from './world.js';

export interface DirectorPlan {
  readonly id: string;
  readonly host: string;
  readonly history: History;
  /** Neither of the two for a director that bootstraps a cluster alone. */
  readonly addresses: Pick<DirectorOptions, 'join' | 'peers'>;
  readonly isInMemory: boolean;
}

/** A director with a new, empty disk, at a given address. */
export class SiteDirector extends DirectorMachine {
  declare readonly world: DisasterWorld;
  plan: DirectorPlan;
  private clockErrorMs = 0;

  constructor(world: DisasterWorld, plan: DirectorPlan) {
    super(world, plan.id);
    this.plan = plan;
    this.host = plan.host;
  }

  get history(): History {
    return this.plan.history;
  }

  /** Makes the wall clock wrong until the director serves, as on a new machine before its first synchronisation. */
  setClockError(ms: number): void {
    this.process.jumpWallClock(ms - this.clockErrorMs);
    this.clockErrorMs = ms;
  }

  /** `flotilla restore`, which leaves the backup in the empty data directory for the first start. */
  async restore(backup: Uint8Array): Promise<void> {
    const files = this.disk.directory('');
    const file = await files.create('initial.backup');
    await new Promise<void>((resolve, reject) =>
      file.writeDurably(backup, 0, (error) => (error === undefined ? resolve() : reject(error))),
    );
    await files.syncDirectory();
  }

  /** `flotilla recover`, after which the stopped director is started without the addresses of others. */
  async recover(history: History): Promise<void> {
    const runtime = { clock: this.process, random: this.random.fork(history.name), logger: silentLogger };
    const storage = await this.openStorage(runtime, SEGMENT_BYTES);
    await recoverStorage(storage, runtime);
    await storage.close();
    this.plan = { ...this.plan, history, addresses: {} };
    this.witnesses.clear();
  }

  protected override addresses(): DirectorPlan['addresses'] {
    return this.plan.addresses;
  }

  protected override openStorage(
    runtime: Pick<NodeRuntime, 'clock' | 'random' | 'logger'>,
    segmentBytes: number,
  ): Promise<DirectorStorage> {
    if (!this.plan.isInMemory) return super.openStorage(runtime, segmentBytes);
    return openStorage(undefined, runtime as NodeRuntime, { segmentBytes });
  }

  protected override onServing(): void {
    this.setClockError(0);
    this.world.noteServing(this);
  }

  protected override safetyOf(group: GroupId): RaftSafety {
    return this.history.safetyOf(group);
  }

  protected override ended(): void {
    if (this.metadata !== undefined) this.history.follow(this.metadata.machine);
    super.ended();
  }
}

/** A director that no node may use: it belongs to another cluster, or has lost its data. */
export class Stranger extends SiteDirector {
  /** Whether it has exited because it has lost its data. */
  hasReportedLoss = false;

  protected override onServing(): void {}

  protected override onDataLost({ code }: FlotillaError): void {
    this.hasReportedLoss ||= code === 'MEMBER_DATA_LOST';
  }
}

/** A director of another cluster with the same certificate authority. */
export class ForeignDirector extends Stranger {
  /** DNS names lead only to the members of the cluster. */
  override get advertised(): string {
    return formatAddress(this.address);
  }
}

/** A worker that also serves actors, jobs and a schedule. */
export class AppWorker extends WorkerMachine {
  declare readonly world: DisasterWorld;

  override services(): Implementation[] {
    return [...super.services(), implementChain(this), implementTasks(this), this.world.ticks.schedule()];
  }
}

/** A workload of an {@link AppClient}. */
export interface AppUser extends User {
  readonly machine: AppClient;
}

/** A client that also keeps copies of keys, holds a lock, takes part in an election, calls actors and submits jobs. */
export class AppClient extends ClientMachine {
  declare readonly world: DisasterWorld;
  holdings: Holdings | undefined;
  /** From which history its replies can come, and since when. A paused process still has replies of an earlier one to read. */
  private readonly sources: { readonly sinceMs: number; readonly history: History }[];

  constructor(world: DisasterWorld, id: string) {
    super(world, 'client', id);
    this.sources = [{ sinceMs: 0, history: world.current }];
  }

  /** The history from which a reply comes that is delivered now. */
  get history(): History {
    return this.historyAt(this.world.nowMs);
  }

  historyAt(atMs: number): History {
    return this.sources.findLast(({ sinceMs }) => sinceMs <= atMs)?.history as History;
  }

  /** Call this when another history has begun. */
  noteHistory(): void {
    const { nowMs, current } = this.world;
    if (!this.process.isPaused && current !== this.history) this.sources.push({ sinceMs: nowMs, history: current });
  }

  override resume(): void {
    super.resume();
    this.world.after(BACKLOG_MS, () => this.noteHistory());
  }

  protected override use(given: User): void {
    const user = { ...given, machine: this };
    startCalls(user);
    startKeys(user);
    startOldReads(user);
    startLocks(user, () => this.history.locks);
    startCopies(user);
    startActorCalls(user);
    startJobs(user);
    this.holdings = new Holdings(user);
  }
}

/** A short-lived client with given addresses, like the `flotilla` command. */
export class Visitor extends ClientMachine {
  private readonly addresses: readonly string[];

  constructor(world: DisasterWorld, addresses: readonly string[]) {
    super(world, 'client', 'cli');
    this.addresses = addresses;
  }

  protected override directorAddresses(): string[] {
    return [...this.addresses];
  }

  protected override use(): void {}
}

const SEGMENT_BYTES = 64 * 1_024;
/** A resumed process has read its sockets after this time, which is shorter than any round trip. */
const BACKLOG_MS = 0.1;
