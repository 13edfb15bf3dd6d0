import { assert, type Clock, isTransient, LIMITS, type Logger, RpcError, type Timer } from '../../../base/index.js';
import type { WritePriority } from '../../../raft/index.js';
import type { LeaderView } from '../../backend.js';
import type { SessionStamp } from '../../protocol/command.js';
import { COMMAND_RETRIES, type RunCommand } from './command-reply.js';
import { type QueuedWrite, WriteQueue } from './write-queue.js';

export interface SessionManagerDependencies {
  readonly backend: LeaderView;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly run: RunCommand;
}

/**
 * Manages the session of a client, in which each write is executed exactly once despite retries (Raft dissertation,
 * section 6.3). The session is granted with the first write, kept alive while there are writes, and revoked after a
 * long idle period.
 */
export class SessionManager {
  private readonly deps: SessionManagerDependencies;
  /** High-priority writes get free slots first, so that a client's backlog does not delay its locks. */
  private readonly high: WriteQueue;
  private readonly others: WriteQueue;
  private current: ClientSession | undefined;
  private granting = false;
  private closed = false;
  private usedAtMs = 0;
  private timer: Timer | undefined;

  constructor(deps: SessionManagerDependencies) {
    this.deps = deps;
    this.high = new WriteQueue(deps.clock, deps.backend);
    this.others = new WriteQueue(deps.clock, deps.backend);
  }

  /** Whether there is a session that accepts another write. */
  get hasSlot(): boolean {
    return this.current?.isFull === false;
  }

  /** The session of a write that is being admitted. */
  get session(): ClientSession {
    assert(this.current !== undefined, 'a session for an admitted write');
    return this.current;
  }

  queueOf(priority: WritePriority): WriteQueue {
    return priority === 'high' ? this.high : this.others;
  }

  /** Adds a write to its queue, and obtains a session if there is none. */
  enter(write: QueuedWrite, priority: WritePriority, nowMs: number): void {
    if (this.closed) {
      write.rejected(RpcError.of('CLOSED', 'the metadata client was closed'));
      return;
    }
    this.queueOf(priority).enter(write, nowMs);
    this.ensureSession();
  }

  /** Obtains a session for the waiting writes if there is none. */
  ensureSession(): void {
    if (this.closed) this.rejectAll(RpcError.of('CLOSED', 'the metadata client was closed'));
    else if (this.current === undefined) void this.grant();
  }

  /** Ends a command that has received its reply or has been abandoned. */
  leave(session: ClientSession, sequence: number): void {
    session.finish(sequence);
    this.admit();
  }

  /** Drops a session that has expired in the cluster. */
  expired(session: ClientSession): void {
    if (this.current !== session) return;
    this.deps.logger.warn({ session: session.id }, 'the metadata session has expired');
    this.drop();
  }

  /** Stops using the session. The waiting writes and later ones get a new one. */
  drop(): void {
    this.current = undefined;
    this.timer?.cancel();
    if (this.hasWaiting) void this.grant();
  }

