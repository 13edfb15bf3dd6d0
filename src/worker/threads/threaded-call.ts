import { MessageChannel } from 'node:worker_threads';
import { type Clock, type Logger, messageOf, stallTolerantTimer, type Timer } from '../../base/index.js';
import type { CallContext } from '../../rpc/index.js';
import type { Handle } from './handler-thread.js';
import { ThreadChannel, type ThreadPort } from './thread-channel.js';
import { contextParts } from './thread-context.js';

export interface CallHost {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly graceMs: number;
  /** Passes the channel to a thread. Rejects when the thread crashes, or is terminated by `kill`. */
  run(channel: ThreadPort, begun: Int32Array, kill: AbortSignal): Promise<unknown>;
  /** Aborts the `kill` signal of a task. Returns false if the task had no thread yet. */
  terminate(kill: AbortController): boolean;
}

/** The main thread's side of a call whose handler runs in a thread. */
export class ThreadedCall {
  private readonly host: CallHost;
  private readonly context: CallContext;
  private channel: ThreadChannel;
  private readonly kill = new AbortController();
  private readonly begun = sharedInteger();
  private state: 'waiting' | 'running' | 'over' = 'waiting';
  private grace: Timer | undefined;
  private wasResubmitted = false;

  /** @throws RpcError when the call is cancelled already */
  constructor(host: CallHost, context: CallContext) {
    context.signal.throwIfAborted();
    this.host = host;
    this.context = context;
    this.channel = this.submit();
    context.signal.addEventListener('abort', this.onCancel);
  }

  /** Waits for a thread and runs the handler. Resolves with its output, or its stream of outputs. */
  async start(service: string, method: string, input: unknown): Promise<unknown> {
    // The first channel fails when the call has moved to another thread.
    const handle = (await this.channel.offered.catch(() => this.channel.offered)) as Handle;
    this.state = 'running';
    return await handle(service, method, input, contextParts(this.context));
  }

  /** Frees the thread. Call it when the handler has ended. */
  end(): void {
    this.channel.close();
    // Code that the handler has left running may block the thread from noticing.
    this.startGrace(GRACE_MS_MIN);
  }

  private submit(): ThreadChannel {
    const { port1, port2 } = new MessageChannel();
    const posted = sharedInteger();
    const task = this.host.run({ port: port2, posted }, this.begun, this.kill.signal);
    task.then(() => this.onTaskEnded(), this.onThreadLost);
    return new ThreadChannel({ port: port1, posted }, 'main');
  }

  private readonly onCancel = (): void => {
    if (this.state === 'waiting') this.channel.close(this.context.signal.reason);
    this.startGrace(this.state === 'waiting' ? GRACE_MS_MIN : 0);
  };

  private startGrace(minMs: number): void {
    const { clock, graceMs } = this.host;
    if (this.state !== 'over') this.grace ??= stallTolerantTimer(clock, Math.max(minMs, graceMs), this.endGrace);
  }

  private readonly endGrace = (): void => {
    // A thread that is loading the module is left alone, because its replacement would have to start again. One that has
    // not even begun the task is blocked by code that an earlier handler has left running.
    if (this.state === 'waiting' && Atomics.load(this.begun, 0) === 1) return;
    if (!this.host.terminate(this.kill)) return;
    this.host.logger.warn(
      { method: this.context.method, graceMs: this.host.graceMs },
      'replacing a thread that is still busy after its call has ended: check context.signal in the handler',
    );
  };

  private readonly onThreadLost = (cause: unknown): void => {
    const { method, signal } = this.context;
    if (!this.wasResubmitted && !signal.aborted && Atomics.load(this.begun, 0) === 0) {
      // The cause is code that an earlier handler has left running.
      this.host.logger.error({ err: cause }, 'an idle thread has crashed');
      this.wasResubmitted = true;
      const lost = this.channel;
      this.channel = this.submit();
      lost.close();
      return;
    }
    this.onTaskEnded();
    // The reply may have been posted just before the crash.
    this.channel.readMessages();
    const crash = new Error(`the thread that ran ${method} has crashed: ${messageOf(cause)}`, { cause });
    this.channel.close(signal.aborted ? signal.reason : crash);
  };

  private onTaskEnded(): void {
    this.state = 'over';
    this.grace?.cancel();
    this.context.signal.removeEventListener('abort', this.onCancel);
  }
}

function sharedInteger(): Int32Array {
  return new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
}

/** Minimum time that a thread without a running handler has to notice the end of its call, however small `graceMs` is. */
const GRACE_MS_MIN = 2_000;
