import { type Clock, Denque, RpcError, type Timer } from '../../base/index.js';
import type { CommandSettle, ProposeOptions } from '../../raft/index.js';

export type WriteOptions = ProposeOptions & { readonly timeoutMs: number };
type Propose = (request: Uint8Array, options: WriteOptions, settle: CommandSettle) => void;

/**
 * Limits the bytes that one user has proposed and that are not applied yet. Its further writes wait here, in order. The
 * leader's queue is shared and ordered by a priority that users choose, so one user's backlog there would delay or
 * reject the writes of all others, and the lease renewals of workers.
 *
 * Each priority has a separate window, so that a user's import does not delay its own locks.
 */
export class WriteWindows {
  private readonly clock: Clock;
  private readonly windowBytes: number;
  private readonly byPriority: Record<NonNullable<ProposeOptions['priority']>, Map<string, WriteWindow>> = {
    urgent: new Map(),
    high: new Map(),
    normal: new Map(),
    low: new Map(),
  };

  /** @param uncommittedBytesMax the option `raft.uncommittedBytesMax` */
  constructor(clock: Clock, uncommittedBytesMax: number) {
    this.clock = clock;
    this.windowBytes = uncommittedBytesMax * WINDOW_SHARE;
  }

  /** Calls `propose` when the user's window allows it, or rejects with `PROPOSALS_FULL`. */
  submit(user: string, propose: Propose, request: Uint8Array, options: WriteOptions, settle: CommandSettle): void {
    const windows = this.byPriority[options.priority ?? 'normal'];
    let window = windows.get(user);
    if (window === undefined) {
      window = new WriteWindow(this.clock, this.windowBytes, () => windows.delete(user));
      windows.set(user, window);
    }
    window.submit(propose, request, options, settle);
  }
}

class WriteWindow {
  private readonly clock: Clock;
  private readonly bytesMax: number;
  private readonly onIdle: () => void;
  private readonly waiting = new Denque<WaitingWrite>();
  private proposedBytes = 0;
  /** Includes writes that have timed out, which stay in memory until they reach the front. */
  private waitingBytes = 0;
  private isAdvancing = false;

  constructor(clock: Clock, bytesMax: number, onIdle: () => void) {
    this.bytesMax = bytesMax;
    this.clock = clock;
    this.onIdle = onIdle;
  }

  submit(propose: Propose, request: Uint8Array, options: WriteOptions, settle: CommandSettle): void {
    if (this.proposedBytes < this.bytesMax && this.waiting.length === 0) this.start(propose, request, options, settle);
    else if (this.waitingBytes >= WAITING_BYTES_MAX) {
      settle.reject(RpcError.of('PROPOSALS_FULL', `${this.waitingBytes} bytes of this user's commands are waiting`));
    } else {
      const expire = (): void => {
        write.isExpired = true;
        settle.reject(RpcError.of('PROPOSALS_FULL', 'the command timed out behind earlier commands of this user'));
      };
      const timer = this.clock.setTimer(options.timeoutMs, expire, { unref: true });
      const endMs = this.clock.nowMs() + options.timeoutMs;
      const write: WaitingWrite = { propose, request, options, settle, endMs, timer, isExpired: false };
      this.waitingBytes += costOf(request);
      this.waiting.push(write);
    }
  }

  /** @param isPending whether the write may still be in the leader's log, which a short timeout must not hide */
  release(bytes: number, isPending: boolean): void {
    if (isPending) {
      this.clock.setTimer(PENDING_MS, () => this.release(bytes, false), { unref: true });
      return;
    }
    this.proposedBytes -= bytes;
    // A write that is rejected immediately is released during the loop.
    if (this.isAdvancing) return;
    this.isAdvancing = true;
    while (this.waiting.length > 0 && this.proposedBytes < this.bytesMax) {
      const { propose, request, options, settle, endMs, timer, isExpired } = this.waiting.shift() as WaitingWrite;
      this.waitingBytes -= costOf(request);
      timer.cancel();
      const timeoutMs = Math.max(1, endMs - this.clock.nowMs());
      if (!isExpired) this.start(propose, request, { ...options, timeoutMs }, settle);
    }
    this.isAdvancing = false;
    if (this.proposedBytes === 0) this.onIdle();
  }

  private start(propose: Propose, request: Uint8Array, options: WriteOptions, settle: CommandSettle): void {
    const bytes = costOf(request);
    this.proposedBytes += bytes;
    propose(request, options, new ProposedWrite(this, bytes, settle));
  }
}

class ProposedWrite implements CommandSettle {
  private readonly window: WriteWindow;
  private readonly bytes: number;
  private readonly settle: CommandSettle;

  constructor(window: WriteWindow, bytes: number, settle: CommandSettle) {
    this.window = window;
    this.bytes = bytes;
    this.settle = settle;
  }

  resolve(reply: Uint8Array): void {
    this.settle.resolve(reply);
    this.window.release(this.bytes, false);
  }

  reject(error: RpcError): void {
    this.settle.reject(error);
    this.window.release(this.bytes, error.maybeExecuted);
  }
}

interface WaitingWrite {
  readonly propose: Propose;
  readonly request: Uint8Array;
  readonly options: WriteOptions;
  readonly settle: CommandSettle;
  readonly endMs: number;
  readonly timer: Timer;
  isExpired: boolean;
}

function costOf(request: Uint8Array): number {
  return request.length + OVERHEAD_BYTES;
}

/** Small, because a user has a window at every director. */
const WINDOW_SHARE = 1 / 8;
const WAITING_BYTES_MAX = 128 * 1024 * 1024;
const OVERHEAD_BYTES = 128;
const PENDING_MS = 1_000;
