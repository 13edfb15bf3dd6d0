import { ok } from 'node:assert';
import { decodePacked } from '../../../src/rpc/messages/packed-decoder.js';
import { encodePacked } from '../../../src/rpc/messages/packed-encoder.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../../../src/rpc/wire/message.js';
import { isPacked } from '../../../src/rpc/wire/packed-format.js';
import { decoded } from '../engine/decoded.js';
import { withinMemory } from '../engine/memory.js';

const VALUES = [
  [{ 1000: 1 }, { 1000: 2 }, { 0: 1, 900: 2, a: 3 }],
  [{ id: 1, to: 'Zoë' }, { id: 2, to: 'a text of more than thirty-two units' }, {}],
  [0, -1, -100, -1_000, -100_000, 255, 256, 65_536, 1.5, 5n, null, true, false, undefined, 'ä', []],
  { dates: [new Date(1_000), new Date(1_500), new Date(-1)], bytes: Buffer.from('bytes'), long: 'x'.repeat(256) },
  [
    new Set([1, 'a', [2]]),
    new Map<unknown, unknown>([
      ['a', 1],
      [2, new Set()],
    ]),
  ],
];

export function seeds(): Uint8Array[] {
  return VALUES.map((value) => {
    const message = encodePacked(value);
    ok(message !== undefined);
    return Buffer.from(joinedMessage(message));
  });
}

export function fuzz(data: Buffer): void {
  if (!isPacked(data, 0, data.length)) return;
  check(data);
  // A mutation that changes the length would otherwise never get past the header.
  const growth = data.length - 6 - data.readUInt32BE(1);
  if (growth === 0) return;
  const repaired = Buffer.from(data);
  for (const field of [1, 6, 10]) repaired.writeUInt32BE((data.readUInt32BE(field) + growth) >>> 0, field);
  check(repaired);
}

/** Whatever is decoded makes the same round trip in both formats. */
function check(data: Buffer): void {
  const value = [
    decoded(['MESSAGE_UNDECODABLE'], () => withinMemory(data.length, () => decodePacked(data, 0, data.length))),
  ];
  const packed = encodePacked(value);
  if (packed === undefined) return;
  const viaPacked = decodePacked(packed.bytes, packed.start, packed.end);
  const plain = asMessagePack(value);
  ok(asMessagePack(viaPacked).equals(asMessagePack(decodeMessage(plain, 0, plain.length))));
}

function asMessagePack(value: unknown): Buffer {
  return Buffer.from(joinedMessage(encodeMessage(value)));
}
