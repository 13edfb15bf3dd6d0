import { pause, RpcError } from '../../base/index.js';
import { NO_KEY } from '../fairness-key.js';
import { throwIfRevoked } from './call-context.js';
import type { ConnectionCalls } from './connection-calls.js';
import { handlerError } from './handler-error.js';
import { HandlerOutput } from './handler-output.js';
import type { JobCall } from './job-call.js';
import { recordEnd, recordStart } from './outcome.js';
import { checkInput, checkOutput } from './schemas.js';
import type { ServerCall } from './server-call.js';

/** Receives each reply, and fails the call if it throws. */
export type LocalReceiver = (message: unknown, isOfStream: boolean) => void;

export type LocalInput = { readonly input: unknown; readonly heapBytes: number };

/** A unary or server-streaming call that `LocalCalls` has admitted. */
export class LocalCall {
  /** Settles when the handler has ended. */
  readonly ended: Promise<void>;
  readonly job: JobCall;
  /** What the handler has thrown, before it was turned into the error for a caller. */
  thrown: unknown;
  private readonly calls: ConnectionCalls;
  private readonly call: ServerCall;
  private isReleased = false;

  constructor(calls: ConnectionCalls, call: ServerCall, job: JobCall, input: LocalInput, receive: LocalReceiver) {
    this.calls = calls;
    this.call = call;
    this.job = job;
    call.jobCall = job;
    recordStart(call);
    this.ended = calls.server.rootContext.run(() => this.run(input, receive));
  }

  get hasBegun(): boolean {
    return this.call.hasBegun;
  }

  abort(reason: RpcError): void {
    if (this.call.done) return;
    recordEnd(this.call, 'stopped', reason);
    this.call.abort(reason);
    void this.call.handlerOutput?.close(reason);
  }

  /** Frees the slot and the key of an aborted call whose handler has not ended. */
  abandon(): void {
    this.release();
    this.job.onAbandon?.();
  }

  /** While it is a parent, the call lends its slot to children. */
  setParent(isParent: boolean): void {
    const { call, job } = this;
    if (job.isParent === isParent || this.isReleased) return;
    job.isParent = isParent;
    call.capacity?.countParent(isParent ? 1 : -1, call.fairnessKey ?? NO_KEY);
    call.setWaiting(isParent);
    job.onParentChange?.();
  }

  private release(): void {
    this.setParent(false);
    this.isReleased = true;
    this.calls.finish(this.call);
  }

  private async run(input: LocalInput, receive: LocalReceiver): Promise<void> {
    const { call } = this;
    const { server } = this.calls;
    try {
      await this.execute(input, receive);
      recordEnd(call, 'succeeded');
    } catch (thrown) {
      this.thrown = thrown;
      const error = call.abortReason ?? handlerError(thrown, call, server.failureLog);
      recordEnd(call, 'failed', error);
      throw error;
    } finally {
      this.release();
    }
  }

  private async execute({ input, heapBytes }: LocalInput, receive: LocalReceiver): Promise<void> {
    const { call } = this;
    const { definition } = call.served;
    if (definition.kind !== 'unary' && definition.kind !== 'serverStream') {
      throw RpcError.of('INPUT_INVALID', `${call.method} takes a stream of messages`);
    }
    this.calls.heapOf(call)?.change(heapBytes);
    const checked = await checkInput(call, this.calls.server.failureLog, definition.input, input);
    if (call.done) throw call.abortReason;
    throwIfRevoked(call.context);
    const output = await (definition.kind === 'unary' ? call.handle(checked) : this.readStream(checked, receive));
    // A handler that returns after its signal may have done only a part of its work.
    if (call.done) throw call.abortReason;
    if (definition.kind === 'unary') receive(await checkOutput(definition.output, output), false);
  }

  private async readStream(input: unknown, receive: LocalReceiver): Promise<void> {
    const { call } = this;
    const { definition } = call.served;
    const { clock } = this.calls.server;
    let yieldedMs = clock.nowMs();
    const deliver = async (message: unknown): Promise<void> => {
      receive(await checkOutput(definition.output, message), true);
      // Nothing else applies backpressure to the stream.
      if (clock.nowMs() - yieldedMs < SLICE_MS) return;
      await pause(clock, 0);
      yieldedMs = clock.nowMs();
    };
    call.handlerOutput = new HandlerOutput();
    await call.handlerOutput.read(() => call.handle(input), deliver);
  }
}

const SLICE_MS = 10;
