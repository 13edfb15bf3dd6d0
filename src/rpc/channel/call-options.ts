import { AsyncResource } from 'node:async_hooks';
import {
  type Clock,
  isNodeId,
  LIMITS,
  OPTION,
  OptionReader,
  type OptionRule,
  oneOf,
  operationError,
  parseSize,
  type RpcError,
  SIZE_FORMS,
  typeOf,
} from '../../base/index.js';
import { TRAFFIC_CLASSES } from '../../transport/index.js';
import type { CallOptions, ClusterCallOptions, MethodRef } from '../caller.js';
import { QueueBudget } from '../queue-budget.js';
import { isPlain } from '../wire/sendable.js';

/** Reads the options of a call. Its errors are `INPUT_INVALID`. */
export const CALL_OPTIONS = new OptionReader('INPUT_INVALID', {
  timeoutMs: OPTION.duration,
  queueTimeoutMs: { expected: `${OPTION.duration.expected}, at least 0`, parse: parseQueueTimeout },
  queueBudget: { expected: 'a budget', parse: (value) => value },
  signal: OPTION.signal,
  headers: {
    expected: 'a plain object of strings',
    parse: (value) => (isObject(value) && typeOf(value) === 'Object' ? { ...value } : undefined),
  },
  priority: oneOf(...TRAFFIC_CLASSES),
  idempotent: OPTION.flag,
  waitForReady: OPTION.flag,
  compress: { expected: `true, false, ${SIZE_FORMS}`, parse: parseCompress },
  context: { expected: 'the context of a handler', parse: (value) => (isObject(value) ? value : undefined) },
  onHeaders: { expected: OPTION.callback.expected, parse: parseHeadersCallback },
  onCarrier: OPTION.callback,
  expectedReason: { expected: 'a reason', parse: (value) => (typeof value === 'string' ? value : undefined) },
  isTimeoutUntrusted: OPTION.flag,
  stallMs: OPTION.duration,
  isInputTimed: OPTION.flag,
  ownerSignal: { expected: OPTION.signal.expected, parse: (value) => value },
  filter: { expected: 'a string such as "zone=a"', parse: (value) => (typeof value === 'string' ? value : undefined) },
  worker: { expected: 'the id of a worker', parse: (value) => (isNodeId(value) ? value : undefined) },
  hedgeAfterMs: OPTION.duration,
  hashKey: OPTION.key,
  fairnessKey: {
    expected: `a well-formed string of at most ${LIMITS.fairnessKeyCharsMax} characters`,
    parse: parseFairnessKey,
  },
} satisfies Record<keyof ClusterCallOptions, OptionRule>);

/** Starts the budget of a call that has a limit, unless an outer layer has done so. */
export function withQueueBudget<Options extends CallOptions | undefined>(
  { name, definition }: MethodRef,
  options: Options,
  clock: Clock,
): Options {
  const limitMs = options?.queueTimeoutMs ?? definition.queueTimeoutMs;
  if (limitMs === undefined || options?.queueBudget !== undefined) return options;
  return { ...options, queueBudget: new QueueBudget(name, limitMs, clock.nowMs()) };
}

/** The error of a call that has the option `worker`, although it cannot choose its worker. */
export function workerOptionError(call: string): RpcError {
  return operationError('INPUT_INVALID', `the option worker does not apply to ${call}`);
}

/** Binds the callback to the caller's async context. It is called from a socket's, which all calls share. */
function parseHeadersCallback(value: unknown): unknown {
  if (typeof value !== 'function') return undefined;
  const scope = new AsyncResource('FlotillaHeaders');
  return (headers: unknown): unknown => scope.runInAsyncScope(() => value(headers));
}

function parseQueueTimeout(value: unknown): number | undefined {
  const limitMs = OPTION.duration.parse(value);
  return limitMs !== undefined && limitMs >= 0 ? limitMs : undefined;
}

function parseCompress(value: unknown): unknown {
  if (typeof value === 'number') return Number.isNaN(value) ? undefined : value;
  const sizeBytes = parseSize(value);
  return Number.isNaN(sizeBytes) ? OPTION.flag.parse(value) : sizeBytes;
}

/** A header would change a string that is not plain. */
function parseFairnessKey(value: unknown): string | undefined {
  const key = OPTION.key.parse(value);
  return key !== undefined && key.length <= LIMITS.fairnessKeyCharsMax && isPlain(key) ? key : undefined;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
