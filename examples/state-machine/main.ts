/**
 * Replicates a custom state machine, in a Raft group alongside the metadata group. Three directors track a shop's
 * stock. Nothing is sold twice, although orders go to all of them and one is shut down.
 *
 * Usage: `node dist/examples/state-machine/main.js`
 */
import { Cluster, type ReplicatedGroup } from 'flotilla-rpc';
import { decode, encode, type StockCommand, StockMachine, type StockReply } from './stock-machine.js';

// ANCHOR: groups
const STOCK = 1;
const machines = [new StockMachine(), new StockMachine(), new StockMachine()];
await using cluster = await Cluster.local({
  directors: 3,
  workers: 0,
  services: [],
  groups: (director) => [{ id: STOCK, name: 'stock', machine: machines[director] as StockMachine }],
});

/** Commits a command. The group forwards it to its leader. */
async function execute(group: ReplicatedGroup, command: StockCommand): Promise<StockReply> {
  return decode(await group.propose(encode(command))) as StockReply;
}
// ANCHOR_END: groups

const groups = cluster.directors.map((director) => director.group(STOCK));
await execute(groups[0] as ReplicatedGroup, { type: 'arrive', item: 'anchor', pieces: 50 });

// 60 orders for one piece each go to all three directors concurrently. 10 must be rejected.
const orders = Array.from({ length: 60 }, (_, number) => {
  const group = groups[number % groups.length] as ReplicatedGroup;
  return execute(group, { type: 'reserve', order: `order-${number}`, item: 'anchor', pieces: 1 });
});
const replies = await Promise.all(orders);
console.log(
  `orders: ${replies.filter((reply) => reply.ok).length} accepted, ${replies.filter((reply) => !reply.ok).length} rejected`,
);

// One director is closed, and the other two continue. A command sent while the leader closes may fail with
// PROPOSAL_UNKNOWN. It must not be retried, because the goods could arrive twice, so wait for the next leader first.
await cluster.directors[0]?.close();
await groups[1]?.readBarrier('linearizable');
const again = await execute(groups[1] as ReplicatedGroup, { type: 'arrive', item: 'anchor', pieces: 5 });
console.log(`after one director was closed: ${again.left} anchors`);

// ANCHOR: read
await groups[2]?.readBarrier('linearizable');
console.log(`read at another director: ${machines[2]?.left('anchor')} anchors`);
// ANCHOR_END: read
