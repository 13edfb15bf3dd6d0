import {
  assert,
  type Clock,
  FixedQueue,
  isTransient,
  LIMITS,
  type Logger,
  RpcError,
  type Timer,
} from '../../../base/index.js';
import type { SessionStamp } from '../../protocol/command.js';
import { COMMAND_RETRIES, type RunCommand } from './command-reply.js';

export interface SessionManagerDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly run: RunCommand;
}

/** A command that needs a session. */
export interface SessionUser {
  /** The command has stopped waiting. */
  readonly ended: boolean;
  /** The session has a slot for the command. */
  admitted(session: ClientSession, sequence: number): void;
  /** No session could be obtained for the command. */
  rejected(error: RpcError): void;
}

/**
 * Manages the session of a client, in which each write is executed exactly once despite retries (Raft dissertation,
 * section 6.3). The session is granted with the first write, kept alive while there are writes, and revoked after a
 * long idle period.
 */
export class SessionManager {
  private readonly deps: SessionManagerDependencies;
  private readonly waiting = new FixedQueue<SessionUser>();
  private current: ClientSession | undefined;
  private granting = false;
  private closed = false;
  private usedAtMs = 0;
  private timer: Timer | undefined;

  constructor(deps: SessionManagerDependencies) {
    this.deps = deps;
  }

  /** Admits `user` as soon as a session has a free slot, synchronously if possible. */
  enter(user: SessionUser): void {
    const { current } = this;
    if (this.closed) user.rejected(RpcError.of('CLOSED', 'the metadata client was closed'));
    else if (current === undefined || current.isFull || this.waiting.length > 0) {
      this.waiting.push(user);
      if (current === undefined) void this.grant();
    } else user.admitted(current, current.allocateSequence());
  }

  /** Ends a command that has received its reply or has been abandoned. */
  leave(session: ClientSession, sequence: number): void {
    session.finish(sequence);
    if (this.waiting.length > 0) this.admit();
  }

  /** Drops a session that has expired in the cluster. Later writes get a new one. */
  expired(session: ClientSession): void {
    if (this.current !== session) return;
    this.current = undefined;
    this.timer?.cancel();
    this.deps.logger.warn({ session: session.id }, 'the metadata session has expired');
    if (this.waiting.length > 0) void this.grant();
  }

  /** Rejects all waiting commands and revokes the session, which takes `timeoutMs` at most. */
  async close(timeoutMs: number): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.timer?.cancel();
    this.rejectAll(RpcError.of('CLOSED', 'the metadata client was closed'));
    await this.revoke(timeoutMs);
  }

  private async grant(): Promise<void> {
    if (this.granting) return;
    this.granting = true;
    try {
      while (this.current === undefined && this.waiting.length > 0 && !this.closed) await this.grantOnce();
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
      this.dropEnded();
      // Commands with time left keep waiting. The others have already timed out.
      if (!isTransient(error, COMMAND_RETRIES.exceptions)) this.rejectAll(error);
    }
  }

  private admit(): void {
    const { current } = this;
    while (current !== undefined && !current.isFull) {
      const user = this.waiting.shift();
      if (user === undefined) return;
      if (!user.ended) user.admitted(current, current.allocateSequence());
    }
  }

  private dropEnded(): void {
    while (this.waiting.peek()?.ended === true) this.waiting.shift();
  }

  private rejectAll(error: RpcError): void {
    for (let user = this.waiting.shift(); user !== undefined; user = this.waiting.shift()) {
      if (!user.ended) user.rejected(error);
    }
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
    }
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
const IDLE_MS = 600_000;

/** Maximum number of in-flight commands. The store accepts no more unacknowledged ones. */
const WINDOW = LIMITS.kvSessionCommandsMax;
