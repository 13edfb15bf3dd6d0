import { LIMITS, onAbort, type RpcError, type Timer } from '../base/index.js';
import { chainOf } from '../client/index.js';
import { type CallContext, callOf } from '../rpc/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { PartitionSettings } from './api.js';

export interface PartitionCall {
  readonly context: CallContext;
  readonly isStream: boolean;
  /** Whether it is a stream that its caller continues at the next owner, so that a move need not wait for it. */
  readonly isResumable: boolean;
}

/** The partition of a {@link RunningCalls}. */
export interface CallsOwner {
  readonly number: number;
  /** Called when a move has nothing more to wait for. */
  close(): void;
  /** Called when {@link RunningCalls.isBusy} has changed. */
  onBusyChange(): void;
}

/**
 * The calls of an open partition, and how a move waits for them without failing any:
 *
 * ```text
 *            leave               the calls that were          no call
 *  serving ---------> leaving ---- running have ended ---> finishing ------> ended
 *     ^                  | moveWaitMs                          | moveWaitMs
 *     |                  v                                     |
 *     +------------- postponed <-------------------------------+
 *      the awaited calls have ended
 * ```
 *
 * While `leaving`, only new streams are held back, so that one long call does not block the short ones. While `finishing`, all
 * new calls are. A move with a deadline is never postponed, and enters `finishing` at the latest `moveWaitMs` before it.
 */
export class RunningCalls {
  private phase: 'serving' | 'leaving' | 'finishing' | 'postponed' | 'ended' = 'serving';
  private readonly running = new Set<PartitionCall>();
  /** The calls whose end ends the phase. */
  private awaited = new Set<PartitionCall>();
  private readonly idle = Promise.withResolvers<void>();
  /** When the move must have ended, if it cannot be postponed. */
  private endMs: number | undefined;
  private timer: Timer | undefined;
  private readonly owner: CallsOwner;
  private readonly worker: WorkerHost;
  private readonly settings: PartitionSettings;

  constructor(owner: CallsOwner, worker: WorkerHost, settings: PartitionSettings) {
    this.owner = owner;
    this.worker = worker;
    this.settings = settings;
  }

  /** Whether calls have postponed a move, and are still running. */
  get isBusy(): boolean {
    return this.phase === 'postponed';
  }

  /**
   * Whether a call runs here, instead of waiting for the next owner.
   *
   * @param mustMoveSoon whether the worker is draining, so that a new stream might not have the time to end
   */
  accepts(call: PartitionCall, mustMoveSoon: boolean): boolean {
    switch (this.phase) {
      case 'serving':
      case 'postponed':
        return !mustMoveSoon || !call.isStream || call.isResumable || depthOf(call) > 0;
      case 'leaving':
        return !call.isStream || call.isResumable || this.mayBeAwaited(call);
      case 'finishing':
        return this.mayBeAwaited(call);
      case 'ended':
        return false;
    }
  }

  add(call: PartitionCall): void {
    this.running.add(call);
    if (this.phase === 'finishing') this.awaitCall(call);
  }

  /** Idempotent. */
  delete(call: PartitionCall): void {
    this.running.delete(call);
    if (this.awaited.delete(call)) this.advance();
  }

  /**
   * Begins a move, and aborts the `drainSignal` of the streams that it waits for.
   *
   * @param endMs the deadline of a move that cannot be postponed
   */
  leave(why: RpcError, endMs: number | undefined): void {
    const isNewDeadline = endMs !== this.endMs;
    this.endMs = endMs;
    if (this.phase === 'serving' || (this.phase === 'postponed' && endMs !== undefined)) {
      for (const { context, isStream } of this.running) if (isStream) callOf(context)?.askToFinish?.(why);
      this.enter('leaving');
    } else if (isNewDeadline) this.limitPhase();
  }

  /** Reverses {@link leave}, unless it is too late. */
  stay(): void {
    if (this.phase !== 'leaving' && this.phase !== 'finishing') return;
    this.timer?.cancel();
    this.phase = 'serving';
    this.awaited.clear();
  }

  stopStreams(error: RpcError): void {
    const streams = [...this.running].filter(({ isStream }) => isStream);
    if (streams.length > 0)
      this.log('warn', 'the streams of a partition are cut, because the drain is about to time out', streams);
    for (const { context } of streams) callOf(context)?.stop?.(error);
  }

  /** Fails the calls that are still running, and accepts no more. Resolves when their handlers have ended. */
  end(error: RpcError): Promise<void> {
    if (this.phase !== 'ended') {
      this.enter('ended');
      for (const { context } of this.running) callOf(context)?.stop?.(error);
    }
    return this.idle.promise;
  }

  private enter(phase: 'leaving' | 'finishing' | 'ended'): void {
    this.phase = phase;
    this.limitPhase();
    this.awaited = new Set();
    for (const call of this.running) this.awaitCall(call);
    this.advance();
  }

  private limitPhase(): void {
    const { phase, endMs } = this;
    const { clock } = this.worker;
    const { moveWaitMs } = this.settings;
    this.timer?.cancel();
    if (endMs === undefined && (phase === 'leaving' || phase === 'finishing')) {
      this.timer = clock.setTimer(moveWaitMs, () => this.postpone(), { unref: true });
    } else if (endMs !== undefined && phase === 'leaving') {
      const waitMs = Math.max(0, endMs - moveWaitMs - clock.nowMs());
      this.timer = clock.setTimer(waitMs, () => this.enter('finishing'), { unref: true });
    }
  }

  private advance(): void {
    if (this.awaited.size > 0) return;
    if (this.phase === 'leaving') this.enter('finishing');
    else if (this.phase === 'finishing') this.owner.close();
    else if (this.phase === 'ended') this.idle.resolve();
    else {
      this.phase = 'serving';
      this.owner.onBusyChange();
    }
  }

  private postpone(): void {
    this.log('info', 'a partition does not move yet, because its calls have outlasted moveWaitMs', this.awaited);
    this.phase = 'postponed';
    this.owner.onBusyChange();
  }

  private log(level: 'info' | 'warn', message: string, calls: Iterable<PartitionCall>): void {
    const methods = new Set([...calls].map(({ context }) => context.method));
    this.worker.logger[level]({ partition: this.owner.number, methods: [...methods] }, message);
  }

  /** A handler that ignores the end of its call must not hold the partition for ever. */
  private awaitCall(call: PartitionCall): void {
    if (call.isResumable && this.phase !== 'ended') return;
    this.awaited.add(call);
    const graceMs = call.isStream ? LIMITS.streamHandlerGraceMs : this.settings.hookTimeoutMs;
    const abandonLater = (): void => void this.worker.clock.setTimer(graceMs, () => this.delete(call), { unref: true });
    const { signal } = call.context;
    if (signal.aborted) abandonLater();
    else onAbort(signal, abandonLater);
  }

  /**
   * Whether an awaited call may be waiting for this one, perhaps by way of another moving partition, and would deadlock without
   * it. Only a call that is nested more deeply can be such a one. A steady flow of them thus cannot block the move.
   */
  private mayBeAwaited(call: PartitionCall): boolean {
    const depth = depthOf(call);
    return depth > 0 && this.awaited.values().some((awaited) => depthOf(awaited) < depth);
  }
}

/** The number of partitions and actors whose running calls wait for a call. */
function depthOf({ context }: PartitionCall): number {
  return chainOf(context).length;
}
