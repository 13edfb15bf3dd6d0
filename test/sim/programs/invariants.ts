import { isDeepStrictEqual } from 'node:util';
import { DEATH_NOTICED_MS } from './episodes.js';
import { hasTimedOutBeforeFailover, isExplained } from './explanations.js';
import { rejectionOf } from './handlers.js';
import { type Call, type History, rootOf } from './history.js';
import { hasReplyStream, isUpload, REPLIES } from './program.js';
import { NO_HANDLER_FOR_REVOKED, NO_INPUT_FOR_DENIED } from './revocation.js';
import { NO_SECRET_IN_REPLIES } from './secrets.js';

/** A guarantee that holds for every kind of call. */
export interface Invariant {
  readonly name: string;
  /** Whether the guarantee promises anything for this call. Runs count these calls, to show that the check is not idle. */
  covers(call: Call): boolean;
  /** How a call that it covers violates the guarantee, or `undefined`. */
  check(call: Call, history: History): string | undefined;
}

/** A new guarantee gets an entry here, and a mutant in `mutants.ts`. */
export const INVARIANTS: readonly Invariant[] = [
  {
    name: 'at most once',
    covers: () => true,
    check(call) {
      const { script, runs, error } = call;
      const executions = runs.filter(({ outcome }) => outcome !== 'rejected').length;
      if (executions > 1 && !script.method.isIdempotent) return `its handler ran ${executions} times`;
      if (executions > 0 && error?.maybeExecuted === false) return 'its handler ran, but maybeExecuted is false';
      // An attempt that was lost may have run, for all that the client knows.
      const isOnlyRejected = isOrderly(call) && executions === 0 && error?.message.includes(rejectionOf(call));
      return isOnlyRejected && error?.maybeExecuted ? 'its handler rejected it, but maybeExecuted is true' : undefined;
    },
  },
  {
    name: 'an orderly drain fails no call',
    covers: isOrderly,
    check: unexplainedFailure,
  },
  {
    name: 'no call is sent into a dead connection',
    covers(call) {
      const { kind, eventMs = Number.POSITIVE_INFINITY } = call.episode;
      return rootOf(call).startedMs >= eventMs + (kind === 'death' ? DEATH_NOTICED_MS : 0);
    },
    check: unexplainedFailure,
  },
  {
    name: 'a successful call is complete',
    covers: ({ endedMs, error }) => endedMs !== undefined && error === undefined,
    check({ id, script, runs, replies }) {
      const hasRun = runs.some((run) => run.outcome === 'returned' && isDeepStrictEqual(run.inputs, script.inputs));
      if (!hasRun) return 'no handler has read its whole input and returned';
      if (script.method.hasRequest && runs.some(({ request }) => request !== id)) return 'a handler lacked its request';
      const expected = hasReplyStream(script.method) ? REPLIES : [id];
      return isDeepStrictEqual(replies, expected) ? undefined : `its replies are [${replies}], not [${expected}]`;
    },
  },
  {
    name: 'a call closes each input that it opens',
    covers: ({ endedMs, openedInputs }) => endedMs !== undefined && openedInputs.length > 0,
    check({ openedInputs }) {
      const index = openedInputs.findIndex(({ isClosed }) => !isClosed);
      return index < 0 ? undefined : `input ${index + 1} of ${openedInputs.length} is still open`;
    },
  },
  {
    name: 'an idempotent call outlives its first connection',
    covers({ script: { method, nested, writes }, isThroughGateway, isAbandoned }) {
      const isRepeatable = !isUpload(method) || method.isReopenable || method.isBuffered;
      // Otherwise the error may concern another connection, or lack its attempts.
      const isOwnError = nested.length === 0 && !writes && !isThroughGateway && isAbandoned === false;
      return method.isIdempotent && isRepeatable && isOwnError;
    },
    check(call) {
      if (hasTimedOutBeforeFailover(call)) return undefined;
      const { error, replies } = call;
      const wasNotRetried = error?.reason === 'CONNECTION_LOST' && (error.attempts?.length ?? 0) < 2;
      return wasNotRetried && replies.length === 0 ? 'it was not retried' : undefined;
    },
  },
  NO_HANDLER_FOR_REVOKED,
  NO_INPUT_FOR_DENIED,
  NO_SECRET_IN_REPLIES,
];

function isOrderly({ episode }: Call): boolean {
  return episode.kind === 'drain' || episode.kind === 'deploy';
}

function unexplainedFailure(call: Call, history: History): string | undefined {
  if (call.error === undefined || isExplained(call, history)) return undefined;
  return `it failed with ${call.error.reason}, which its program does not explain`;
}
