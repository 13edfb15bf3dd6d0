import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { LIMITS, RpcError } from '../base/index.js';
import { type Metadata, type MetadataEntry, RESERVED_PREFIX } from '../metadata/index.js';
import type { KeysPage, KeyView } from './snapshot.js';

/** The key permissions of a request's sender. */
export interface KeyReader {
  mayRead(key: string): boolean;
  mayWrite(key: string): boolean;
}

/**
 * Reads a page of keys that begin with `prefix`, after the key `after`. The director reads its local replica, so this
 * also works without a leader. Keys that the reader may not see are omitted.
 *
 * @throws RpcError `FORBIDDEN` when the reader may see no keys at all
 */
export async function listKeys(metadata: Metadata, reader: KeyReader, query: URLSearchParams): Promise<KeysPage> {
  if (!reader.mayRead('')) throw forbidden('read', 'no permission to read keys: see --http-metadata');
  const prefix = query.get('prefix') ?? '';
  const after = query.get('after');
  // The range ends after the last possible key with this prefix.
  const to = prefix === '' ? undefined : `${prefix}\u{10FFFF}`;
  const from = after === null ? prefix : `${after}\u0000`;
  const options = { consistency: 'eventual', limit: SCANNED_KEYS_MAX, timeoutMs: TIMEOUT_MS } as const;
  let revision = 0;
  // Unlike `range`, a page has a bounded size.
  for await (const page of metadata.pages({ from, to }, options)) {
    revision = page.revision;
    const visible = page.items.filter(({ key }) => reader.mayRead(key));
    const keys = visible.slice(0, PAGE_KEYS).map((entry) => keyView(entry, PREVIEW_BYTES));
    if (keys.length > 0) return { revision, more: page.more || visible.length > PAGE_KEYS, keys };
  }
  return { revision, more: false, keys: [] };
}

/** Reads one key with its value. @throws RpcError `FORBIDDEN` */
export async function readKey(metadata: Metadata, reader: KeyReader, key: string): Promise<KeyView | undefined> {
  if (key.startsWith(RESERVED_PREFIX) || !reader.mayRead(key)) {
    throw forbidden(`read:${key}`, `no permission to read ${JSON.stringify(key)}`);
  }
  const entry = await metadata.get(key, { consistency: 'eventual', timeoutMs: TIMEOUT_MS });
  return entry === undefined ? undefined : keyView(entry, VALUE_BYTES);
}

/**
 * Sets the query's `key` to the body of the request, or deletes it, provided that the key still has the `revision` that the page has
 * shown. Revision 0 stands for a key that does not exist. The key keeps its lease.
 *
 * @returns why nothing was changed, or `undefined` on success
 * @throws RpcError `FORBIDDEN`, `INPUT_INVALID`, and any error from the key-value store
 */
export async function changeKey(
  metadata: Metadata,
  reader: KeyReader,
  request: IncomingMessage,
  query: URLSearchParams,
): Promise<string | undefined> {
  const key = query.get('key') ?? '';
  if (key.startsWith(RESERVED_PREFIX) || !reader.mayWrite(key)) {
    throw forbidden(`write:${key}`, `no permission to change ${JSON.stringify(key)}: see --http-metadata`);
  }
  const revision = revisionOf(query);
  const operation =
    request.method === 'DELETE'
      ? { delete: key }
      : { put: key, value: await bodyOf(request), keepsLease: revision !== 0 };
  const transaction = { if: [{ key, modRevision: revision }], do: [operation] };
  const { succeeded } = await metadata.txn(transaction, { timeoutMs: TIMEOUT_MS });
  // The page next reads from this director's replica. This read waits until the replica has applied the transaction,
  // whose outcome stands even if the read fails.
  await metadata.get(key, { consistency: 'linearizable', timeoutMs: TIMEOUT_MS }).catch(() => undefined);
  return succeeded ? undefined : conflictOf(revision);
}

function revisionOf(query: URLSearchParams): number {
  const text = query.get('revision') ?? '';
  if (/^\d+$/.test(text) && Number.isSafeInteger(Number(text))) return Number(text);
  throw RpcError.of('INPUT_INVALID', 'revision must be the revision of the key, or 0 for a new key');
}

function conflictOf(revision: number): string {
  const cause =
    revision === 0 ? 'this key already exists' : `this key was written or deleted after revision ${revision}`;
  return `nothing was changed: ${cause}`;
}

function forbidden(permission: string, message: string): RpcError {
  return RpcError.of('FORBIDDEN', message, { details: { right: permission } });
}

function keyView({ key, value, modRevision, lease }: MetadataEntry, bytesMax: number): KeyView {
  const part = Buffer.from(value.buffer, value.byteOffset, Math.min(value.length, bytesMax));
  const isText = isUtf8(value);
  return {
    key,
    value: part.toString(isText ? 'utf8' : 'base64'),
    encoding: isText ? 'text' : 'base64',
    sizeBytes: value.length,
    isTruncated: value.length > bytesMax,
    revision: modRevision,
    hasLease: lease !== 0,
    whyReadOnly: whyReadOnly(value, isText),
  };
}

/** Why a text field cannot hold the value exactly, so that saving would damage it. */
function whyReadOnly(value: Uint8Array, isText: boolean): string | undefined {
  if (!isText) return 'it is not UTF-8 text';
  if (value.length > VALUE_BYTES) return 'it is larger than 64 KiB';
  return value.includes(CARRIAGE_RETURN) ? 'a browser would change its carriage returns' : undefined;
}

async function bodyOf(request: IncomingMessage): Promise<Uint8Array> {
  const chunks: Buffer[] = [];
  let sizeBytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    sizeBytes += chunk.length;
    if (sizeBytes > LIMITS.kvLargeValueBytesMax) {
      throw RpcError.of('KV_TOO_LARGE', `the value exceeds the limit of ${LIMITS.kvLargeValueBytesMax} bytes`);
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

const PAGE_KEYS = 100;
/** The maximum number of keys that one request scans for one that its sender may see. */
const SCANNED_KEYS_MAX = 2_000;
const PREVIEW_BYTES = 160;
const VALUE_BYTES = 64 * 1_024;
const CARRIAGE_RETURN = 0x0d;
const TIMEOUT_MS = 5_000;
