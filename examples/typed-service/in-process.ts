import { Cluster, defineService, implement, unary } from 'flotilla-rpc';
import { jobs } from 'flotilla-rpc/jobs';

const Text = defineService('text', { count: unary<string, number>({ idempotent: true }) });
const text = implement(Text, { count: (line) => line.split(' ').length });

await using cluster = await Cluster.local({ workers: 3, services: [text] }); // in one process, in memory
const client = await cluster.client();

// A call. If its worker dies, another one answers.
console.log(await client.service(Text).count('a b a', { timeoutMs: 5_000 })); // 3

// The same method as a job. The directors store it first, so it outlives its caller and its worker.
const job = await jobs(client).service(Text).count('a b c d');
console.log(await job.result()); // 4
