/** Reads and writes the cluster's internal JSON records in the key-value store. */
import type { PutOp } from './command.js';

export function jsonPut(key: string, content: unknown): PutOp {
  return { type: 'put', key, value: Buffer.from(JSON.stringify(content)), lease: 0, returnPrevious: false };
}

/** Returns `undefined` when the value is not JSON or `decode` throws, because another version may have written it. */
export function readJson<T>(value: Uint8Array, decode: (json: Record<string, unknown>) => T): T | undefined {
  try {
    return decode(JSON.parse(Buffer.from(value).toString()));
  } catch {
    return undefined;
  }
}
