/** A service whose handler calls another service and writes to the metadata. */
import { Cluster, defineService, implement, unary } from 'flotilla-rpc';

const Prices = defineService('prices', { get: unary<{ item: string }, number>({ idempotent: true }) });
const Cart = defineService('cart', { total: unary<{ items: string[] }, number>() });

const prices = implement(Prices, { get: ({ item }) => item.length });

// ANCHOR: handler
const cart = implement(Cart, {
  total: async ({ items }, { client }) => {
    const each = await Promise.all(items.map((item) => client.service(Prices).get({ item })));
    const total = each.reduce((sum, price) => sum + price, 0);
    await client.metadata.put('carts/last', { json: { items, total } });
    return total;
  },
});
// ANCHOR_END: handler

await using cluster = await Cluster.local({ workers: 0, services: [prices, cart] });
const client = await cluster.client();
// ANCHOR: rights
await client.admin.setAccess('worker:*', ['call:prices.*', 'write:carts/*']);
// ANCHOR_END: rights
await cluster.addWorker();
const total = await client.service(Cart).total({ items: ['rope', 'anchor'] }, { waitForReady: true });
console.log(`total: ${total}`);
