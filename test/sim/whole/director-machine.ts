import { FlotillaError, formatAddress, type Prng } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import { directorDependencies } from '../../../src/director/dependencies.js';
import { Director } from '../../../src/director/director.js';
import { openDiskStorage } from '../../../src/director/open-storage.js';
import { checkOptions, type DirectorOptions } from '../../../src/director/options.js';
import type { DirectorStorage, GroupStores } from '../../../src/director/storage.js';
import { COMMAND_LEVEL, type MetadataStore } from '../../../src/metadata/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import type { GroupId, ReplicatedGroup } from '../../../src/raft/index.js';
import type { ProcessName, ProcessTable } from '../../../src/storage/disk/index.js';
import { SimulatedDisk } from '../../../src/testing/index.js';
import { promptDeflate } from '../../support/prompt-deflate.js';
import { watchAppends } from './appends.js';
import { LogWitness } from './log-witness.js';
import { Machine, NO_TLS } from './machine.js';
import type { RaftSafety } from './raft-safety.js';
import { LIST_GROUP } from './use/lists.js';
import type { World } from './world.js';

/**
 * A machine with a director and its disk. Whenever the director exits, it is restarted after a while, as by a service
 * manager.
 */
export class DirectorMachine extends Machine {
  readonly disk: SimulatedDisk;
  /** The director that runs here. It may not have begun to serve yet. */
  director: Director | undefined;
  /** True when `director` serves its cluster. */
  isServing = false;
  /** Why the last processes exited, newest last. */
  readonly failures: string[] = [];

  /** Whether it is out of service until the operator replaces it. */
  get isOutOfUse(): boolean {
    return this.isRotten || this.failures.some((failure) => failure.includes('was removed from the cluster'));
  }
  /** The slowdown of each disk operation. */
  private diskSlowness = 1;
  /** The feature level that the version of the next process supports. */
  knownLevel: number;
  /** Some bytes on the disk are corrupt. */
  isRotten = false;
  /** The director joins a running cluster instead of bootstrapping one. */
  private readonly joins: boolean;
  private boots = 0;
  protected readonly witnesses = new Map<GroupId, LogWitness>();

  constructor(world: World, id: string, joins = false) {
    super(world, 'director', id);
    this.joins = joins;
    this.knownLevel = joins ? COMMAND_LEVEL : (world.options.oldLevel ?? COMMAND_LEVEL);
    const random = this.random.fork('disk');
    const { diskMsMax } = world.options;
    this.disk = new SimulatedDisk({
      clock: this.process,
      random,
      latencyMs: () => random.float() * diskMsMax * this.diskSlowness,
    });
  }

  /**
   * Starts the current version of Flotilla in place of an older one, which supports fewer commands. Their files have
   * the same format: all releases share one log format, and `test/compat` reads the files of 0.2.0. If the format
   * changes after a release, the older version here must write the old one.
   */
  upgrade(): void {
    if (this.knownLevel === COMMAND_LEVEL) return;
    this.kill();
    this.knownLevel = COMMAND_LEVEL;
    this.start();
  }

  /** Flips one bit of the log or of a snapshot, often in the last write. */
  async rot(random: Prng): Promise<void> {
    const name = `groups/0/${random.chance(0.7) ? 'log' : 'snapshots'}`;
    const directory = this.disk.directory(name);
    const files = (await directory.list()).filter((each) => !each.startsWith('newest-'));
    const any = files[random.int(files.length)];
    const file = random.fork('last').chance(0.3) ? (files.findLast((each) => each.endsWith('.wal')) ?? any) : any;
    if (file === undefined) return;
    const bytes = await directory.read(file);
    const end = bytes.findLastIndex((byte) => byte !== 0);
    if (end < 1_000 || !(await directory.list()).includes(file)) return;
    // The disk may have stalled meanwhile. Losing two directors together would be more than a single fault.
    if (this.world.operator.isBusy || this.world.directors.some(({ isRotten }) => isRotten)) return;
    this.isRotten = true;
    const isAtEnd = random.fork('end').chance(0.4);
    this.disk.corrupt(name, file, isAtEnd ? end - random.int(200) : random.int(end >> 1), random.int(8));
  }

  /** The power fails: the process ends, and only synced bytes remain. */
  losePower(): void {
    this.kill();
    this.disk.crash();
    this.boots += 1;
  }

  /** Sets the faults of the disk. Omitted aspects are healthy. */
  setDisk({
    slowness = 1,
    isStalled = false,
    isFailing = false,
    freeBytes = Number.POSITIVE_INFINITY,
  }: DiskState): void {
    this.diskSlowness = slowness;
    this.disk.isFailing = isFailing;
    this.disk.capacityBytes = this.disk.usedBytes + freeBytes;
    this.disk.isStalled = isStalled;
    this.noteHealth();
  }

  protected override get isHealthy(): boolean {
    const { isFailing, isStalled, capacityBytes } = this.disk;
    const isDiskHealthy =
      !isFailing && !isStalled && capacityBytes === Number.POSITIVE_INFINITY && this.diskSlowness === 1;
    return isDiskHealthy && super.isHealthy;
  }

  get cluster(): ClusterRuntime | undefined {
    return (this.director as { readonly cluster?: ClusterRuntime } | undefined)?.cluster;
  }

