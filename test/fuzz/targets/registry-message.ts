import { safeParse } from 'valibot';
import { AccessRules } from '../../../src/access/index.js';
import { decodeAccessState } from '../../../src/access/service.js';
import { WatchDecoder } from '../../../src/registry/client/watch-decoder.js';
import { clientReportSchema, decodeLeaseReply, registerRequestSchema } from '../../../src/registry/messages.js';
import { decodeMessage, encodeMessage } from '../../../src/rpc/wire/message.js';
import { decoded } from '../engine/decoded.js';

/** The messages that nodes exchange about workers and permissions. */
const DECODERS: readonly ((message: unknown) => unknown)[] = [
  (message) => new WatchDecoder({ get: () => undefined }).decode(message),
  decodeLeaseReply,
  (message) => safeParse(registerRequestSchema, message),
  (message) => safeParse(clientReportSchema, message),
  (message) => new AccessRules(decodeAccessState(message)?.rules ?? []),
];

/** The first byte chooses the decoder. */
export function seeds(): Uint8Array[] {
  const methods = [{ name: 'a.b', kind: 'unary', idempotent: true }];
  const self = { id: 'w1', instance: 'i', address: { host: 'h', port: 1 }, tags: { zone: 'a' }, methods };
  const start = { epoch: 'e', revision: 2, settledInMs: 0, heartbeatMs: 1_000, directors: ['h:2'] };
  const row = [2, 'w1', 'i', 'h', 1, null, methods, self.tags, { state: 'active', leaseMs: 3_000 }];
  const messages: readonly (readonly [number, object])[] = [
    [0, { type: 'liveness', suspected: ['w1'], failed: [] }],
    [0, { type: 'compactSnapshot', ...start, workers: [row], lapsed: [], more: false }],
    [
      0,
      [
        [0, row],
        [1, 3, 'w1', 1, 0],
        [2, 4, 'w1', 1, 0],
      ],
    ],
    [0, { type: 'livenessChanges', alive: ['w1'], suspected: [], failed: [] }],
    [1, { leaseMs: 3_000, renewInMs: 1_000, ticketKey: { id: 'k', key: new Uint8Array(48) }, gossipKeysVersion: 1 }],
    [2, self],
    [3, { missing: [{ method: 'a.b', calls: 1 }], ejected: ['w1'] }],
    [4, { rules: [{ who: 'client:a*', rights: ['read:a/*'] }], denied: ['ab'.repeat(32)] }],
  ];
  return messages.map(([decoder, message]) => {
    const { bytes, start: from, end } = encodeMessage(message);
    return Buffer.of(decoder, ...bytes.subarray(from, end));
  });
}

export function fuzz(data: Buffer): void {
  if (data.length === 0) return;
  const decode = DECODERS[(data[0] as number) % DECODERS.length];
  decoded(['MESSAGE_UNDECODABLE', 'PEER_VIOLATION'], () => decode?.(decodeMessage(data, 1, data.length)));
}
