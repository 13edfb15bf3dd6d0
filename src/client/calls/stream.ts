import { atCaller, eitherSignal, type FlotillaError, offAbort, onAbort, RpcError } from '../../base/index.js';
import {
  type ClientRequest,
  type ClusterCallOptions,
  hasStreamInput,
  isIdempotent,
  isMoved,
  isReopenable,
  type Messages,
  messagesOf,
  RESUME_HEADER,
  Upload,
  withMessages,
  withStallLimit,
} from '../../rpc/index.js';
import { RemoteWorker } from '../workers/remote-worker.js';
import { BufferedUpload, bufferLimitOf } from './buffered-upload.js';
import { type AttemptHandler, CallLoop } from './call-loop.js';
import { deadlineOf } from './deadline.js';
import type { CallEnvironment } from './environment.js';
import { recordFailure, recordSuccess } from './outcomes.js';
import { StreamDuration } from './stream-duration.js';

type StreamRequest = ClientRequest<ClusterCallOptions>;

/** Calls a client stream. It may be retried as long as its input can be sent again. */
export async function streamReply(env: CallEnvironment, request: StreamRequest): Promise<unknown> {
  const duration = new StreamDuration(env, request);
  try {
    const reply = await startUpload(env, request);
    duration.end();
    return reply;
  } catch (error) {
    duration.end(RpcError.from(error));
    throw error;
  }
}

async function startUpload(env: CallEnvironment, given: StreamRequest): Promise<unknown> {
  const timeoutMs = env.classTimeoutsMs[given.options.priority ?? 'data'];
  const request = { method: given.method, input: given.input, options: withStallLimit(given.options, timeoutMs) };
  const bytesMax = bufferLimitOf(env, request.method);
  if (bytesMax === undefined) return await upload(env, request, timeoutMs);
  return await new BufferedUpload(env, request, bytesMax).run((buffered) => upload(env, buffered, timeoutMs));
}

async function upload(env: CallEnvironment, request: StreamRequest, defaultTimeoutMs: number): Promise<unknown> {
  const stream = new StreamAttempts(env, request, defaultTimeoutMs);
  stream.loop.start();
  for (;;) {
    const worker = await stream.next;
    if (!(worker instanceof RemoteWorker)) throw atCaller(worker, upload);
    try {
      const inputs = stream.inputs as Messages;
      const value = await worker.channel.clientStream(request.method, inputs, stream.loop.attemptOptions('main'));
      stream.succeeded(worker);
      return value;
    } catch (error) {
      stream.failed(worker, RpcError.from(error), false);
    }
  }
}

/**
 * Calls a server stream or a bidirectional stream. It may be retried as long as no reply has been delivered and its input
 * can be sent again.
 */
export async function* streamReplies(
  env: CallEnvironment,
  request: StreamRequest,
): AsyncGenerator<unknown, void, undefined> {
  const { method, input } = request;
  const signal = eitherSignal(request.options.signal, request.options.context?.signal);
  const stream = new StreamAttempts(env, request, 0);
  const duration = new StreamDuration(env, request);
  stream.loop.start();
  for (;;) {
    const worker = await stream.next;
    if (!(worker instanceof RemoteWorker)) {
      duration.end(RpcError.from(worker));
      throw atCaller(worker, streamReplies);
    }
    let delivered = false;
    let failure: RpcError | undefined;
    const openedMs = env.clock.nowMs();
    // A reader that has aborted the call may never ask for another reply.
    const abandon = (): void => {
      stream.abandoned(worker);
      duration.end({ code: 'CANCELLED' });
    };
    try {
      const { inputs } = stream;
      const options = stream.loop.attemptOptions('main');
      const replies =
        inputs === undefined
          ? worker.channel.serverStream(method, input, options)
          : worker.channel.bidiStream(method, inputs, options);
      for await (const message of replies) {
        if (!delivered) onAbort(signal, abandon);
        delivered = true;
        yield message;
      }
      stream.succeeded(worker);
      duration.end();
      return;
    } catch (error) {
      failure = RpcError.from(error);
    } finally {
      offAbort(signal, abandon);
      if (failure === undefined) abandon();
    }
    // The metrics show no failure for a stream that only changes its connection.
    if (isMoved(failure)) duration.end();
    stream.failed(worker, failure, delivered || isReopened(request, failure, env.clock.nowMs() - openedMs));
  }
}

