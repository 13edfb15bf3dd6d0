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
  let from = after === null ? prefix : `${after}\u0000`;
  const keys: MetadataEntry[] = [];
  for (let page = 1; ; page += 1) {
    const options = { consistency: 'eventual', limit: PAGE_KEYS, timeoutMs: TIMEOUT_MS } as const;
    const { items, more, revision } = await metadata.range({ from, to }, options);
    keys.push(...items.filter(({ key }) => reader.mayRead(key)));
    const last = items.at(-1);
    if (!more || last === undefined || keys.length > 0 || page === PAGES_MAX) {
      return { revision, more: more && keys.length > 0, keys: keys.map((entry) => keyView(entry, PREVIEW_BYTES)) };
    }
    from = `${last.key}\u0000`;
  }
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
 * Sets a key to the body of the request, or deletes it.
 *
 * @throws RpcError `FORBIDDEN`, and any error from the key-value store
 */
export async function changeKey(
  metadata: Metadata,
  reader: KeyReader,
  request: IncomingMessage,
  key: string,
): Promise<void> {
  if (key.startsWith(RESERVED_PREFIX) || !reader.mayWrite(key)) {
    throw forbidden(`write:${key}`, `no permission to change ${JSON.stringify(key)}: see --http-metadata`);
  }
  if (request.method === 'DELETE') await metadata.delete(key, { timeoutMs: TIMEOUT_MS });
  else await metadata.put(key, await bodyOf(request), { timeoutMs: TIMEOUT_MS });
  // The page next lists the keys from this director's replica. This read waits until the replica has applied the
  // change. The key is changed even if the read fails.
  await metadata.get(key, { timeoutMs: TIMEOUT_MS }).catch(() => undefined);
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
    revision: modRevision,
    hasLease: lease !== 0,
  };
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
/** The maximum number of pages that one request scans for a key that its sender may see. */
const PAGES_MAX = 20;
const PREVIEW_BYTES = 160;
const VALUE_BYTES = 64 * 1_024;
const TIMEOUT_MS = 5_000;
