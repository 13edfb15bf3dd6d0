import { Attempts, backoffMs, RpcError } from '../../base/index.js';
import { type AnyMethod, type ClusterCallOptions, QueueBudget, RESUME_HEADER } from '../../rpc/index.js';
import type { CallEnvironment } from './environment.js';
import { waitTimeout } from './waiting-calls.js';

/** A server stream that is reopened after transient errors. All its parts share the timeout in `options`. */
export async function* resumableStream(
  { clock, random, waiting }: CallEnvironment,
  resume: NonNullable<AnyMethod['resume']>,
  first: unknown,
  options: ClusterCallOptions,
  open: (input: unknown, options: ClusterCallOptions) => AsyncIterable<unknown>,
): AsyncGenerator<unknown, void, undefined> {
  const deadlineMs = options.timeoutMs ? clock.nowMs() + options.timeoutMs : Number.POSITIVE_INFINITY;
  const { waitForReady } = options;
  Object.assign(options, { headers: { ...options.headers, [RESUME_HEADER]: '' } });
  let input = first;
  let hasStarted = false;
  for (let failures = 0; ; failures++) {
    const openedMs = clock.nowMs();
    if (options.timeoutMs) Object.assign(options, { timeoutMs: Math.max(deadlineMs - openedMs, Number.EPSILON) });
    try {
      for await (const message of open(input, options)) {
        // The consumer may modify the message. The function of a pooled handler runs in its runner, and returns a promise.
        input = await resume(first, message);
        hasStarted = true;
        failures = 0;
        yield message;
      }
      return;
    } catch (thrown) {
      const error = requireTransient(thrown, hasStarted);
      hasStarted = true;
      if (clock.nowMs() - openedMs > BACKOFF.maxMs) failures = 0;
      const pauseMs = Math.max(error.retryAfterMs ?? 0, backoffMs(BACKOFF, failures, random.float()));
      const call = { attempts: Attempts.single(deadlineMs), options };
      const ended = await waiting.pause(call, { pauseMs, explain: () => waitTimeout(error) });
      if (ended !== undefined) throw ended.copy({ maybeExecuted: true, cause: error });
      // The retries of an idempotent call guard against a stream that crashes its workers. Without workers the stream waits in
      // the queue, where an autoscaler sees it.
      Object.assign(options, { idempotent: true, waitForReady: waitForReady || error.reason === 'NO_WORKER' });
      // Its handler has started, so the stream waits as long as it takes.
      Object.assign(options, { queueBudget: QueueBudget.UNLIMITED });
    }
  }
}

/** Throws the errors that end a stream. One that has never reached a handler fails like any other call. */
function requireTransient(error: unknown, hasStarted: boolean): RpcError {
  if (!(error instanceof RpcError) || !(hasStarted || error.maybeExecuted)) throw error;
  // The search for an actor's owner times out even if the stream has no deadline.
  if (error.retryable || (error.reason === 'DEADLINE' && !error.maybeExecuted)) return error;
  throw error.asMaybeExecuted();
}

const BACKOFF = { baseMs: 20, maxMs: 2_000 };