  get metadata(): MetadataStore | undefined {
    return this.cluster?.metadata;
  }

  get isLeading(): boolean {
    return this.isServing && this.metadata?.group.leadership.isLeading === true;
  }

  protected run(): void {
    const life = this.lives;
    this.begin().catch((error: unknown) => this.onFailed(life, error));
  }

  protected async finish(timeoutMs: number): Promise<void> {
    await this.director?.drain({ timeoutMs });
  }

  protected ended(): void {
    this.disk.kill();
    this.director = undefined;
    this.isServing = false;
  }

  private async begin(): Promise<void> {
    const life = this.lives;
    const runtime = this.openRuntime();
    const { settings } = this.world.options;
    const { hasList } = this.world.options;
    const groups = hasList ? [{ id: LIST_GROUP, machine: this.world.lists.machineFor(this) }] : [];
    const listen = formatAddress(this.address);
    const advertise = this.world.options.hasNames ? this.advertised : undefined;
    const own = { advertise, operators: ['c*'], groups, ticketRotationMs: 0 };
    const checked = checkOptions({ ...settings, ...this.addresses(), ...own, tls: NO_TLS, listen });
    const opened = await this.openStorage(runtime, checked.settings.raft.persistence.segmentBytes);
    const storage = { ...opened, group: async (id: GroupId) => this.witnessed(id, await opened.group(id)) };
    const dependencies = await directorDependencies(checked, runtime, storage);
    const director = Director.assemble({ ...dependencies, deflate: promptDeflate, commandLevel: this.knownLevel });
    this.director = director;
    void director.failed.then((error) => this.onFailed(life, error));
    await director.begin();
    this.isServing = true;
    if (this.cluster !== undefined) watchAppends(this, this.cluster.network);
    this.onServing();
  }

  /** The options with which a new process finds the other directors. */
  protected addresses(): Pick<DirectorOptions, 'join' | 'peers'> {
    if (this.joins) return { join: this.world.joinAddresses(this) };
    return { peers: this.world.peersOf(this, this.random.fork(`peers ${this.lives}`).chance(0.5)) };
  }

  protected openStorage(
    runtime: Pick<NodeRuntime, 'clock' | 'random' | 'logger'>,
    segmentBytes: number,
  ): Promise<DirectorStorage> {
    const lock = { clock: runtime.clock, random: runtime.random, processes: this.processes() };
    const directory = async (name: string) => this.disk.directory(name);
    return openDiskStorage({ directory, lock }, runtime, segmentBytes);
  }

  protected onServing(): void {
    if (this.world.options.hasList) this.world.lists.start(this);
  }

  protected safetyOf(group: GroupId): RaftSafety {
    return this.world.safetyOf(group);
  }

  /** The director has exited because it cannot use its data. */
  protected onDataLost(error: FlotillaError): void {
    if (this.isRotten) this.world.operator.replace(this, this.id);
    else this.world.checks.fail(`${this.id} finds damage on a good disk: ${error.message}`);
  }

  private witnessed(id: GroupId, stores: GroupStores): GroupStores {
    const witness = this.witnesses.get(id) ?? new LogWitness(this.safetyOf(id), () => this.isRotten, id === 0);
    this.witnesses.set(id, witness);
    witness.watch(stores.store, (message) => this.world.checks.fail(`${this.id}: ${message}`));
    return stores;
  }

  /** Checks the safety of all groups here. Call this periodically. */
  checkSafety(): void {
    const { world, metadata } = this;
    const fail = (message: string): void => world.checks.fail(`${this.id}: ${message}`);
    for (const [id, witness] of this.witnesses) {
      const group = id === 0 ? metadata?.group : this.ownGroup(id);
      if (group !== undefined) this.safetyOf(id).watch(group, witness, fail);
    }
  }

  private ownGroup(id: GroupId): ReplicatedGroup | undefined {
    return this.isServing ? this.director?.group(id) : undefined;
  }

  /** The director has stopped on its own. Its process exits too, and a new one starts. */
  private onFailed(life: number, error: unknown): void {
    if (life !== this.lives || !this.isUp) return;
    this.failures.push(error instanceof Error ? error.message : String(error));
    this.kill();
    this.world.after(RESTART_MS, () => this.start());
    if (error instanceof FlotillaError && NEEDS_NEW_DISK.includes(error.code)) this.onDataLost(error);
  }

  /** The processes of this machine as the lock of the data directory sees them. */
  private processes(): ProcessTable {
    const self: ProcessName = {
      pid: this.lives,
      host: this.id,
      boot: `boot ${this.boots}`,
      started: '',
      namespace: '',
    };
    return {
      self: async () => self,
      isRunning: async (other) => this.isUp && other.pid === self.pid && other.boot === self.boot,
    };
  }
}

export interface DiskState {
  readonly slowness?: number;
  readonly isStalled?: boolean;
  readonly isFailing?: boolean;
  readonly freeBytes?: number;
}

const RESTART_MS = 1_000;
const NEEDS_NEW_DISK: readonly string[] = ['LOG_CORRUPT', 'SNAPSHOT_CORRUPT', 'MEMBER_DATA_LOST'];
