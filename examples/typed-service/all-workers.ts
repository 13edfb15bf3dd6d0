/** Lists the workers of a service, calls all of them, and then one by its id. */
import { Cluster, defineService, implement, unary } from 'flotilla-rpc';

const Cache = defineService('cache', {
  has: unary<string, boolean>({ idempotent: true }),
  get: unary<string, string | undefined>({ idempotent: true }),
});

await using cluster = await Cluster.local({ workers: 0, services: [] });
for (const entries of [new Map([['rope', '15 m']]), new Map([['anchor', '8 kg']])]) {
  const cache = implement(Cache, { has: (key) => entries.has(key), get: (key) => entries.get(key) });
  await cluster.addWorker({ services: [cache], tags: { zone: 'a' } });
}
const client = await cluster.client();

// ANCHOR: list
for (const { id, state, tags } of client.workers('zone in (a,b)')) {
  console.log(`${id} is ${state} in zone ${tags.zone}`);
}
// ANCHOR_END: list

// ANCHOR: all
for (const result of await client.all(Cache).has('anchor', { timeoutMs: 5_000 })) {
  console.log(`${result.worker}: ${result.ok ? result.value : result.error.message}`);
}
// ANCHOR_END: all

// ANCHOR: first
for await (const result of client.all(Cache).has('anchor')) {
  if (!result.ok || !result.value) continue;
  console.log(await client.service(Cache).get('anchor', { worker: result.worker }));
  break; // cancels the remaining calls
}
// ANCHOR_END: first
