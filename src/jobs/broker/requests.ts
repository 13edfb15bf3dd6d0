import * as v from 'valibot';
import { isFailureId, isNodeId, isRecord, LIMITS, RPC_CODES, RpcError } from '../../base/index.js';
import type { InputOf } from '../../rpc/index.js';
import { detailsBytes, type JobOperation, type JobService } from '../protocol/messages.js';
import { JOB_PRIORITIES, JOB_STATES } from '../protocol/status.js';
import { KEEP_MS_MIN } from './retention.js';

export type CheckedRequest = {
  [Operation in JobOperation]: {
    readonly operation: Operation;
    readonly input: InputOf<(typeof JobService.methods)[Operation]>;
  };
}[JobOperation];

/** @throws RpcError `INPUT_INVALID` that names the field */
export function checkRequest(operation: JobOperation, input: unknown): CheckedRequest {
  // An earlier copy's `jobs()` has made this submit through a current client. It cannot see a job, and so has omitted the parent.
  if (isRecord(input) && 'withStamps' in input && 'sending' in input)
    throw RpcError.of(
      'INPUT_INVALID',
      'all copies of flotilla-rpc in a process must be 0.9.0 or newer: upgrade the older one',
    );
  const { success, output, issues } = v.safeParse(SCHEMAS[operation], input, { abortEarly: true });
  if (success) return { operation, input: output } as CheckedRequest;
  const [{ path, message }] = issues;
  const field = String(path?.at(-1)?.key ?? 'the request');
  throw RpcError.of('INPUT_INVALID', `${field} ${message.slice(0, 200)}`);
}

const YEARS_100_MS = 100 * 365 * 86_400_000;

function number(min: number, max: number, isWhole = false) {
  const message = `must be a ${isWhole ? 'whole ' : ''}number from ${min} to ${max}`;
  const isValid = (value: number): boolean => value >= min && value <= max && (!isWhole || Number.isInteger(value));
  return v.pipe(v.number(message), v.check(isValid, message));
}

function text(max: number) {
  return v.pipe(v.string('must be a string'), v.maxLength(max, `must have at most ${max} characters`));
}

/** Checks the length before the items. */
function list<Item extends v.GenericSchema>(item: Item, max: number) {
  return v.pipe(
    v.custom<unknown[]>(
      (value) => Array.isArray(value) && value.length <= max,
      `must be an array of at most ${max} items`,
    ),
    v.array(item),
  );
}

function bytes(max: number) {
  return v.custom<Uint8Array>(
    (value) => value instanceof Uint8Array && value.length <= max,
    `must have at most ${max} bytes`,
  );
}

const method = v.pipe(
  text(LIMITS.methodNameBytesMax),
  v.regex(/^(?!flotilla\.)\w+(\.\w+)+$/, 'must have the form service.method'),
);
const id = v.pipe(text(LIMITS.jobIdCharsMax), v.regex(/^\P{Cs}+$/u, 'must be well-formed text, and not empty'));
const token = text(64);
const count = number(0, Number.MAX_SAFE_INTEGER, true);
const message = bytes(LIMITS.jobMessageBytesMax);

/** A client has up to 256 calls of each of the 4 writes in flight. */
const sending = v.object({ session: token, number: count, awaited: v.optional(list(count, 1_024)) });

const submission = v.object({
  id,
  input: message,
  delayMs: v.optional(number(0, YEARS_100_MS)),
  startAtMs: v.optional(number(0, 2 * YEARS_100_MS)),
  fairnessKey: v.optional(text(LIMITS.fairnessKeyCharsMax)),
  isSerial: v.optional(v.boolean()),
  actorKey: v.optional(text(LIMITS.fairnessKeyCharsMax)),
  filter: v.optional(text(256)),
  priority: v.optional(v.picklist(JOB_PRIORITIES)),
  attempts: v.optional(number(1, 1_000, true)),
  backoffMs: v.optional(number(0, YEARS_100_MS)),
  timeoutMs: v.optional(number(0, YEARS_100_MS)),
  leaseMs: v.optional(number(10_000, 86_400_000)),
});

const submissions = list(submission, LIMITS.jobsPerRequestMax);
const staged = v.object({ upload: token, parts: number(1, LIMITS.jobsPerRequestMax, true) });

