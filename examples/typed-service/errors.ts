/** A method that declares its errors. */
import { Cluster, declaredError, defineService, implement, isDeclaredError, unary, withErrors } from 'flotilla-rpc';
import * as v from 'valibot';

// ANCHOR: declare
const Stock = defineService('stock', {
  reserve: withErrors(unary<{ item: string; pieces: number }, void>(), {
    NOT_FOUND: v.object({ item: v.string() }),
    OUT_OF_RANGE: v.object({ available: v.number() }),
  }),
});
// ANCHOR_END: declare

const shelves = new Map([['sail', 2]]);

// ANCHOR: throw
const stock = implement(Stock, {
  reserve({ item, pieces }) {
    const method = Stock.methods.reserve;
    const available = shelves.get(item);
    if (available === undefined) throw declaredError(method, 'NOT_FOUND', 'no such item', { details: { item } });
    if (available < pieces) throw declaredError(method, 'OUT_OF_RANGE', 'too few left', { details: { available } });
    shelves.set(item, available - pieces);
  },
});
// ANCHOR_END: throw

await using cluster = await Cluster.local({ workers: 1, services: [stock] });
const client = await cluster.client();

// ANCHOR: catch
try {
  await client.service(Stock).reserve({ item: 'sail', pieces: 3 });
} catch (error) {
  if (!isDeclaredError(Stock.methods.reserve, error)) throw error;
  if (error.code === 'NOT_FOUND') console.log(`we sell no ${error.details.item}`);
  else console.log(`only ${error.details.available} left`);
}
// ANCHOR_END: catch
