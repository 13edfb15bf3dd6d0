import { deepStrictEqual } from 'node:assert';
import { nodeId } from '../../../src/base/index.js';
import {
  decodeExchangePush,
  decodeExchangeReply,
  decodeExchangeRequest,
  encodeExchangePush,
  encodeExchangeReply,
  encodeExchangeRequest,
} from '../../../src/gossip/core/codec/exchange-codec.js';
import { DIGEST_BUCKETS } from '../../../src/gossip/core/member-table.js';
import type { Alive, StateEntry } from '../../../src/gossip/core/messages.js';

export function seeds(): Uint8Array[] {
  const sender = nodeId('a');
  const self: Alive = {
    type: 'alive',
    id: sender,
    incarnation: 9,
    address: { host: '::1', port: 7401 },
    tags: { zone: 'a' },
  };
  const entries: StateEntry[] = [
    { state: 'alive', lastAlive: self },
    { state: 'left', lastAlive: { ...self, id: nodeId('b'), tags: {} } },
  ];
  return [
    encodeExchangeRequest({ self, digest: new Uint32Array(DIGEST_BUCKETS) }),
    encodeExchangeReply({ sender, buckets: [1, 7], entries }),
    encodeExchangePush({ sender, entries }),
  ];
}

/** A node decodes the bytes as whichever message it expects next, so each decoder gets all inputs. */
export function fuzz(data: Buffer): void {
  const request = decodeExchangeRequest(data);
  if (typeof request !== 'string') deepStrictEqual(decodeExchangeRequest(encodeExchangeRequest(request)), request);
  const reply = decodeExchangeReply(data);
  if (typeof reply !== 'string') deepStrictEqual(decodeExchangeReply(encodeExchangeReply(reply)), reply);
  const push = decodeExchangePush(data);
  if (typeof push !== 'string') deepStrictEqual(decodeExchangePush(encodeExchangePush(push)), push);
}
