import { AsyncResource } from 'node:async_hooks';
import {
  LIMITS,
  OPTION,
  OptionReader,
  type OptionRule,
  oneOf,
  parseSize,
  SIZE_FORMS,
  typeOf,
} from '../../base/index.js';
import { TRAFFIC_CLASSES } from '../../transport/index.js';
import type { ClusterCallOptions } from '../caller.js';
import { isPlain } from '../wire/sendable.js';

/** Reads the options of a call. Its errors are `INPUT_INVALID`. */
export const CALL_OPTIONS = new OptionReader('INPUT_INVALID', {
  timeoutMs: OPTION.duration,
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
  pausesHandler: OPTION.flag,
  isTimeoutUntrusted: OPTION.flag,
  ownerSignal: { expected: OPTION.signal.expected, parse: (value) => value },
  filter: { expected: 'a string such as "zone=a"', parse: (value) => (typeof value === 'string' ? value : undefined) },
  hedgeAfterMs: OPTION.duration,
  hashKey: OPTION.key,
  fairnessKey: {
    expected: `a well-formed string of at most ${LIMITS.fairnessKeyCharsMax} characters`,
    parse: parseFairnessKey,
  },
} satisfies Record<keyof ClusterCallOptions, OptionRule>);

/** Binds the callback to the caller's async context. It is called from a socket's, which all calls share. */
function parseHeadersCallback(value: unknown): unknown {
  if (typeof value !== 'function') return undefined;
  const scope = new AsyncResource('FlotillaHeaders');
  return (headers: unknown): unknown => scope.runInAsyncScope(() => value(headers));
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
