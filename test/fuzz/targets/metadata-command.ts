import { deepStrictEqual } from 'node:assert';
import { PutReader } from '../../../src/metadata/machine/put-reader.js';
import type { KvCommand } from '../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../src/metadata/protocol/command-codec.js';
import { decodeRequest } from '../../../src/metadata/protocol/command-decoder.js';
import { decoded } from '../engine/decoded.js';

const put = { type: 'put', key: 'key', value: Buffer.from('value'), lease: 0, returnPrevious: false } as const;
const range = { from: 'a', to: 'b' };

export const COMMANDS: readonly KvCommand[] = [
  put,
  { ...put, key: 'ä', lease: 3, returnPrevious: true },
  { type: 'delete', range, returnPrevious: true },
  { type: 'range', range: { from: 'a', to: undefined }, limit: 10, revision: 3, keysOnly: true, countOnly: false },
  {
    type: 'txn',
    compare: [
      { target: 'value', key: 'key', operator: '=', operand: Buffer.from('value') },
      { target: 'modRevision', key: 'key', operator: '<', operand: 300 },
      { target: 'exists', key: 'other', operand: false },
    ],
    thenOps: [put, { type: 'delete', range, returnPrevious: false }],
    elseOps: [{ type: 'range', range, limit: 1, revision: 0, keysOnly: false, countOnly: true }],
  },
  { type: 'grantLease', ttlMs: 5_000, nowMs: 1_000 },
  { type: 'openLease', lease: 2 ** 45, ttlMs: 5_000, nowMs: 1_000 },
  { type: 'keepAlive', lease: 1, nowMs: 2_000 },
  { type: 'revokeLease', lease: 1 },
  { type: 'timeToLive', lease: 1, withKeys: true },
  { type: 'expireLeases', nowMs: 9_000 },
  { type: 'compact', revision: 1 },
];

export function seeds(): Uint8Array[] {
  const session = { id: 1, sequence: 2, acknowledged: 1 };
  return [
    encodeRequest({ command: put, origin: 'user', session }),
    ...COMMANDS.map((command) => encodeRequest({ command, origin: 'cluster', session: undefined })),
  ];
}

export function fuzz(data: Buffer): void {
  const request = decoded(['KV_INVALID', 'KV_TOO_LARGE'], () => decodeRequest(data));
  if (request !== undefined) deepStrictEqual(decodeRequest(encodeRequest(request)), request);
  // The faster reader has to find the same put.
  const reader = new PutReader();
  if (!reader.read(data, 0, data.length)) return;
  const { id, sequence, acknowledged, keyStart, keyEnd, valueStart, valueEnd } = reader;
  const value = data.subarray(valueStart, valueEnd);
  const command = { ...put, key: data.toString('utf8', keyStart, keyEnd), value };
  deepStrictEqual(request, { command, origin: 'user', session: { id, sequence, acknowledged } });
}