  /** Sends or rejects all waiting commands and revokes the session, which takes `timeoutMs` at most. */
  async close(timeoutMs: number): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.timer?.cancel();
    this.high.close();
    this.others.close();
    await this.revoke(timeoutMs);
  }

  private async grant(): Promise<void> {
    if (this.granting) return;
    this.granting = true;
    try {
      while (this.current === undefined && this.hasWaiting && !this.closed) await this.grantOnce();
    } finally {
      this.granting = false;
    }
  }

  private async grantOnce(): Promise<void> {
    try {
      const { answer } = await this.deps.run({ type: 'grantLease', ttlMs: TTL_MS, nowMs: 0 }, GRANT_TIMEOUT_MS);
      this.current = new ClientSession(answer.lease);
      if (this.closed) return;
      this.usedAtMs = this.deps.clock.nowMs();
      this.arm();
      this.admit();
    } catch (thrown) {
      const error = RpcError.from(thrown);
      // Commands with time left keep waiting. The others have already timed out.
      if (!isTransient(error, COMMAND_RETRIES.exceptions)) this.rejectAll(error);
    }
  }

  private get hasWaiting(): boolean {
    return !this.high.isEmpty || !this.others.isEmpty;
  }

  private admit(): void {
    this.high.advance();
    this.others.advance();
  }

  private rejectAll(error: RpcError): void {
    this.high.rejectAll(error);
    this.others.rejectAll(error);
  }

  private arm(): void {
    this.timer = this.deps.clock.setTimer(TTL_MS / 3, () => void this.renew(), { unref: true });
  }

  private async renew(): Promise<void> {
    const { clock } = this.deps;
    const { current } = this;
    if (current === undefined) return;
    if (current.hasBeenUsed()) this.usedAtMs = clock.nowMs();
    if (clock.nowMs() - this.usedAtMs >= IDLE_MS) {
      await this.revoke(TTL_MS);
      return;
    }
    try {
      await this.deps.run({ type: 'keepAlive', lease: current.id, nowMs: 0 }, TTL_MS / 3);
    } catch (thrown) {
      if (RpcError.from(thrown).reason === 'KV_LEASE_UNKNOWN') this.expired(current);
    }
    if (this.current === current && !this.closed) this.arm();
  }

  private async revoke(timeoutMs: number): Promise<void> {
    const { current } = this;
    this.current = undefined;
    if (current === undefined) return;
    await this.deps.run({ type: 'revokeLease', lease: current.id }, timeoutMs).catch(() => undefined);
  }
}

/** One session. It assigns sequence numbers to commands and tracks the number up to which all have ended. */
export class ClientSession {
  readonly id: number;
  /** All commands up to this one have ended. */
  private floor = 0;
  private next = 1;
  private nextAtLastCheck = 1;
  /** Which commands above `floor` have ended, by their number modulo the window. */
  private readonly finished = new Uint8Array(WINDOW);
  /** What waits for `floor` to reach a number. */
  private readonly onFloor = new Map<number, () => void>();

  constructor(id: number) {
    this.id = id;
  }

  /** Another command has to wait until the oldest one has ended. */
  get isFull(): boolean {
    return this.next - this.floor > WINDOW;
  }

  allocateSequence(): number {
    assert(!this.isFull, 'a free slot in the window');
    this.next += 1;
    return this.next - 1;
  }

  stamp(sequence: number): SessionStamp {
    return { id: this.id, sequence, acknowledged: this.floor };
  }

  finish(sequence: number): void {
    this.finished[sequence % WINDOW] = 1;
    while (this.finished[(this.floor + 1) % WINDOW] === 1) {
      this.floor += 1;
      this.finished[this.floor % WINDOW] = 0;
      const listener = this.onFloor.get(this.floor);
      this.onFloor.delete(this.floor);
      listener?.();
    }
  }

  /** Calls `listener` once the stamps acknowledge an unfinished command. A store that has applied such a stamp rejects the command. */
  whenAcknowledged(sequence: number, listener: () => void): void {
    this.onFloor.set(sequence, listener);
  }

  /** Whether there was a command since the last call of this method, or one has not ended yet. */
  hasBeenUsed(): boolean {
    const used = this.next !== this.nextAtLastCheck || this.floor + 1 !== this.next;
    this.nextAtLastCheck = this.next;
    return used;
  }
}

/** A client that is disconnected for longer can no longer find out whether its unanswered writes were executed. */
const TTL_MS = 60_000;
const GRANT_TIMEOUT_MS = 10_000;
/** A session without writes for this long is revoked, because each renewal is a write to the log. */
const IDLE_MS = 600_000;

/** Maximum number of in-flight commands. The store accepts no more unacknowledged ones. */
const WINDOW = LIMITS.kvSessionCommandsMax;
