import { FlotillaError, type Prng, type RpcError } from '../../../src/base/index.js';
import type { Restored } from '../../../src/raft/core/effects.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import type { RaftCore } from '../../../src/raft/core/raft-core.js';
import type { MemberId } from '../../../src/raft/index.js';
import { SafetyViolation } from './sim-checks.js';
import { startDirect } from './sim-direct.js';
import type { EngineParts, SimEngine } from './sim-engine.js';
import { startGroup } from './sim-group.js';
import type { SimHost } from './sim-host.js';
import { SimProcess } from './sim-process.js';
import type { Answer, Question } from './sim-requests.js';
import { SimStorage } from './sim-storage.js';

/** One member with its process, its disk and its clock, across restarts. */
export class SimMember {
  readonly id: MemberId;
  /** Its machine. */
  readonly node: string;
  readonly process: SimProcess;
  readonly storage: SimStorage;
  /** The core of the member's current or last incarnation. */
  core: RaftCore | undefined;
  private engine: SimEngine | undefined;
  /** Its disk is unusable, so it will not return under this id. */
  isLost = false;
  private readonly host: SimHost;
  private readonly random: Prng;
  private readonly initialState: Restored | undefined;
  private readonly clockRate: number;
  private readonly clockOffsetMs: number;
  private isReady = false;
  private receiving: { readonly untilMs: number } | undefined;

  constructor(host: SimHost, id: MemberId, node: string, initialState: Restored | undefined) {
    this.host = host;
    this.id = id;
    this.node = node;
    this.initialState = initialState;
    this.process = new SimProcess(host.events);
    this.random = host.random.fork(`member ${id} on ${node}`);
    this.storage = new SimStorage(this.process, this.random.fork('disk'), host.counts, () => host.diskDelayMs());
    this.clockRate = 1 + this.random.float() * (host.options.clockDriftMax - 1) * 0.99;
    this.clockOffsetMs = this.random.float() * 10_000;
  }

  /** The member's own monotonic clock, which runs at its own rate. */
  get nowMs(): number {
    return this.clockOffsetMs + this.host.events.nowMs * this.clockRate;
  }

  /** Started and running. */
  get isLive(): boolean {
    return this.process.isUp && this.isReady;
  }

  get isLeading(): boolean {
    return this.isLive && this.core?.status().role === 'leader';
  }

  /** What its state machine has applied. */
  get appliedIndex(): number {
    return this.engine?.appliedIndex ?? 0;
  }

  stateHash(): string {
    return this.engine?.stateHash() ?? '';
  }

  start(): void {
    this.process.begin();
    this.host.counts.starts += 1;
    this.host.events.track(this.boot(this.process.life));
  }

  /** Simulates a power failure or a process crash. After a process crash, the page cache keeps what was written. */
  crash(kind: 'power' | 'process' = 'power'): void {
    if (kind === 'power') this.storage.disk.crash();
    else this.storage.disk.kill();
    this.process.end();
    this.isReady = false;
    this.receiving = undefined;
  }

  receive(from: MemberId, message: RaftMessage): void {
    if (this.isReady) this.engine?.receive(from, message);
  }

  alive(from: MemberId, epoch: number): void {
    if (this.isReady) this.engine?.alive(from, epoch);
  }

  ask(question: Question, answer: (answer: Answer) => void): void {
    if (this.isReady) this.engine?.ask(question, answer);
  }

  proposeHere(command: Uint8Array, settle: (settled: Uint8Array | RpcError) => void): void {
    if (this.isReady) this.engine?.proposeHere(command, settle);
  }

  /** Appends a filler command if this member is the leader. The caller must pump. */
  propose(): boolean {
    return this.isReady && this.engine?.propose() === true;
  }

  /** A read that only the checks use. */
  probe(mode: 'lease' | 'linearizable'): void {
    this.ask({ type: 'read', mode, key: 'noise' }, () => undefined);
  }

  snapshot(keep: number): void {
    if (this.isReady) this.engine?.snapshot(keep);
  }

  /** Decides who may send a snapshot now: one sender at a time, for a limited time. */
  receiveSnapshot(forMs: number): object | undefined {
    const { nowMs } = this.host.events;
    if (this.receiving !== undefined && this.receiving.untilMs > nowMs) return undefined;
    this.receiving = { untilMs: nowMs + forMs };
    return this.receiving;
  }

  isReceiving(ticket: object): boolean {
    return this.receiving === ticket;
  }

  endReceiving(ticket: object): void {
    if (this.receiving === ticket) this.receiving = undefined;
  }

  /** Executes the core's pending effects. */
  pump(): void {
    if (this.isReady) this.engine?.pump();
  }

  private async boot(life: number): Promise<void> {
    const isAlive = () => this.process.life === life;
    try {
      await this.storage.suffer();
      const engine = await (this.host.hasGroups ? startGroup : startDirect)(this.partsOf(isAlive));
      if (isAlive()) this.run(engine);
    } catch (error) {
      if (isAlive()) this.notStarted(error);
    }
  }

  private run(engine: SimEngine): void {
    if (this.storage.mustReject) throw new SafetyViolation(`member ${this.id} starts from a damaged log`);
    this.engine = engine;
    this.core = engine.core;
    this.isReady = true;
    engine.pump();
  }

  private partsOf(isAlive: () => boolean): EngineParts {
    const { id, node, host, process, storage, initialState, clockRate } = this;
    return {
      id,
      node,
      host,
      process,
      storage,
      initialState,
      random: this.random.fork(`life ${process.life}`),
      nowMs: () => this.nowMs,
      worldMsUntil: (localMs) => (localMs - this.nowMs) / clockRate,
      isAlive,
      fail: () => this.fail(),
    };
  }

  private notStarted(error: unknown): void {
    if (!(error instanceof FlotillaError)) throw error;
    this.crash();
    if (error.code === 'DISK_FAILED' || error.code === 'DISK_FULL') {
      this.host.diskFailed(this.id);
      return;
    }
    if (!this.storage.wasHarmed) throw new SafetyViolation(`member ${this.id} refuses a good disk: ${error.message}`);
    this.isLost = true;
    this.host.lost(this.id);
  }

  /** A disk error ends the process, because nothing more may be acknowledged. */
  private fail(): void {
    this.crash(this.random.chance(0.5) ? 'power' : 'process');
    this.host.diskFailed(this.id);
  }
}
