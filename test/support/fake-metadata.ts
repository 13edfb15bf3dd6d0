import { crc32 } from 'node:zlib';
import { type Clock, decodeByteList, type NodeId, nodeId, RpcError, silentLogger } from '../../src/base/index.js';
import { KvMachine, MetadataStore } from '../../src/metadata/index.js';
import type { HistoryOptions } from '../../src/metadata/store/history-compactor.js';
import { settleList } from '../../src/metadata/store/metadata-store.js';
import type {
  CommandSettle,
  Consistency,
  GroupId,
  LeadershipView,
  LogIndex,
  ProposeOptions,
  ReplicatedGroup,
  Term,
} from '../../src/raft/index.js';
import { testMetadataOptions } from './options.js';

/**
 * Directors that agree without Raft: one in-memory log, a leader that the test appoints, and members that it pauses and
 * partitions. Proposals are applied in the same event-loop iteration.
 */
export class FakeCluster {
  readonly clock: Clock;
  readonly members: FakeMember[] = [];
  readonly log: Uint8Array[] = [];
  term = 1;
  leader: FakeMember | undefined;
  private readonly history: Partial<HistoryOptions>;

  constructor(clock: Clock, history: Partial<HistoryOptions> = {}) {
    this.clock = clock;
    this.history = history;
  }

  /** Adds a member, which applies the log so far. The first one leads. */
  join(id: string): FakeMember {
    const member = new FakeMember(this, nodeId(id), this.history);
    this.members.push(member);
    if (this.members.length === 1) this.lead(member);
    else member.changed();
    return member;
  }

  /** Makes `member` the leader instead of the current one. */
  lead(member: FakeMember | undefined): void {
    this.leader = member;
    this.term += 1;
    this.changed();
  }

  changed(): void {
    for (const member of this.members) member.changed();
  }
}

/** One director of a {@link FakeCluster}. */
export class FakeMember implements ReplicatedGroup {
  readonly id = 0 as GroupId;
  readonly node: NodeId;
  readonly machine = new KvMachine(crc32);
  readonly store: MetadataStore;
  appliedIndex = 0 as LogIndex;
  leadership: LeadershipView = { term: 0 as Term, leader: undefined, isLeading: false };
  /** Number of commands that it has appended to the log as the leader. */
  proposals = 0;
  private readonly cluster: FakeCluster;
  private readonly listeners = new Set<(view: LeadershipView) => void>();
  private readonly waiting = new Set<() => void>();
  private isCutOff = false;
  private isPaused = false;
  private isSilent = false;
  private readonly swallowed: ((error: RpcError) => void)[] = [];

  constructor(cluster: FakeCluster, node: NodeId, history: Partial<HistoryOptions>) {
    this.cluster = cluster;
    this.node = node;
    const { clock } = cluster;
    this.store = new MetadataStore({
      group: this,
      machine: this.machine,
      clock,
      logger: silentLogger,
      ...testMetadataOptions(history),
    });
  }

  /** Partitions it from the other members. */
  cutOff(isCutOff: boolean): void {
    this.isCutOff = isCutOff;
    this.changed();
  }

  /** Stops it from applying further entries. */
  pause(isPaused: boolean): void {
    this.isPaused = isPaused;
    this.changed();
  }

  /** Makes it accept forwarded commands without replying. Waiting callers get an error when that ends. */
  swallows(isSilent: boolean): void {
    this.isSilent = isSilent;
    for (const reject of this.swallowed.splice(0)) reject(RpcError.of('PROPOSAL_UNKNOWN', 'no answer'));
  }

  async propose(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array> {
    await this.until(() => this.reaches !== undefined, options?.timeoutMs);
    const leader = this.reaches as FakeMember;
    if (leader !== this && leader.isSilent) {
      return await new Promise<Uint8Array>((_, reject) => leader.swallowed.push(reject));
    }
    if (leader !== this) return leader.store.serveForwarded(command, options, async (timed) => leader.append(timed));
    return this.append(command);
  }

  submit(command: Uint8Array, _options: ProposeOptions | undefined, settle: CommandSettle): void {
    if (this.cluster.leader !== this) settle.reject(RpcError.of('NOT_LEADER', 'it does not lead'));
    else settle.resolve(this.append(command));
  }

  submitAll(commands: Uint8Array, _count: number, options: ProposeOptions | undefined, settle: CommandSettle): void {
    const list = decodeByteList(commands) ?? [];
    void settleList(
      list.map((command) => new Promise((resolve, reject) => this.submit(command, options, { resolve, reject }))),
      settle,
    );
  }

  async readBarrier(consistency: Consistency, options?: { readonly timeoutMs?: number | undefined }): Promise<void> {
    if (consistency === 'eventual') return;
    await this.until(() => this.reaches !== undefined, options?.timeoutMs);
    const index = this.reaches?.appliedIndex ?? 0;
    await this.until(() => this.appliedIndex >= index, options?.timeoutMs);
  }

  onLeadership(listener: (view: LeadershipView) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Applies what it may apply, and calls its listeners. */
  changed(): void {
    this.applyNext();
    const { reaches } = this;
    const { leader } = this.leadership;
    this.leadership = { term: this.cluster.term as Term, leader: reaches?.node, isLeading: reaches === this };
    if (leader !== reaches?.node) for (const listener of [...this.listeners]) listener(this.leadership);
    for (const wake of [...this.waiting]) wake();
  }

  close(): void {
    this.store.close();
  }

  private get reaches(): FakeMember | undefined {
    const { leader } = this.cluster;
    if (leader === this) return this;
    return this.isCutOff || leader?.isCutOff === true ? undefined : leader;
  }

  private append(command: Uint8Array): Uint8Array {
    this.proposals += 1;
    this.cluster.log.push(command);
    const reply = this.applyNext();
    this.cluster.changed();
    return reply as Uint8Array;
  }

  /** @returns the last reply */
  private applyNext(): Uint8Array | undefined {
    let reply: Uint8Array | undefined;
    const { log } = this.cluster;
    while (!this.isPaused && (!this.isCutOff || this.cluster.leader === this) && this.appliedIndex < log.length) {
      const command = log[this.appliedIndex] as Uint8Array;
      this.appliedIndex = (this.appliedIndex + 1) as LogIndex;
      [reply] = this.machine.apply(this.appliedIndex, [command]);
    }
    return reply;
  }

  private until(condition: () => boolean, timeoutMs = 10_000): Promise<void> {
    if (condition()) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const wake = (): void => {
        if (!condition()) return;
        this.waiting.delete(wake);
        timer.cancel();
        resolve();
      };
      const timer = this.cluster.clock.setTimer(timeoutMs, () => {
        this.waiting.delete(wake);
        reject(RpcError.of('NO_LEADER', 'no leader in time'));
      });
      this.waiting.add(wake);
    });
  }
}
