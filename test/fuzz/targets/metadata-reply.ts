import { deepStrictEqual } from 'node:assert';
import type { KvAnswer } from '../../../src/metadata/protocol/reply.js';
import { decodeReply, readPutReply } from '../../../src/metadata/protocol/reply-codec.js';
import { encodePutReply, encodeReply } from '../../../src/metadata/protocol/reply-encoder.js';
import { decodeWatchMessage } from '../../../src/metadata/protocol/watch-codec.js';
import { encodeWatchMessage } from '../../../src/metadata/protocol/watch-encoder.js';
import { decoded } from '../engine/decoded.js';

const item = { key: 'key', value: Buffer.from('value'), createRevision: 1, modRevision: 300, version: 2, lease: 0 };

export function seeds(): Uint8Array[] {
  const put = { type: 'put', previous: item } as const;
  const deleted = { type: 'delete', deleted: 1, previous: [item] } as const;
  const answers: KvAnswer[] = [
    { type: 'txn', succeeded: true, replies: [put, deleted, { type: 'range', items: [item], count: 3, more: true }] },
    { type: 'lease', lease: 1, ttlMs: 5_000, remainingMs: 4_000, keys: ['key'] },
    { type: 'revoked', keys: 2 },
    { type: 'expired', leases: [1, 2], more: false },
    { type: 'compacted', more: true },
    { type: 'error', reason: 'KV_INVALID', message: 'why' },
  ];
  const change = { key: 'key', revision: 300 };
  return [
    encodePutReply(300),
    ...answers.map((answer) => encodeReply({ revision: 300, answer })),
    ...encodeWatchMessage({ type: 'started', revision: 3, heartbeatMs: 1_000 }),
    ...encodeWatchMessage({ type: 'compacted', oldestRevision: 3 }),
    ...encodeWatchMessage({
      type: 'events',
      events: [
        { type: 'put', ...change, item, previous: undefined },
        { type: 'delete', ...change, item: undefined, previous: item },
      ],
      revision: 300,
      isPartial: false,
    }),
  ];
}

/** What a client reads from a director: the replies to its commands, and the messages of its watches. */
export function fuzz(data: Buffer): void {
  const reply = decoded(['MESSAGE_UNDECODABLE'], () => decodeReply(data));
  if (reply !== undefined) deepStrictEqual(decodeReply(encodeReply(reply)), reply);
  const revision = readPutReply(data, 0, data.length);
  if (revision !== -1) deepStrictEqual(reply, { revision, answer: { type: 'put', previous: undefined } });
  const message = decoded(['MESSAGE_UNDECODABLE'], () => decodeWatchMessage(data));
  if (message === undefined) return;
  const [encoded = data] = encodeWatchMessage(message);
  deepStrictEqual(decodeWatchMessage(encoded), message);
}
