import { randomUUID } from 'node:crypto';
import {
  type Duration,
  isDate,
  isRecord,
  LIMITS,
  OPTION,
  OptionReader,
  oneOf,
  operationError,
  parseNumber,
  RpcError,
} from '../base/index.js';
import type { Transaction } from '../metadata/index.js';
import type { CallContext, Headers, MethodRef } from '../rpc/index.js';
import { type JobSubmission, toBytes } from './protocol/messages.js';
import {
  JOB_PRIORITIES,
  JOB_STATES,
  type JobPriority,
  type JobSettings,
  type JobState,
  type JobStatus,
} from './protocol/status.js';

/** The options of one job. */
export interface JobOptions {
  /**
   * Identifies the job within its method, in at most 256 characters. While it is kept, another submit with this id changes nothing,
   * and fails with `JOB_ID_CONFLICT` if its submitter, input, transaction, fairness key or headers differ. Default: a time-ordered
   * UUID. A child needs an id unless its method is idempotent, so that a retried parent finds it.
   */
  readonly id?: string | undefined;
  /** The job starts no earlier than this long after the submit, and no earlier than `startAt`. */
  readonly delayMs?: Duration | undefined;
  readonly startAt?: Date | undefined;
  /** Default `normal`. */
  readonly priority?: JobPriority | undefined;
  /**
   * Within a priority, keys are served round-robin, and the method's `concurrencyPerKey` applies to the whole cluster.
   * Default: the key of an actor, and otherwise none.
   */
  readonly fairnessKey?: string | undefined;
  /** Which workers may run it, as for a call. */
  readonly filter?: string | undefined;
  /**
   * The job fails with its attempt of this number, 1 to 1,000. Only idempotent methods are retried. Default 3.
   */
  readonly attempts?: number | undefined;
  /** The pause before the first retry. It doubles each time, up to an hour. Default 1 s. */
  readonly backoffMs?: Duration | undefined;
  /** The time limit of each attempt. Default: none. */
  readonly timeoutMs?: Duration | undefined;
  /** How long an attempt keeps its claim while its worker cannot reach the leader, from 10 s to a day. Default 15 s. */
  readonly leaseMs?: Duration | undefined;
}

/** The options of a request that submits one or more jobs. */
export interface SubmitOptions extends JobOptions {
  /** Stored with the job, and passed to its handler. */
  readonly headers?: Headers | undefined;
  /** Committed together with the jobs, unless it has been committed with them before. */
  readonly transaction?: JobTransaction | undefined;
  /**
   * The context of the handler that submits the jobs and waits for them. They inherit its fairness key and its propagated
   * headers. If the handler runs a job, they can also use its slot, and are kept and cancelled with that job.
   * They belong to its submitter.
   */
  readonly parent?: JobParent | undefined;
  /**
   * With `id`, the id alone names the work: a submit gets the existing job whatever its input, transaction, fairness key and
   * headers are, unless that job belongs to another submitter. Default `input`.
   */
  readonly matchBy?: 'input' | 'id' | undefined;
  /** Ends the wait for the acknowledgement. It does not cancel the job. */
  readonly signal?: AbortSignal | undefined;
  /** The fairness key of a gateway's user. Like that of a `parent`, it yields to the key of an actor. @internal */
  readonly inheritedKey?: string | undefined;
}

/** Conditions, and puts and deletes of single keys without leases. */
export type JobTransaction = Pick<Transaction, 'if' | 'do'>;

/** A handler's context. */
export type JobParent = Pick<CallContext, 'method' | 'headers' | 'fairnessKey'>;

/** Selects the jobs of a method that match all of its fields. */
export interface JobSelection {
  readonly state?: JobState | undefined;
  readonly fairnessKey?: string | undefined;
}

export interface JobListOptions extends JobSelection {
  /** The `sequence` of the last job of the previous page. */
  readonly after?: number | undefined;
  /** Default: all jobs. */
  readonly limit?: number | undefined;
}

export interface JobChildrenOptions {
  readonly state?: JobState | undefined;
  /** The last child of the previous page. */
  readonly after?: Pick<JobStatus, 'method' | 'sequence'> | undefined;
  /** Default: all jobs. */
  readonly limit?: number | undefined;
}

export type JobSettingsChange = Partial<Omit<JobSettings, 'keepMs'> & { readonly keepMs: Duration }>;

