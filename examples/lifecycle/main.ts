/** A worker loads its configuration before its first call, and saves a counter when it drains. */
import { Cluster } from 'flotilla-rpc';
import { Greeter, greeter, hooks } from './service.js';

await using cluster = await Cluster.local({ workers: 0, services: [greeter, hooks] });
const client = await cluster.client();
await client.metadata.put('config/greeting', 'Ahoy');

const worker = await cluster.addWorker();
console.log(await client.service(Greeter).greet('Ann', { waitForReady: true }));
await worker.drain();
console.log(`greeted: ${(await client.metadata.get(`greeted/${worker.id}`))?.text()}`);
