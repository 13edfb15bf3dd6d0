/** Parsers for the options of the metadata API. Their errors are `KV_INVALID`. */
import { OPTION, OptionReader, type OptionRule, oneOf } from '../../base/index.js';

const COMMON = { timeoutMs: OPTION.duration, signal: OPTION.signal };

const LEASE: OptionRule = {
  expected: 'a lease or its id',
  parse: (value) => OPTION.count.parse(typeof value === 'object' && value !== null && 'id' in value ? value.id : value),
};

/**
 * Where the options belong that change a call's effect or result. Other calls reject them, because a `delete` that ignored its
 * `limit` would delete too much. The others, such as `priority`, may be in an object that all calls share.
 */
const PLACES = {
  returnPrevious: 'it belongs to put and delete, and in a transaction to each such operation; watch has withPrevious',
  withPrevious: 'it belongs to watch; put and delete have returnPrevious',
  lease: 'it belongs to put, and in a transaction to each put operation',
  ttlMs: 'it belongs to locks and elections; to let a key expire, pass a lease to put',
  revision:
    'it belongs to reads outside a transaction; watch has fromRevision, and a transaction can compare modRevision',
  fromRevision: 'it belongs to watch; reads have revision',
  limit: 'it belongs to range, entries and pages, and in a transaction to each get operation',
  keysOnly: 'it belongs to range, entries and pages, and in a transaction to each get operation',
  countOnly: 'it belongs to a get operation of a transaction; elsewhere use count',
};

function reader(rules: Readonly<Record<string, OptionRule>>): OptionReader {
  return new OptionReader('KV_INVALID', rules, PLACES);
}

export const READ_OPTIONS = reader({
  ...COMMON,
  consistency: oneOf('linearizable', 'lease', 'eventual', 'default'),
  revision: OPTION.count,
  limit: OPTION.count,
  keysOnly: OPTION.flag,
});

const WRITE = { ...COMMON, exactlyOnce: OPTION.flag, priority: oneOf('high', 'normal', 'low') };
const DELETE = { returnPrevious: OPTION.flag };
const PUT = { lease: LEASE, returnPrevious: OPTION.flag };

export const WRITE_OPTIONS = reader(WRITE);
export const PUT_OPTIONS = reader({ ...WRITE, ...PUT });
export const DELETE_OPTIONS = reader({ ...WRITE, ...DELETE });

/** For the object with `if`, `do` and `else`, which has no options. */
export const TRANSACTION_OPTIONS = new OptionReader(
  'KV_INVALID',
  {},
  {
    ...PLACES,
    ...Object.fromEntries(Object.keys(WRITE).map((name) => [name, 'it belongs to the second argument of txn'])),
  },
);

/** For the operations of a transaction. */
export const OPERATION_OPTIONS = {
  put: reader(PUT),
  delete: reader(DELETE),
  get: reader({ limit: OPTION.count, keysOnly: OPTION.flag, countOnly: OPTION.flag }),
};

export const WATCH_OPTIONS = reader({
  fromRevision: OPTION.count,
  withPrevious: OPTION.flag,
  waitForRoom: OPTION.flag,
  signal: OPTION.signal,
});

export const LOCK_OPTIONS = reader({ ...COMMON, ttlMs: OPTION.duration });

/** The `limit` of a command, in which 0 means none. */
export function limitOf(limit: number | undefined): number {
  return limit === undefined || limit === Number.POSITIVE_INFINITY ? 0 : limit;
}
