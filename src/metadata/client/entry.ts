import { RpcError } from '../../base/index.js';
import { isBytes } from '../../rpc/index.js';
import { textOfKey } from '../protocol/key-text.js';
import type { KeyValue } from '../protocol/key-value.js';

/** A value to be stored: bytes as they are, text as UTF-8, and `{ json: value }` as JSON. */
export type MetadataValue = Uint8Array | string | { readonly json: unknown };

/** A key with its value, as it was at one revision. */
export class MetadataEntry {
  /** Bytes that are not UTF-8, as clients of etcd may write them, appear as U+FFFD. */
  readonly key: string;
  /** Empty when only keys were asked for. Must not be changed. */
  readonly value: Uint8Array;
  /** The revision that created the key; if it was deleted since, the one that created it again. */
  readonly createRevision: number;
  /** The revision of this value. Compare it in a transaction in order to change only what was read. */
  readonly modRevision: number;
  /** 1 when the key was created, then one more with every change. */
  readonly version: number;
  /** The lease that the key is deleted with; 0 for none. */
  readonly lease: number;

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

  /** The value as JSON. Checking its shape is up to the caller. @throws SyntaxError */
  json<T = unknown>(): T {
    return JSON.parse(this.text()) as T;
  }
}

export function entryOf(item: KeyValue | undefined): MetadataEntry | undefined {
  return item === undefined ? undefined : new MetadataEntry(item);
}

/** Returns new bytes, which later changes of `value` do not affect. @throws RpcError `KV_INVALID` */
export function bytesOfValue(value: MetadataValue): Uint8Array {
  if (typeof value === 'string') return Buffer.from(value);
  if (isBytes(value)) return Buffer.from(value);
  const json = typeof value === 'object' && value !== null && 'json' in value ? stringify(value.json) : undefined;
  if (json === undefined) throw RpcError.of('KV_INVALID', 'a value must be a string, bytes or { json: ... }');
  return Buffer.from(json);
}

function stringify(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch (error) {
    throw RpcError.of('KV_INVALID', `the value cannot be written as JSON: ${(error as Error).message}`, {
      cause: error,
    });
  }
}
