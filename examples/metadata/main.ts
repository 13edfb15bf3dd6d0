/**
 * Uses the cluster's metadata from clients and from directors, all in this process. Three directors replicate it. At
 * the end the leader is closed, and nothing is lost.
 *
 * Usage: `node dist/examples/metadata/main.js`
 */
import { Cluster, type Director } from 'flotilla-rpc';
import { increment, Ledger } from './recipes.js';

await using cluster = await Cluster.local({ directors: 3, workers: 0, services: [] });
const client = await cluster.client();
const other = await cluster.client();

// ANCHOR: entries
const { metadata } = client;
await metadata.put('config/limits', { json: { perClient: 10 } });
const limits = await metadata.get('config/limits');
console.log(`entry: ${limits?.text()}, version ${limits?.version}`);
// ANCHOR_END: entries

// ANCHOR: ranges
await metadata.put('config/region', 'north');
const { items } = await metadata.range({ prefix: 'config/' });
console.log(`range: ${items.map((entry) => entry.key).join(', ')}`);
// ANCHOR_END: ranges

// A client and all directors increment the same key at the same time, and no increment is lost.
const stores = [metadata, ...cluster.directors.map((director) => director.metadata)];
await Promise.all(stores.map(async (store) => await increment(store, 'visits', 10)));
console.log(`transactions: ${(await metadata.get('visits'))?.text()} visits`);

// ANCHOR: mirror
using config = await other.metadata.mirror('config/');
await metadata.put('config/region', 'south');
await metadata.delete('config/limits');
for await (const entries of config.changes()) {
  if (!entries.has('config/limits')) break;
}
console.log(`mirror: config/region is ${config.entries.get('config/region')?.text()}`);
// ANCHOR_END: mirror

// ANCHOR: lease
const lease = await metadata.lease(5_000);
await metadata.put('sessions/me', 'here', { lease });
console.log(`lease: held, ${await metadata.count('sessions/me')} key`);
await lease.revoke();
console.log(`lease: revoked, ${await metadata.count('sessions/me')} keys`);
// ANCHOR_END: lease

// ANCHOR: lock
const ledger = new Ledger();
const first = await metadata.lock('ledger', { ttlMs: 5_000 });
const waiting = other.metadata.lock('ledger', { ttlMs: 5_000 });
ledger.write(first.fencingToken, 'first');
await first.release();
await using second = await waiting;
ledger.write(second.fencingToken, 'second');
console.log(
  `lock: late write of the first holder ${ledger.write(first.fencingToken, 'late') ? 'ACCEPTED' : 'rejected'}`,
);
// ANCHOR_END: lock

// ANCHOR: election
await using leadership = await metadata.election('scheduler').campaign('client 1');
const leader = await other.metadata.election('scheduler').leader();
console.log(`election: ${leader?.text()} leads`);
await leadership.resign();
// ANCHOR_END: election

// ANCHOR: eventual
const visits = await cluster.directors[2]?.metadata.get('visits', { consistency: 'eventual' });
console.log(`eventual: ${visits === undefined ? 'no value yet' : 'the value that this director has'}`);
// ANCHOR_END: eventual

function leaderOf(directors: readonly Director[]): Director | undefined {
  return directors.find((director) => director.status().groups[0]?.leader === director.id);
}

// The client retries a write until the next leader accepts it. It takes effect only once.
const writing = increment(metadata, 'visits', 10);
await leaderOf(cluster.directors)?.close();
await writing;
console.log(`after the leader left: ${(await metadata.get('visits'))?.text()} visits`);
