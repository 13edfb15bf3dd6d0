import type {
  MetadataEntry,
  Transaction,
  TransactionResult,
  TxnCondition,
  TxnOperation,
  TxnOperationResult,
} from '../../metadata/index.js';
import { withMetadata } from '../connect-client.js';
import { EXIT_OK, UsageError } from '../failure.js';
import { readJson } from '../input/read-input.js';
import { print, printJson } from '../output/print.js';
import { bytesOfBase64, entryJson, entryLine } from './entry-format.js';
import type { KvFlags } from './options.js';

/** Runs `kv txn`, which prints whether the conditions held, and the results of the operations. */
export async function runTransaction(document: string, flags: KvFlags): Promise<number> {
  const transaction = parseTransaction(await readJson(document));
  const result = await withMetadata(flags, (metadata) => metadata.txn(transaction, { timeoutMs: flags.timeout }));
  if (flags.json) printJson({ ...result, results: result.results.map(resultJson) });
  else print(formatResult(result));
  return EXIT_OK;
}

function formatResult({ succeeded, revision, results }: TransactionResult): string {
  const head = `${succeeded ? 'succeeded' : 'not succeeded'}, revision ${revision}`;
  return [head, ...results.flatMap(resultLines)].join('\n');
}

function resultLines(result: TxnOperationResult): string[] {
  switch (result.type) {
    case 'put':
      return ['put', ...previousLines(result.previous === undefined ? [] : [result.previous])];
    case 'delete':
      return [`deleted ${result.deleted}`, ...previousLines(result.previous)];
    case 'get':
      return [`got ${result.items.length} of ${result.count}`, ...result.items.map((item) => `  ${entryLine(item)}`)];
  }
}

function previousLines(entries: readonly MetadataEntry[]): string[] {
  return entries.map((entry) => `  was ${entryLine(entry)}`);
}

function resultJson(result: TxnOperationResult): unknown {
  switch (result.type) {
    case 'put':
      return { type: 'put', ...(result.previous === undefined ? {} : { previous: entryJson(result.previous) }) };
    case 'delete':
      return { ...result, previous: result.previous.map((entry) => entryJson(entry)) };
    case 'get':
      return { ...result, items: result.items.map((entry) => entryJson(entry)) };
  }
}

/**
 * Checks a parsed JSON document and turns it into a transaction. The document has the shape of the metadata API:
 * `{ "if": [...], "do": [...], "else": [...] }`. A value is text, `{ "json": ... }` or `{ "base64": "..." }`.
 *
 * @throws UsageError that names the part that is wrong
 */
export function parseTransaction(document: unknown): Transaction {
  const parts = fieldsOf(document, 'the transaction', ['if', 'do', 'else']);
  return {
    if: listOf(parts.if, 'if', conditionOf),
    do: listOf(parts.do, 'do', operationOf),
    else: listOf(parts.else, 'else', operationOf),
  };
}

function conditionOf(item: unknown, where: string): TxnCondition {
  const fields = fieldsOf(item, where, ['key', 'is', ...TARGETS]);
  const targets = TARGETS.filter((target) => target in fields);
  const [target] = targets;
  if (target === undefined || targets.length > 1) throw wrong(where, `needs one of ${TARGETS.join(', ')}`);
  const key = textOf(fields.key, `${where}.key`);
  const is = operatorOf(fields.is, `${where}.is`);
  const operand = fields[target];
  switch (target) {
    case 'exists':
      if (is !== undefined) throw wrong(where, 'must not have "is" together with "exists"');
      return { key, exists: flagOf(operand, `${where}.exists`) };
    case 'value':
      return { key, value: storedValue(operand, `${where}.value`), is };
    default:
      return { key, [target]: numberOf(operand, `${where}.${target}`), is } as unknown as TxnCondition;
  }
}

