/** Parsers for the options of the metadata API. Their errors are `KV_INVALID`. */
import { OPTION, OptionReader, type OptionRule, oneOf } from '../../base/index.js';

const COMMON = { timeoutMs: OPTION.duration, signal: OPTION.signal };

const LEASE: OptionRule = {
  expected: 'a lease or its id',
  parse: (value) => OPTION.count.parse(typeof value === 'object' && value !== null && 'id' in value ? value.id : value),
};

export const READ_OPTIONS = new OptionReader('KV_INVALID', {
  ...COMMON,
  consistency: oneOf('linearizable', 'lease', 'eventual', 'default'),
  revision: OPTION.count,
  limit: OPTION.count,
  keysOnly: OPTION.flag,
});

export const WRITE_OPTIONS = new OptionReader('KV_INVALID', {
  ...COMMON,
  exactlyOnce: OPTION.flag,
  priority: oneOf('high', 'normal', 'low'),
  lease: LEASE,
  returnPrevious: OPTION.flag,
});

/** For the operations of a transaction. */
export const OPERATION_OPTIONS = new OptionReader('KV_INVALID', {
  lease: LEASE,
  returnPrevious: OPTION.flag,
  limit: OPTION.count,
  keysOnly: OPTION.flag,
  countOnly: OPTION.flag,
});

export const WATCH_OPTIONS = new OptionReader('KV_INVALID', {
  fromRevision: OPTION.count,
  withPrevious: OPTION.flag,
  waitForRoom: OPTION.flag,
  signal: OPTION.signal,
});

export const LOCK_OPTIONS = new OptionReader('KV_INVALID', { ...COMMON, ttlMs: OPTION.duration });

/** The `limit` of a command, in which 0 means none. */
export function limitOf(limit: number | undefined): number {
  return limit === undefined || limit === Number.POSITIVE_INFINITY ? 0 : limit;
}
