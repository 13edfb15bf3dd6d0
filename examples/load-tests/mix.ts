/** A mix of calls: every visitor searches, and one in ten puts an item into a cart, which is an actor. */
// ANCHOR: script
import assert from 'node:assert';
import type { ClusterClient } from 'flotilla-rpc';
import { Cart, Shop } from './service.js';

export default async function visit(client: ClusterClient, { iteration }: { iteration: number }): Promise<void> {
  const [item] = await client.service(Shop).search('tea');
  assert(item !== undefined, 'the search has found nothing');
  if (iteration % 10 === 0) await Cart.at(client, `visitor-${iteration % 1_000}`).add(item);
}
// ANCHOR_END: script