const error = v.object({
  code: v.picklist(RPC_CODES),
  reason: token,
  message: text(LIMITS.jobErrorCharsMax),
  maybeExecuted: v.boolean(),
  details: v.optional(v.custom((details) => detailsBytes([[details]]) <= LIMITS.jobDetailsBytesMax)),
  cause: v.optional(text(LIMITS.jobErrorCharsMax)),
  failureId: v.optional(v.custom<string>(isFailureId)),
  failedNode: v.optional(v.custom<string>(isNodeId)),
});

const common = { token, progress: v.optional(message) };
const askedWith = v.optional(v.custom(isRecord, 'must be an object'));

const report = v.variant('type', [
  v.object({ ...common, type: v.picklist(['succeeded', 'progress']), output: message }),
  v.object({
    ...common,
    type: v.literal('failed'),
    error,
    retryable: v.boolean(),
    retryAfterMs: v.optional(count),
    stack: v.optional(text(LIMITS.jobStackCharsMax)),
    isRejected: v.boolean(),
    isUnstarted: v.optional(v.boolean()),
    isShared: v.optional(v.boolean()),
    batchSize: v.optional(number(1, Number.MAX_SAFE_INTEGER, true)),
  }),
  v.object({ ...common, type: v.picklist(['aborted', 'lost']), why: text(LIMITS.jobErrorCharsMax) }),
  v.object({ token, type: v.picklist(['busy', 'declined']), owner: v.optional(token) }),
]);

/** Attempts that have lost their claim no longer count against the limit. */
const tokens = list(token, 4 * LIMITS.jobsPerWorkerMax);

const SCHEMAS: Record<JobOperation, v.GenericSchema> = {
  session: sending,
  submit: v.object({
    method,
    jobs: v.lazy((jobs) => (isRecord(jobs) && 'upload' in jobs ? staged : submissions)),
    transaction: v.optional(message),
    requestId: v.optional(count),
    sending: v.optional(sending),
    parent: v.optional(v.object({ method, id, token })),
    matchBy: v.optional(v.picklist(['input', 'id'])),
    isShared: v.optional(v.boolean()),
  }),
  stage: v.object({
    method,
    upload: token,
    part: count,
    jobs: v.pipe(submissions, v.nonEmpty('must not be empty')),
    sending: v.optional(sending),
  }),
  wait: v.object({
    isBrief: v.optional(v.boolean()),
    jobs: list(
      v.object({ method: v.string(), id: v.string(), seen: v.optional(token), stamp: v.optional(token), askedWith }),
      LIMITS.jobsPerRequestMax,
    ),
  }),
  get: v.object({ method, id, stamp: v.optional(token), withInput: v.optional(v.boolean()) }),
  list: v.object({
    method,
    state: v.optional(v.picklist(JOB_STATES)),
    fairnessKey: v.optional(text(LIMITS.fairnessKeyCharsMax)),
    after: v.optional(count),
    limit: v.optional(number(1, LIMITS.jobsPerRequestMax, true)),
  }),
  children: v.object({
    method,
    id,
    stamp: v.optional(token),
    state: v.optional(v.picklist(JOB_STATES)),
    after: v.optional(v.object({ method, sequence: count })),
    limit: v.optional(number(1, LIMITS.jobsPerRequestMax, true)),
  }),
  change: v.object({
    method,
    id,
    stamp: v.optional(token),
    action: v.picklist(['cancel', 'retry', 'remove']),
    atMs: v.optional(count),
    requestId: v.optional(count),
    sending: v.optional(sending),
  }),
  configure: v.object({
    method,
    settings: v.object({
      paused: v.exactOptional(v.boolean()),
      ratePerSecond: v.exactOptional(number(0, 1_000_000)),
      keepMs: v.exactOptional(number(KEEP_MS_MIN, YEARS_100_MS)),
      keepCount: v.exactOptional(count),
    }),
    requestId: v.optional(count),
    sending: v.optional(sending),
  }),
  queues: v.object({}),
  take: v.object({
    instance: token,
    session: token,
    sequence: count,
    running: tokens,
    ending: tokens,
    isDraining: v.boolean(),
    tooLarge: v.optional(text(LIMITS.jobErrorCharsMax)),
    offers: v.optional(
      list(
        v.object({
          method,
          slots: count,
          batchSize: v.optional(count),
          perKey: v.optional(count),
          idempotent: v.boolean(),
        }),
        10_000,
      ),
    ),
  }),
  report: v.object({
    instance: token,
    sequence: count,
    reports: list(report, LIMITS.jobsPerRequestMax),
    ready: list(method, LIMITS.jobMethodsMax),
  }),
};
