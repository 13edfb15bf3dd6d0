import { atCaller, eitherSignal, type FlotillaError, offAbort, onAbort, RpcError } from '../../base/index.js';
import {
  type ClientRequest,
  type ClusterCallOptions,
  type Messages,
  RESUME_HEADER,
  ResendableSource,
} from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { recordFailure, recordSuccess } from './call.js';
import type { CallEnvironment } from './environment.js';
import type { Placement } from './placement.js';
import { type AttemptHandler, CallRetries } from './retries.js';

type StreamRequest = ClientRequest<ClusterCallOptions>;

/** Calls a client stream. It may be retried as long as no handler may have read its input. */
export async function streamReply(
  env: CallEnvironment,
  placement: Placement,
  request: StreamRequest,
): Promise<unknown> {
  const stream = new StreamAttempts(env, placement, request, env.classTimeoutsMs[request.options.priority ?? 'data']);
  const inputs = new ResendableSource(request.input as Messages);
  for (;;) {
    let worker: RemoteWorker;
    try {
      worker = await stream.nextWorker;
    } catch (error) {
      inputs.endAttempts();
      throw atCaller(error, streamReply);
    }
    try {
      const value = await worker.channel.clientStream(request.method, inputs, stream.open(worker));
      stream.succeeded(worker);
      return value;
    } catch (error) {
      stream.failed(worker, RpcError.from(error), inputs.isResendable);
    }
  }
}

/**
 * Calls a server stream or a bidirectional stream. It may be retried as long as no reply has been delivered and no handler
 * may have read its input.
 */
export async function* streamReplies(
  env: CallEnvironment,
  placement: Placement,
  request: StreamRequest,
): AsyncGenerator<unknown, void, undefined> {
  const { method, input } = request;
  const stream = new StreamAttempts(env, placement, request, 0);
  const signal = eitherSignal(request.options.signal, request.options.context?.signal);
  const inputs = method.definition.kind === 'bidiStream' ? new ResendableSource(input as Messages) : undefined;
  for (;;) {
    let worker: RemoteWorker;
    try {
      worker = await stream.nextWorker;
    } catch (error) {
      inputs?.endAttempts();
      throw atCaller(error, streamReplies);
    }
    let delivered = false;
    const openedMs = env.clock.nowMs();
    // A reader that has aborted the call may never ask for another reply.
    const abandon = (): void => stream.abandoned(worker);
    try {
      const options = stream.open(worker);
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
      return;
    } catch (error) {
      const isResumed = request.options.headers?.[RESUME_HEADER] !== undefined;
      delivered ||= isResumed && env.clock.nowMs() - openedMs > ESTABLISHED_MS;
      stream.failed(worker, RpcError.from(error), !delivered && inputs?.isResendable !== false);
    } finally {
      offAbort(signal, abandon);
      abandon();
    }
  }
}

/**
 * After this time, a quiet stream is reopened by its caller instead of being retried. Otherwise the guard against poison calls
 * would blame it for every worker that it outlives.
 */
const ESTABLISHED_MS = 30_000;

/** The attempts of one stream. Exposes the decisions of `CallRetries` as promises, and counts each attempt at its worker. */
class StreamAttempts implements AttemptHandler {
  /** Resolves to the worker for the next attempt, or rejects when no attempt follows. */
  nextWorker: Promise<RemoteWorker>;
  attempt: (worker: RemoteWorker) => void = () => undefined;
  giveUp: (error: RpcError | FlotillaError) => void = () => undefined;
  private readonly retries: CallRetries;
  private isOpen = false;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(
    env: CallEnvironment,
    placement: Placement,
    { method, options }: StreamRequest,
    defaultTimeoutMs: number,
  ) {
    this.retries = new CallRetries(env, method, options, placement, env.clock.nowMs(), defaultTimeoutMs, this);
    this.nextWorker = this.newDecision();
    this.retries.begin();
  }

  /** Starts an attempt and returns its options. Only the first outcome that is reported for it is recorded. */
  open(worker: RemoteWorker): ClusterCallOptions {
    this.isOpen = true;
    worker.streamsToOpen -= 1;
    worker.countStart();
    return this.retries.attemptOptions(worker);
  }

  succeeded(worker: RemoteWorker): void {
    if (this.close(false)) recordSuccess(this.retries.env, worker);
  }

  failed(worker: RemoteWorker, error: RpcError, inputReusable: boolean): void {
    if (this.close(true)) recordFailure(this.retries.env, worker, error, this.retries.placement);
    this.nextWorker = this.newDecision();
    this.retries.retry(error, worker, inputReusable);
  }

  /** The consumer has stopped reading before the end of the stream. */
  abandoned(worker: RemoteWorker): void {
    if (this.close(false)) worker.countEnd();
  }

  /** Returns whether the attempt was still open. */
  private close(hasFailed: boolean): boolean {
    const { isOpen } = this;
    if (isOpen) this.retries.placement.release(hasFailed);
    this.isOpen = false;
    return isOpen;
  }

  private newDecision(): Promise<RemoteWorker> {
    return new Promise((resolve, reject) => {
      this.attempt = (worker) => {
        worker.streamsToOpen += 1;
        resolve(worker);
      };
      this.giveUp = reject;
    });
  }
}
