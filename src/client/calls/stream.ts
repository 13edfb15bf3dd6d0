import { atCaller, eitherSignal, type FlotillaError, offAbort, onAbort, RpcError } from '../../base/index.js';
import {
  type ClientRequest,
  type ClusterCallOptions,
  type Messages,
  RESUME_HEADER,
  ResendableSource,
} from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { type AttemptHandler, CallLoop } from './call-loop.js';
import type { CallEnvironment } from './environment.js';
import { recordFailure, recordSuccess } from './outcomes.js';

type StreamRequest = ClientRequest<ClusterCallOptions>;

/** Calls a client stream. It may be retried as long as no handler may have read its input. */
export async function streamReply(env: CallEnvironment, request: StreamRequest): Promise<unknown> {
  const stream = new StreamAttempts(env, request, env.classTimeoutsMs[request.options.priority ?? 'data']);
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
  request: StreamRequest,
): AsyncGenerator<unknown, void, undefined> {
  const { method, input } = request;
  const stream = new StreamAttempts(env, request, 0);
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

/** The attempts of one stream. Exposes the decisions of `CallLoop` as promises, and counts each attempt at its worker. */
class StreamAttempts implements AttemptHandler {
  /** Resolves to the worker for the next attempt, or rejects when no attempt follows. */
  nextWorker: Promise<RemoteWorker>;
  attempt: (worker: RemoteWorker) => void = () => undefined;
  giveUp: (error: RpcError | FlotillaError) => void = () => undefined;
  private readonly loop: CallLoop;
  private isOpen = false;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(env: CallEnvironment, { method, options }: StreamRequest, defaultTimeoutMs: number) {
    this.loop = new CallLoop(env, method, options, env.clock.nowMs(), defaultTimeoutMs, this);
    this.nextWorker = this.newDecision();
    this.loop.start();
  }

  /** Starts an attempt and returns its options. Only the first outcome that is reported for it is recorded. */
  open(worker: RemoteWorker): ClusterCallOptions {
    this.isOpen = true;
    worker.streamsToOpen -= 1;
    worker.countStart();
    return this.loop.attemptOptions(worker);
  }

  succeeded(worker: RemoteWorker): void {
    if (this.close(worker)) recordSuccess(this.loop.env, worker);
  }

  failed(worker: RemoteWorker, error: RpcError, inputReusable: boolean): void {
    if (this.close(worker, error)) recordFailure(this.loop.env, worker, error, this.loop.picker);
    this.nextWorker = this.newDecision();
    this.loop.onFailure(error, worker, inputReusable);
  }

  /** The consumer has stopped reading before the end of the stream. */
  abandoned(worker: RemoteWorker): void {
    if (this.close(worker)) worker.countEnd();
  }

  /** Returns whether the attempt was still open. */
  private close(worker: RemoteWorker, error?: RpcError): boolean {
    const { isOpen } = this;
    if (isOpen) this.loop.picker.onEnd(worker, error);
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