function operationOf(item: unknown, where: string): TxnOperation {
  if (has(item, 'put')) {
    const { put, value, lease, returnPrevious } = fieldsOf(item, where, ['put', 'value', 'lease', 'returnPrevious']);
    return {
      put: textOf(put, `${where}.put`),
      value: storedValue(value, `${where}.value`),
      lease: optional(lease, `${where}.lease`, numberOf),
      returnPrevious: optional(returnPrevious, `${where}.returnPrevious`, flagOf),
    };
  }
  if (has(item, 'delete')) {
    const fields = fieldsOf(item, where, ['delete', 'returnPrevious']);
    return {
      delete: keysOf(fields.delete, `${where}.delete`),
      returnPrevious: optional(fields.returnPrevious, `${where}.returnPrevious`, flagOf),
    };
  }
  if (!has(item, 'get')) throw wrong(where, 'needs one of put, delete, get');
  const { get, limit, keysOnly, countOnly } = fieldsOf(item, where, ['get', 'limit', 'keysOnly', 'countOnly']);
  return {
    get: keysOf(get, `${where}.get`),
    limit: optional(limit, `${where}.limit`, numberOf),
    keysOnly: optional(keysOnly, `${where}.keysOnly`, flagOf),
    countOnly: optional(countOnly, `${where}.countOnly`, flagOf),
  };
}

function keysOf(keys: unknown, where: string): string | { prefix: string } | { from: string; to?: string | undefined } {
  if (typeof keys === 'string') return textOf(keys, where);
  const { prefix, from, to } = fieldsOf(keys, where, ['prefix', 'from', 'to']);
  if (typeof prefix === 'string' && from === undefined && to === undefined) return { prefix };
  if (prefix !== undefined || typeof from !== 'string' || !(to === undefined || typeof to === 'string')) {
    throw wrong(where, 'must be a key, { "prefix": "..." } or { "from": "...", "to": "..." }');
  }
  return { from, to };
}

function storedValue(value: unknown, where: string): string | Uint8Array | { json: unknown } {
  if (typeof value === 'string') return value;
  if (has(value, 'json')) return { json: fieldsOf(value, where, ['json']).json };
  if (has(value, 'base64')) {
    const { base64 } = fieldsOf(value, where, ['base64']);
    if (typeof base64 === 'string') return bytesOfBase64(base64, `${where}.base64`);
  }
  throw wrong(where, 'must be text, { "json": ... } or { "base64": "..." }');
}

function operatorOf(is: unknown, where: string): ComparisonName | undefined {
  if (is === undefined) return undefined;
  const operator = OPERATORS.find((candidate) => candidate === is);
  if (operator === undefined) throw wrong(where, `must be one of ${OPERATORS.join(' ')}`);
  return operator;
}

function listOf<T>(list: unknown, where: string, read: (item: unknown, where: string) => T): readonly T[] {
  if (list === undefined) return [];
  if (!Array.isArray(list)) throw wrong(where, 'must be a list');
  return list.map((item, index) => read(item, `${where}[${index}]`));
}

function optional<T>(value: unknown, where: string, read: (value: unknown, where: string) => T): T | undefined {
  return value === undefined ? undefined : read(value, where);
}

function textOf(value: unknown, where: string): string {
  if (typeof value === 'string' && value !== '') return value;
  throw wrong(where, 'must be non-empty text');
}

function flagOf(value: unknown, where: string): boolean {
  if (typeof value === 'boolean') return value;
  throw wrong(where, 'must be true or false');
}

function numberOf(value: unknown, where: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  throw wrong(where, 'must be a non-negative integer');
}

function has(value: unknown, name: string): boolean {
  return typeof value === 'object' && value !== null && Object.hasOwn(value, name);
}

/** The value as an object; throws when it has other fields than `names`. */
function fieldsOf<Name extends string>(
  value: unknown,
  where: string,
  names: readonly Name[],
): Partial<Record<Name, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) throw wrong(where, 'must be an object');
  const unknown = Object.keys(value).find((name) => !(names as readonly string[]).includes(name));
  if (unknown !== undefined) throw wrong(where, `has the unknown field "${unknown}"; allowed: ${names.join(', ')}`);
  return value as Partial<Record<Name, unknown>>;
}

function wrong(where: string, what: string): UsageError {
  return new UsageError(`${where} ${what}; see \`flotilla kv txn --help\``);
}

const TARGETS = ['exists', 'value', 'version', 'createRevision', 'modRevision', 'lease'] as const;
const OPERATORS = ['=', '!=', '<', '>'] as const;
type ComparisonName = (typeof OPERATORS)[number];
