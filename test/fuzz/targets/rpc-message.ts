import { ok } from 'node:assert';
import { decodeMessage, encodeMessage, joinedMessage } from '../../../src/rpc/wire/message.js';
import { decoded } from '../engine/decoded.js';
import { withinMemory } from '../engine/memory.js';

const VALUES = [
  { text: 'a b a', counts: { a: 2, b: 1 }, total: 3 },
  [0, -1, 255, 65_536, 2 ** 40, 1.5, 2n ** 63n, null, true, undefined, 'ä'],
  { at: new Date(1_500), later: new Date(2 ** 40), bytes: Buffer.from('bytes') },
  Buffer.alloc(300),
  [{ 1000: 1 }, { 0: 1, 900: 2, a: 3 }],
  [
    new Set([1, 'a', [2]]),
    new Map<unknown, unknown>([
      ['a', 1],
      [2, new Set()],
    ]),
  ],
];

export function seeds(): Uint8Array[] {
  return VALUES.map(encode);
}

function encode(value: unknown): Buffer {
  return Buffer.from(joinedMessage(encodeMessage(value)));
}

export function fuzz(data: Buffer): void {
  const value = decoded(['MESSAGE_UNDECODABLE'], () =>
    withinMemory(data.length, () => decodeMessage(data, 0, data.length)),
  );
  // The encoder writes 0 for -0, and numbers in their shortest form. After that, nothing may change any more.
  const encoded = encode(value);
  ok(encode(decodeMessage(encoded, 0, encoded.length)).equals(encoded));
}
