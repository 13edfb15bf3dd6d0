import { brandClass, formatPath, hiddenData, type Path, RpcError, unsendableKind } from '../../base/index.js';
import { isBytes } from '../../rpc/index.js';
import { textOfKey } from '../protocol/key-text.js';
import type { KeyValue } from '../protocol/key-value.js';

/** A value to store. Bytes are stored unchanged, strings as UTF-8, and `{ json: value }` as JSON. */
export type MetadataValue = Uint8Array | string | { readonly json: unknown };

/** A key and its value at one revision. */
export class MetadataEntry {
  static {
    brandClass(MetadataEntry, 'MetadataEntry');
  }

  /** Invalid UTF-8, which etcd clients may write, appears as U+FFFD. */
  readonly key: string;
  /** Empty if only keys were requested. Must not be modified. */
  readonly value: Uint8Array;
  /** The revision at which the key was last created. */
  readonly createRevision: number;
  /** The revision that last modified the key. Compare it in a transaction for a compare-and-swap. */
  readonly modRevision: number;
  /** 1 when the key is created, incremented by every change. */
  readonly version: number;
  /** The lease that the key is attached to; 0 for none. */
  readonly lease: number;

  /** @hidden */
  constructor(item: KeyValue) {
    this.key = textOfKey(item.key);
    this.value = item.value;
    this.createRevision = item.createRevision;
    this.modRevision = item.modRevision;
    this.version = item.version;
    this.lease = item.lease;
  }

  /** The value as UTF-8 text. */
  text(): string {
    return Buffer.from(this.value.buffer, this.value.byteOffset, this.value.byteLength).toString('utf8');
  }

  /** The value as JSON. Its shape is not validated. @throws SyntaxError */
  json<T = unknown>(): T {
    return JSON.parse(this.text()) as T;
  }
}

export function entryOf(item: KeyValue | undefined): MetadataEntry | undefined {
  return item === undefined ? undefined : new MetadataEntry(item);
}

/** Returns a copy, so `value` may be modified afterwards. @throws RpcError `KV_INVALID` */
export function bytesOfValue(value: MetadataValue): Uint8Array {
  if (typeof value === 'string') return Buffer.from(value);
  if (isBytes(value)) return Buffer.from(value);
  const json = typeof value === 'object' && value !== null && 'json' in value ? stringify(value.json) : undefined;
  if (json === undefined) throw RpcError.of('KV_INVALID', 'a value must be a string, bytes or { json: ... }');
  return Buffer.from(json);
}

function stringify(value: unknown): string | undefined {
  try {
    const json = JSON.stringify(value);
    rejectLosses(value, []);
    return json;
  } catch (error) {
    throw RpcError.of('KV_INVALID', `the value cannot be written as JSON: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

/** `JSON.stringify` would write `{}` for a `Map`, an `Error` or an instance with private fields, and `null` for `NaN`. */
function rejectLosses(value: unknown, path: Path): void {
  const { toJSON } = Object(value) as { toJSON?: unknown };
  const json: unknown = typeof toJSON === 'function' ? toJSON.call(value) : value;
  const isObject = typeof json === 'object' && json !== null;
  const isList = Array.isArray(json) && hiddenData(json) === undefined;
  let lost = isObject && !isList ? unsendableKind(json) : undefined;
  if (typeof json === 'number' && !Number.isFinite(json)) lost = String(json);
  if (lost !== undefined) throw new TypeError(`${formatPath('json', path)} is ${lost}`);
  if (!isObject) return;
  for (const [key, item] of Array.isArray(json) ? json.entries() : Object.entries(json)) {
    rejectLosses(item, [...path, key]);
  }
}
