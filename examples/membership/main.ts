/**
 * Shows gossip membership: a worker that joins through another worker, one that leaves, a gossip key rotation, and a
 * worker that fails and recovers.
 *
 * Usage: `node dist/examples/membership/main.js`
 */
import { Cluster, formatAddress } from 'flotilla-rpc';

// Short timeouts keep the example fast: a suspicion lasts 1.2 s, and each key rotation step takes 2 lease periods.
await using cluster = await Cluster.local({
  directors: 1,
  workers: 2,
  services: [],
  lease: { ttlMs: 500 },
  gossip: { profile: 'local', probeIntervalMs: 400 },
});

const membership = await cluster.directors[0]?.membership();
if (membership === undefined) throw new Error('the director was closed');
while (membership.liveCount < 3) await pause();
for (const { id, role, state } of membership.members().sort(byId)) console.log(`${id}: ${role}, ${state}`);

const joined = new Promise<string>((resolve) => {
  membership.on('joined', ({ member }) => resolve(`${member.id}, zone ${member.tags.zone}`));
});
const left = new Promise<string>((resolve) => {
  membership.on('left', ({ member }) => resolve(member.id));
});
membership.on('partitionSuspected', ({ missing }) => console.log(`cut off from ${missing.join(' and ')}`));

const seed = cluster.workers.find(({ id }) => id === 'w1');
if (seed === undefined) throw new Error('there is no w1');
const newcomer = await cluster.addWorker({ id: 'w3', join: formatAddress(seed.address), tags: { zone: 'b' } });
console.log(`joined: ${await joined}`);
console.log(`w3 joined through w1, and is ${newcomer.registered ? 'registered with the director' : 'not registered'}`);
await newcomer.drain({ timeoutMs: 1_000 });
console.log(`left: ${await left}`);

const client = await cluster.client();
const [before] = membership.keyring.keys();
await client.admin.rotateGossipKeys();
while (isSame(membership.keyring.keys()[0], before)) await pause();
console.log(`the gossip key has changed; members: ${membership.liveCount}`);

const events = membership.events();
await cluster.workers.find(({ id }) => id === 'w2')?.close(); // The other members are not informed.
for await (const event of events) {
  if (!('member' in event) || event.member.id !== 'w2') continue;
  console.log(`${event.type}: ${event.member.id}`);
  if (event.type === 'failed') await cluster.addWorker({ id: 'w2' });
  if (event.type === 'recovered') break;
}
console.log(`members: ${membership.liveCount}`);

function byId(a: { readonly id: string }, b: { readonly id: string }): number {
  return a.id < b.id ? -1 : 1;
}

function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return Buffer.compare(a ?? new Uint8Array(), b ?? new Uint8Array()) === 0;
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 20));
}
