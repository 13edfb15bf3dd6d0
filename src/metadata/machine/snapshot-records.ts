import type { ByteWriter } from '../../base/index.js';
import { encodePutReply } from '../protocol/reply-encoder.js';
import type { Lease } from './lease-table.js';
import { REPLY_FORGOTTEN, type StoredReply } from './reply-window.js';
import type { KvState } from './state.js';
import { NO_ROW } from './versions/row-pages.js';
import type { VersionStore } from './versions/version-store.js';

/**
 * Writes the state as a sequence of records: the head, all keys in key order, all changes in revision order, the
 * leases, the sessions, the stored replies, and the end. Equal states have equal records, and therefore equal hashes.
 *
 * ```
 *   head     "FKV" · version (2) · revision · compact revision · reclaimed revision · clock · next lease
 *   key      key · revision · version        what it was before the first change; revision 0 and no version for nothing
 *   change   number of the key, from 0 · revision · version
 *   version  flag · [create revision · version · lease · value]     the flag is 0 for a deletion
 *   lease    id · time to live · expiry · flag                      the flag is 1 for a lease of the cluster
 *   session  id · floor
 *   reply    session · sequence · flag · [reply]                    the flag is 0 for a reply that was dropped
 *   end      number of records before this one
 * ```
 *
 * Changes are in chronological order, so that memory is read in the order in which it was written.
 *
 * Yields after each record with which the writer reaches `fullBytes`. The caller must then drain it.
 *
 * @param keeps writes only the keys for which it returns true, without their history
 */
export function* writeRecords(
  state: KvState,
  writer: ByteWriter,
  fullBytes: number,
  keeps?: (key: string) => boolean,
): Generator<void> {
  const { store, leases, sessions } = state;
  writeHead(writer, state, keeps === undefined);
  const keys =
    keeps === undefined ? writeStore(store, writer, fullBytes) : writeLatest(store, writer, fullBytes, keeps);
  let count = 1 + (yield* keys);
  for (const [, lease] of leases.leases.entries()) {
    writeLease(writer, lease);
    count += 1;
    if (writer.length >= fullBytes) yield;
  }
  for (const { id, replies } of sessions.sessions()) {
    writer.byte(RECORD.session);
    writer.uint(id);
    writer.uint(replies.floor);
    count += 1;
    if (writer.length >= fullBytes) yield;
  }
  for (const { id, replies } of sessions.sessions()) {
    for (const sequence of replies.sequences()) {
      writeReply(writer, id, sequence, replies.get(sequence) ?? REPLY_FORGOTTEN);
      count += 1;
      if (writer.length >= fullBytes) yield;
    }
  }
  writer.byte(RECORD.end);
  writer.uint(count);
}

function writeHead(writer: ByteWriter, { store, leases }: KvState, hasHistory: boolean): void {
  writer.byte(RECORD.head);
  writer.text(MAGIC);
  writer.uint(VERSION);
  const { revision, compactRevision, reclaimedRevision } = store;
  writer.uint(revision);
  writer.uint(hasHistory ? compactRevision : revision);
  writer.uint(hasHistory ? reclaimedRevision : revision);
  writer.uint(leases.clockMs);
  writer.uint(leases.nextId);
}

function writeLease(writer: ByteWriter, { id, ttlMs, expiresAtMs, isReserved }: Lease): void {
  writer.byte(RECORD.lease);
  for (const value of [id, ttlMs, expiresAtMs]) writer.uint(value);
  writer.byte(isReserved ? 1 : 0);
}

function writeReply(writer: ByteWriter, session: number, sequence: number, reply: StoredReply): void {
  writer.byte(RECORD.reply);
  writer.uint(session);
  writer.uint(sequence);
  writer.byte(reply === REPLY_FORGOTTEN ? 0 : 1);
  if (reply !== REPLY_FORGOTTEN) writer.data(typeof reply === 'number' ? encodePutReply(reply) : reply);
}

/** Returns the number of records. */
function* writeStore(store: VersionStore, writer: ByteWriter, fullBytes: number): Generator<void, number> {
  const { changes } = store;
  const numbers = new Int32Array(store.keyNumbersEnd);
  let count = 0;
  for (const [name, key] of store.entries()) {
    numbers[key] = count;
    writer.byte(RECORD.key);
    writer.latin1(name);
    const base = store.baseOf(key);
    writer.uint(base === NO_ROW ? 0 : store.revisionOf(base));
    if (base !== NO_ROW) store.writeVersion(base, writer);
    count += 1;
    if (writer.length >= fullBytes) yield;
  }
  for (let position = 0; position < changes.length; position += 1) {
    const change = changes.at(position);
    writer.byte(RECORD.change);
    writer.uint(numbers[store.keyOf(change)] as number);
    writer.uint(store.revisionOf(change));
    store.writeVersion(change, writer);
    if (writer.length >= fullBytes) yield;
  }
  return count + changes.length;
}

/** Writes the latest versions of some keys, as if all history had been reclaimed. Returns the number of records. */
function* writeLatest(
  store: VersionStore,
  writer: ByteWriter,
  fullBytes: number,
  keeps: (key: string) => boolean,
): Generator<void, number> {
  let count = 0;
  for (const [name, key] of store.entries()) {
    const version = store.liveOf(key);
    if (version === NO_ROW || !keeps(name)) continue;
    writer.byte(RECORD.key);
    writer.latin1(name);
    writer.uint(store.revisionOf(version));
    store.writeVersion(version, writer);
    count += 1;
    if (writer.length >= fullBytes) yield;
  }
  return count;
}

/** The types of records. */
export const RECORD = { head: 1, key: 2, change: 3, lease: 4, session: 5, reply: 6, end: 7 } as const;
/** The magic string at the start of the head record. */
export const MAGIC = 'FKV';
export const VERSION = 2;