/** Whether the caller reopens a stream that has failed after `openMs` without a reply, so that it needs no retry. */
function isReopened({ options }: StreamRequest, failure: RpcError, openMs: number): boolean {
  return options.headers?.[RESUME_HEADER] !== undefined && (isMoved(failure) || openMs > ESTABLISHED_MS);
}

/**
 * After this time, a quiet stream is reopened by its caller instead of being retried. Otherwise the guard against poison calls
 * would blame it for every worker that it outlives.
 */
const ESTABLISHED_MS = 30_000;

/** The attempts of one stream. Only the first outcome that is reported for an attempt is recorded. */
class StreamAttempts implements AttemptHandler {
  /** Resolves to the worker for the next attempt, or to the call's error when none follows. */
  next: Promise<Decision>;
  readonly loop: CallLoop;
  private readonly request: StreamRequest;
  /** Set until the call ends, except for a server stream. */
  private upload: Upload | undefined;
  private decide: (decision: Decision) => void = () => undefined;
  private isOpen = false;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(env: CallEnvironment, request: StreamRequest, defaultTimeoutMs: number) {
    this.loop = new CallLoop(env, request.method, request.options, env.clock.nowMs(), defaultTimeoutMs, this);
    this.request = request;
    if (hasStreamInput(request.method.definition.kind)) this.upload = Upload.of(request.input);
    this.next = this.newDecision();
  }

  /** What the next attempt sends; `undefined` for a server stream. */
  get inputs(): Messages | undefined {
    return this.upload && (withMessages(this.request.input, this.upload) as Messages);
  }

  attempt(worker: RemoteWorker): void {
    this.isOpen = true;
    worker.countStream(1, this.request.method);
    worker.countStart();
    this.decide(worker);
  }

  giveUp(error: RpcError | FlotillaError): void {
    this.releaseInput();
    this.decide(error);
  }

  succeeded(worker: RemoteWorker): void {
    this.releaseInput();
    if (this.close(worker)) recordSuccess(this.loop.env, this.request.method, worker);
  }

  failed(worker: RemoteWorker, error: RpcError, hasDelivered: boolean): void {
    if (this.close(worker, error)) recordFailure(this.loop.env, this.request.method, worker, error, this.loop.picker);
    this.next = this.newDecision();
    this.rewindInput();
    const { options } = this.request;
    // The time for which an upload was flowing is not taken from the wait for its next worker.
    if (options.stallMs !== undefined && error.maybeExecuted && error.reason !== 'DEADLINE') {
      this.loop.attempts.deadlineMs = deadlineOf(options, this.loop.env.clock.nowMs(), options.stallMs);
    }
    this.loop.onFailure(error, worker, !hasDelivered && this.upload?.isReplayable !== false);
  }

  /** The consumer has stopped reading before the end of the stream. */
  abandoned(worker: RemoteWorker): void {
    this.releaseInput();
    if (this.close(worker)) worker.countEnd();
  }

  /**
   * Replaces an input that a handler may have read, if it can be opened again. Only an attempt opens it. Idempotency matters
   * whatever the error says: a handler may read its input and then claim that it has not run.
   */
  private rewindInput(): void {
    const { method, input, options } = this.request;
    if (this.upload?.isReplayable !== false || !isReopenable(messagesOf(input)) || !isIdempotent(method, options))
      return;
    this.upload.release();
    this.upload = Upload.of(input);
  }

  private releaseInput(): void {
    this.upload?.release();
    this.upload = undefined;
  }

  /** Returns whether the attempt was still open. */
  private close(worker: RemoteWorker, error?: RpcError): boolean {
    if (!this.isOpen) return false;
    this.isOpen = false;
    worker.countStream(-1, this.request.method);
    this.loop.picker.onEnd(worker, error);
    return true;
  }

  private newDecision(): Promise<Decision> {
    return new Promise((resolve) => {
      this.decide = resolve;
    });
  }
}

type Decision = RemoteWorker | RpcError | FlotillaError;
