import { messageOrCause, operationError, unsupportedFormat } from '../base/index.js';
import type { Metadata } from '../metadata/index.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../rpc/index.js';
import { shardOfKey } from './definition/index.js';

/**
 * Holds the state of one actor type. For each key it must remember the highest token passed to `load` or `save`, even
 * while the key has no state, and compare and update it atomically with the state.
 */
export interface ActorStore {
  /** Raises the key's token to `token`, and returns its latest state; `undefined` when it has none. */
  load(key: string, token: number): Promise<Uint8Array | undefined>;
  /**
   * Durably replaces the state, or deletes it for `undefined`. Returns false and changes nothing if the key has a higher token.
   * An error counts as an unknown outcome, unless it is an `RpcError` whose `maybeExecuted` is false.
   */
  save(key: string, state: Uint8Array | undefined, token: number): Promise<boolean>;
}

/** The token of a key is the revision of its shard's claim, so a load has nothing to raise. */
export function metadataStore(metadata: Metadata, prefix: string): ActorStore {
  return {
    load: async (key) => (await metadata.get(`${prefix}state/${key}`, { consistency: 'linearizable' }))?.value,
    async save(key, value, token) {
      const stateKey = `${prefix}state/${key}`;
      const { succeeded } = await metadata.txn({
        if: [{ key: claimKey(prefix, shardOfKey(key)), modRevision: token }],
        do: [value === undefined ? { delete: stateKey } : { put: stateKey, value }],
      });
      return succeeded;
    },
  };
}

/** The key that names the owner of a shard. */
export function claimKey(prefix: string, shard: number): string {
  return `${prefix}owners/shards/${shard}`;
}

/**
 * A byte with the format, the version as a uint32, and then the state as a message.
 *
 * @throws RpcError `OUTPUT_INVALID` for a value that no message can hold
 */
export function encodeState(state: unknown, version = 1): Uint8Array {
  try {
    const head = Buffer.of(WITH_NUMBER_KEYS, 0, 0, 0, 0);
    head.writeUInt32BE(version, 1);
    return Buffer.concat([head, joinedMessage(encodeMessage(state, 'state'))]);
  } catch (cause) {
    throw operationError('OUTPUT_INVALID', `the state cannot be saved: ${messageOrCause(cause)}`, { cause });
  }
}

/** @throws FlotillaError `FORMAT_UNSUPPORTED`; RpcError `MESSAGE_UNDECODABLE` */
export function decodeState(stored: Uint8Array): { readonly version: number; readonly state: unknown } {
  const bytes = Buffer.from(stored.buffer, stored.byteOffset, stored.length);
  if (bytes[0] === UNVERSIONED) return { version: 1, state: decodeMessage(bytes, 1, bytes.length) };
  if (bytes[0] !== VERSIONED && bytes[0] !== WITH_NUMBER_KEYS)
    throw unsupportedFormat('the state', bytes[0] ?? 0, WITH_NUMBER_KEYS);
  const state = decodeMessage(bytes, 5, bytes.length);
  return { version: bytes.readUInt32BE(1), state };
}

export const ACTORS_PREFIX = 'flotilla/actors/';
/** The message directly follows the format. */
const UNVERSIONED = 1;
/** Adds the version, and typed arrays. */
const VERSIONED = 2;
/** Adds a `Map` or `Set` with many numeric keys. */
const WITH_NUMBER_KEYS = 3;
