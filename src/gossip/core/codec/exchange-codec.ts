/**
 * Encodes and decodes the three messages of a push-pull exchange, which travel over control lanes. The format:
 *
 * ```
 *   request: | version u8 | alive | buckets u16 | digest u32 each |
 *   reply:   | version u8 | sender | buckets u16 | bucket u16 each | entries u32 | entry each |
 *   push:    | version u8 | sender | entries u32 | entry each |
 *   entry:   | state u8: 0 alive, 1 suspect, 2 dead, 3 left | alive |
 * ```
 */
import { ByteReader, ByteWriter, MalformedBytes } from '../../../base/index.js';
import { GOSSIP_BOUNDS } from '../bounds.js';
import { DIGEST_BUCKETS } from '../member-table.js';
import type { Alive, ExchangePush, ExchangeReply, ExchangeRequest, MemberState, StateEntry } from '../messages.js';
import { readAlive, writeAlive } from './datagram-codec.js';
import { readId, writeText } from './fields.js';

export function encodeExchangeRequest(request: ExchangeRequest): Uint8Array {
  begin();
  writeAlive(writer, request.self);
  writer.uint16BE(request.digest.length);
  for (const word of request.digest) writer.uint32BE(word);
  return writer.copyOut();
}

/** Returns a description of the problem when the bytes are invalid, as the other decoders here do. Never throws. */
export function decodeExchangeRequest(bytes: Uint8Array): ExchangeRequest | string {
  return decode(bytes, (from) => {
    const self = readAlive(from);
    if (from.uint16BE() !== DIGEST_BUCKETS) throw new MalformedBytes('the digest has the wrong size');
    const digest = new Uint32Array(DIGEST_BUCKETS);
    for (let i = 0; i < DIGEST_BUCKETS; i += 1) digest[i] = from.uint32BE();
    return { self, digest };
  });
}

export function encodeExchangeReply(reply: ExchangeReply): Uint8Array {
  begin();
  writeText(writer, reply.sender);
  writer.uint16BE(reply.buckets.length);
  for (const bucket of reply.buckets) writer.uint16BE(bucket);
  writeEntries(reply.entries);
  return writer.copyOut();
}

export function decodeExchangeReply(bytes: Uint8Array): ExchangeReply | string {
  return decode(bytes, (from) => {
    const sender = readId(from);
    return { sender, buckets: readBuckets(from), entries: readEntries(from) };
  });
}

export function encodeExchangePush(push: ExchangePush): Uint8Array {
  begin();
  writeText(writer, push.sender);
  writeEntries(push.entries);
  return writer.copyOut();
}

export function decodeExchangePush(bytes: Uint8Array): ExchangePush | string {
  return decode(bytes, (from) => ({ sender: readId(from), entries: readEntries(from) }));
}

/** The encoded size of a member in a reply or a push. */
export function entrySize(lastAlive: Alive): number {
  return 1 + encodingOf(lastAlive).length;
}

/**
 * A director sends the same thousands of members to each joining node, so each is encoded only once. A string with one
 * character per byte takes much less memory than a buffer.
 */
function encodingOf(lastAlive: Alive): string {
  return encodings.getOrInsertComputed(lastAlive, () => {
    aliveWriter.clear();
    writeAlive(aliveWriter, lastAlive);
    return aliveWriter.view().toString('latin1');
  });
}

function begin(): void {
  writer.clear();
  writer.byte(VERSION);
}

function decode<T>(bytes: Uint8Array, read: (from: ByteReader) => T): T | string {
  try {
    const from = new ByteReader(bytes);
    if (from.byte() !== VERSION) return 'the message has an unsupported version';
    return read(from);
  } catch (error) {
    if (error instanceof MalformedBytes) return error.message;
    throw error;
  }
}

function readBuckets(from: ByteReader): number[] {
  const count = from.uint16BE();
  if (count > DIGEST_BUCKETS) throw new MalformedBytes('there are too many buckets');
  const buckets: number[] = [];
  for (let i = 0, previous = -1; i < count; i += 1) {
    const bucket = from.uint16BE();
    if (bucket >= DIGEST_BUCKETS || bucket <= previous) throw new MalformedBytes('the buckets are not in order');
    buckets.push(bucket);
    previous = bucket;
  }
  return buckets;
}

function writeEntries(entries: readonly StateEntry[]): void {
  writer.uint32BE(entries.length);
  let encoded = '';
  for (const { state, lastAlive } of entries)
    encoded += String.fromCharCode(STATES.indexOf(state)) + encodingOf(lastAlive);
  writer.append(Buffer.from(encoded, 'latin1'));
}

function readEntries(from: ByteReader): StateEntry[] {
  const count = from.uint32BE();
  if (count > GOSSIP_BOUNDS.membersMax) throw new MalformedBytes('there are too many members');
  const entries: StateEntry[] = [];
  for (let i = 0; i < count; i += 1) {
    const state = STATES[from.byte()];
    if (state === undefined) throw new MalformedBytes('a member is in an unknown state');
    entries.push({ state, lastAlive: readAlive(from) });
  }
  return entries;
}

const VERSION = 1;
const STATES: readonly MemberState[] = ['alive', 'suspect', 'dead', 'left'];
const writer = new ByteWriter();
const aliveWriter = new ByteWriter();
const encodings = new WeakMap<Alive, string>();
