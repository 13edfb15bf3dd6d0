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
  /** The command no longer waits. */
  readonly ended: boolean;
  /** The session has a slot for the command. */
  admitted(session: ClientSession, sequence: number): void;
  /** There is no session for the command. */
  refused(error: RpcError): void;
}

/**
 * Manages the session of a client, in which each write is executed once however often it is sent (Raft dissertation,
 * section 6.3). The session is granted with the first write, kept alive while there are writes, and revoked after a
 * long pause.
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

  /** Admits `user` as soon as there is a session with room for it, if possible at once. */
  enter(user: SessionUser): void {
    const { current } = this;
    if (this.closed) user.refused(RpcError.of('CLOSED', 'the metadata client was closed'));
    else if (current === undefined || current.isFull || this.waiting.length > 0) {
      this.waiting.push(user);
      if (current === undefined) void this.grant();
    } else user.admitted(current, current.allocateSequence());
  }

  /** Ends a command, because it has its answer or nobody waits for it any more. */
  leave(session: ClientSession, sequence: number): void {
    session.finish(sequence);
    if (this.waiting.length > 0) this.admit();
  }

  /** Drops a session that the cluster does not know any more. Later writes get another one. */
  expired(session: ClientSession): void {
    if (this.current !== session) return;
    this.current = undefined;
    this.timer?.cancel();
    this.deps.logger.warn({ session: session.id }, 'the metadata session has expired');
    if (this.waiting.length > 0) void this.grant();
  }

  /** Refuses all waiting commands and revokes the session, which takes `timeoutMs` at most. */
  async close(timeoutMs: number): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    this.timer?.cancel();
    this.refuseAll(RpcError.of('CLOSED', 'the metadata client was closed'));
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
      // Commands that have time left go on waiting. The others have ended by themselves.
      if (!isTransient(error, COMMAND_RETRIES.exceptions)) this.refuseAll(error);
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

  private refuseAll(error: RpcError): void {
    for (let user = this.waiting.shift(); user !== undefined; user = this.waiting.shift()) {
      if (!user.ended) user.refused(error);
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

/** One session. It numbers the commands, and knows up to which number all of them have ended. */
export class ClientSession {
  readonly id: number;
  /** All commands up to this one have ended. */
  private floor = 0;
  private next = 1;
  private nextWhenChecked = 1;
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
    const used = this.next !== this.nextWhenChecked || this.floor + 1 !== this.next;
    this.nextWhenChecked = this.next;
    return used;
  }
}

/** A client that is cut off for longer cannot find out any more whether its unanswered writes were executed. */
const TTL_MS = 60_000;
const GRANT_TIMEOUT_MS = 10_000;
const IDLE_MS = 600_000;

/** Maximum number of unfinished commands. The store accepts no more beyond what is acknowledged. */
const WINDOW = LIMITS.kvSessionCommandsMax;
