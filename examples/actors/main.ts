/**
 * A shopping cart as an actor. It keeps its items and its subscriber while all workers are replaced.
 *
 * Usage: `node dist/examples/actors/main.js`
 */
import { Cluster } from 'flotilla-rpc';
import { Cart, carts } from './cart.js';

// ANCHOR: call
await using cluster = await Cluster.local({ workers: 2, services: [carts] });
const client = await cluster.client();
const cart = Cart.at(client, 'user-17');
console.log(`items: ${await cart.add('tea')}`);
// ANCHOR_END: call

const updates = cart.follow({ after: 0 })[Symbol.asyncIterator]();
console.log(`followed: ${(await updates.next()).value.item}`);

for (const worker of [...cluster.workers]) {
  await cluster.addWorker();
  await worker.drain();
}
console.log(`items after a deployment: ${await cart.add('milk')}`);
console.log(`followed: ${(await updates.next()).value.item}`);
await updates.return?.();
console.log(`checkout: ${(await cart.checkout()).join(', ')}`);