/** Reads options, and leaves out those that are not set. The leader checks the ranges. @throws RpcError `INPUT_INVALID` */
export function readOptions<Options extends object>(kind: keyof typeof READERS, options: Options | undefined): Options {
  if (options === undefined) return {} as Options;
  try {
    const read = READERS[kind].readStrictly(options);
    return Object.fromEntries(Object.entries(read).filter(([, value]) => value !== undefined)) as Options;
  } catch (error) {
    throw RpcError.from(error);
  }
}

/** @param options as {@link readOptions} returns them @throws RpcError `INPUT_INVALID`, `MESSAGE_TOO_LARGE` */
export function submissionOf(
  { name, definition }: MethodRef,
  message: unknown,
  options: JobOptions,
  inheritedKey: string | undefined,
): JobSubmission {
  if (definition.partitioning !== undefined) {
    throw operationError(
      'INPUT_INVALID',
      `${name} belongs to a partition, so it cannot be a job: call it from a job's handler`,
    );
  }
  const input = toBytes(message, 'input');
  if (input.length > LIMITS.jobMessageBytesMax) {
    const problem = `the input of ${name} has ${input.length} bytes, but that of a job can have ${LIMITS.jobMessageBytesMax}`;
    throw RpcError.of('MESSAGE_TOO_LARGE', `${problem}: store it elsewhere, and pass a reference`, {
      maybeExecuted: false,
    });
  }
  const { id = timeOrderedId(), startAt, fairnessKey, ...policy } = options;
  const submission: Record<string, unknown> = Object.assign(policy, { id, input });
  if (startAt !== undefined) submission.startAtMs = Math.max(0, startAt.getTime());
  if (Number(policy.delayMs) < 0) submission.delayMs = 0;
  if (fairnessKey || inheritedKey !== undefined) submission.fairnessKey = fairnessKey || inheritedKey;
  if (!fairnessKey && isRecord(message) && typeof message.key === 'string') {
    const key = message.key.slice(-LIMITS.fairnessKeyCharsMax).replace(/^\p{Cs}/u, '');
    if (definition.shardOf !== undefined) Object.assign(submission, { fairnessKey: key, isSerial: true });
    else if (definition === BY_NAME) submission.actorKey = key;
  }
  return submission as unknown as JobSubmission;
}

/** The definition of a method of which only the name is known. */
export const BY_NAME: MethodRef['definition'] = { kind: 'unary' };

/** A version 7 UUID. Neighbouring keys make a large backlog much cheaper to store and to load than random ones. */
function timeOrderedId(): string {
  const time = Date.now().toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}

const OBJECT = { expected: 'an object', parse: (value: unknown) => (isRecord(value) ? value : undefined) };
const CONTEXT = {
  expected: "a handler's context",
  parse: (value: unknown) =>
    isRecord(value) && typeof value.method === 'string' && isRecord(value.headers) ? value : undefined,
};
const SELECTION_RULES = { state: oneOf(...JOB_STATES), fairnessKey: OPTION.key };
const JOB_RULES = {
  id: OPTION.key,
  delayMs: OPTION.duration,
  startAt: {
    expected: 'a valid Date',
    parse: (value: unknown) => (isDate(value) && !Number.isNaN(value.getTime()) ? value : undefined),
  },
  priority: oneOf(...JOB_PRIORITIES),
  fairnessKey: OPTION.key,
  filter: OPTION.key,
  attempts: OPTION.count,
  backoffMs: OPTION.duration,
  timeoutMs: OPTION.duration,
  leaseMs: OPTION.duration,
};
const READERS = {
  job: new OptionReader('INPUT_INVALID', JOB_RULES),
  submit: new OptionReader('INPUT_INVALID', {
    ...JOB_RULES,
    headers: OBJECT,
    transaction: OBJECT,
    parent: CONTEXT,
    matchBy: oneOf('input', 'id'),
    inheritedKey: OPTION.key,
    signal: OPTION.signal,
  }),
  wait: new OptionReader('INPUT_INVALID', { signal: OPTION.signal }),
  list: new OptionReader('INPUT_INVALID', { ...SELECTION_RULES, after: OPTION.count, limit: OPTION.count }),
  children: new OptionReader('INPUT_INVALID', { state: SELECTION_RULES.state, after: OBJECT, limit: OPTION.count }),
  selection: new OptionReader('INPUT_INVALID', SELECTION_RULES),
  settings: new OptionReader('INPUT_INVALID', {
    paused: OPTION.flag,
    ratePerSecond: {
      expected: 'a number from 0',
      parse: (value) => (parseNumber(value) >= 0 ? parseNumber(value) : undefined),
    },
    keepMs: OPTION.duration,
    keepCount: OPTION.count,
  }),
};
