import { deepStrictEqual } from 'node:assert';
import { RpcError } from '../../../src/base/index.js';
import { isLongerThanKeys } from '../../../src/metadata/protocol/key-value.js';
import {
  decodeWatchDeliveries,
  encodeWatchRequests,
  type WatchDelivery,
} from '../../../src/metadata/protocol/shared-watch-codec.js';
import {
  decodeWatchRequests,
  encodeWatchDeliveries,
} from '../../../src/metadata/protocol/shared-watch-server-codec.js';
import { decoded } from '../engine/decoded.js';

export function seeds(): Uint8Array[] {
  const item = { key: 'key', value: Buffer.from('value'), createRevision: 1, modRevision: 300, version: 2, lease: 0 };
  const event = { type: 'put', key: 'key', revision: 300, item, previous: undefined } as const;
  const error = RpcError.of('FORBIDDEN', 'why', { details: { right: 'watch:key' } });
  const start = { type: 'start', creditBytes: 1_000 } as const;
  return [
    ...encodeWatchRequests([
      { ...start, id: 1, range: { from: 'a', to: 'b' }, fromRevision: 300, withPrevious: true },
      { ...start, id: 2, range: { from: '', to: undefined }, fromRevision: undefined, withPrevious: false },
      { type: 'credit', id: 1, creditBytes: 200_000 },
      { type: 'cancel', id: 2 },
    ]),
    ...encodeWatchDeliveries([
      { ids: [1, 2], message: { type: 'started', revision: 3, heartbeatMs: 1_000 } },
      { ids: [1, 200], message: { type: 'events', events: [event], revision: 300, isPartial: false } },
      { ids: [2], message: { type: 'compacted', oldestRevision: 3 } },
      { ids: [1], message: { type: 'failed', error } },
    ]),
  ];
}

/** Both directions of a stream that watches share. */
export function fuzz(data: Buffer): void {
  const requests = decoded(['INPUT_INVALID'], () => decodeWatchRequests(data));
  if (requests?.every((request) => request.type !== 'start' || !isLongerThanKeys(request.range)) === true) {
    deepStrictEqual(encodeWatchRequests(requests).flatMap(decodeWatchRequests), requests);
  }
  const deliveries = decoded(['MESSAGE_UNDECODABLE'], () => decodeWatchDeliveries(data));
  if (deliveries === undefined) return;
  const again = encodeWatchDeliveries(deliveries).flatMap(decodeWatchDeliveries);
  deepStrictEqual(again.map(comparable), deliveries.map(comparable));
}

function comparable({ ids, message }: WatchDelivery): unknown {
  if (message.type === 'failed') return [ids, message.error.reason, message.error.message, message.error.details];
  // Only the encoder itself makes messages partial, when it splits one.
  return [ids, message.type === 'events' ? { ...message, isPartial: false } : message];
}
