import { atCaller, RpcError } from '../../base/index.js';
import type { ClusterCallOptions, MethodRef } from '../../rpc/index.js';
import type { WorkerLink } from '../workers/link.js';
import { recordFailure, recordSuccess } from './cluster-call.js';
import type { CallEnvironment } from './environment.js';
import type { QueueTicket } from './queue/queue-ticket.js';
import { CallRetries } from './retries.js';

type Inputs = AsyncIterable<unknown> | Iterable<unknown>;

/** Calls a server stream. It may be retried at another worker as long as no reply has been delivered. */
export function clusterServerStream(
  env: CallEnvironment,
  method: MethodRef,
  input: unknown,
  options: ClusterCallOptions | undefined,
): AsyncGenerator<unknown, void, undefined> {
  const open: OpenReplies = (link, attemptOptions) => link.channel.serverStream(method, input, attemptOptions);
  return replies(env, method, options, open, () => true);
}

/** Calls a client stream. It may be retried as long as none of its inputs has been read. */
export async function clusterClientStream(
  env: CallEnvironment,
  method: MethodRef,
  inputs: Inputs,
  options: ClusterCallOptions | undefined,
): Promise<unknown> {
  const retries = new StreamRetries(env, method, options, env.classTimeoutsMs[options?.priority ?? 'data']);
  const tracked = new TrackedInputs(inputs);
  for (;;) {
    let link: WorkerLink;
    try {
      link = await retries.nextLink();
    } catch (error) {
      throw atCaller(error, clusterClientStream);
    }
    const attempt = new StreamAttempt(env, link, retries.ticket);
    try {
      const value = await link.channel.clientStream(method, tracked, retries.attemptOptions(link));
      attempt.succeeded();
      return value;
    } catch (thrown) {
      const error = RpcError.from(thrown);
      attempt.failed(error);
      retries.retry(error, link, !tracked.wereRead);
    }
  }
}

/** Calls a bidirectional stream. It may be retried as long as no input has been read and no reply delivered. */
export function clusterBidiStream(
  env: CallEnvironment,
  method: MethodRef,
  inputs: Inputs,
  options: ClusterCallOptions | undefined,
): AsyncGenerator<unknown, void, undefined> {
  const tracked = new TrackedInputs(inputs);
  const open: OpenReplies = (link, attemptOptions) => link.channel.bidiStream(method, tracked, attemptOptions);
  return replies(env, method, options, open, () => !tracked.wereRead);
}

type OpenReplies = (link: WorkerLink, options: ClusterCallOptions) => AsyncIterable<unknown>;

/** Yields the replies of a stream. Opens it at another worker when it fails and may be retried. */
async function* replies(
  env: CallEnvironment,
  method: MethodRef,
  options: ClusterCallOptions | undefined,
  open: OpenReplies,
  inputReusable: () => boolean,
): AsyncGenerator<unknown, void, undefined> {
  const retries = new StreamRetries(env, method, options, 0);
  for (;;) {
    let link: WorkerLink;
    try {
      link = await retries.nextLink();
    } catch (error) {
      throw atCaller(error, replies);
    }
    let delivered = false;
    const attempt = new StreamAttempt(env, link, retries.ticket);
    try {
      for await (const message of open(link, retries.attemptOptions(link))) {
        delivered = true;
        yield message;
      }
      attempt.succeeded();
      return;
    } catch (thrown) {
      const error = RpcError.from(thrown);
      attempt.failed(error);
      retries.retry(error, link, !delivered && inputReusable());
    } finally {
      attempt.abandoned();
    }
  }
}

/** Exposes the decisions of `CallRetries` as promises. */
class StreamRetries {
  private readonly retries: CallRetries;
  private decision: Promise<WorkerLink>;
  private resolve: (link: WorkerLink) => void = () => undefined;
  private reject: (error: unknown) => void = () => undefined;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(
    env: CallEnvironment,
    method: MethodRef,
    options: ClusterCallOptions | undefined,
    defaultTimeoutMs: number,
  ) {
    this.retries = new CallRetries(env, method, options, options?.filter, env.clock.nowMs(), defaultTimeoutMs, {
      attempt: (link) => this.resolve(link),
      giveUp: (error) => this.reject(error),
    });
    this.decision = this.newDecision();
    this.retries.begin();
  }

  /** Resolves to the link for the next attempt, or rejects when no attempt follows. */
  nextLink(): Promise<WorkerLink> {
    return this.decision;
  }

  retry(error: RpcError, link: WorkerLink, inputReusable: boolean): void {
    this.decision = this.newDecision();
    this.retries.retry(error, link, inputReusable);
  }

  get ticket(): QueueTicket | undefined {
    return this.retries.ticket;
  }

  attemptOptions(link: WorkerLink): ClusterCallOptions {
    return this.retries.attemptOptions(link);
  }

  private newDecision(): Promise<WorkerLink> {
    return new Promise((resolve, reject) => {
      this.resolve = resolve;
      this.reject = reject;
    });
  }
}

/** Counts a stream as an in-flight call at its worker. Only the first reported outcome is recorded. */
class StreamAttempt {
  private readonly env: CallEnvironment;
  private readonly link: WorkerLink;
  private readonly ticket: QueueTicket | undefined;
  private open = true;

  constructor(env: CallEnvironment, link: WorkerLink, ticket: QueueTicket | undefined) {
    this.env = env;
    this.ticket = ticket;
    this.link = link;
    link.countStart();
  }

  succeeded(): void {
    if (this.close(false)) recordSuccess(this.env, this.link);
  }

  failed(error: RpcError): void {
    if (this.close(true)) recordFailure(this.env, this.link, error, this.ticket);
  }

  /** The consumer has stopped reading before the end of the stream. */
  abandoned(): void {
    if (this.close(false)) this.link.countEnd();
  }

  /** Returns whether the attempt was still open. */
  private close(hasFailed: boolean): boolean {
    const { open } = this;
    if (open) this.ticket?.release(hasFailed);
    this.open = false;
    return open;
  }
}

/** Forwards inputs and records whether iteration has started. They cannot be read twice. */
class TrackedInputs implements AsyncIterable<unknown> {
  wereRead = false;
  private readonly inputs: Inputs;

  constructor(inputs: Inputs) {
    this.inputs = inputs;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<unknown, void, undefined> {
    this.wereRead = true;
    yield* this.inputs;
  }
}
