/** A job is submitted while no worker runs. Its caller closes, and another client follows it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, defineService, implement, serverStream } from 'flotilla-rpc';
// ANCHOR: submit
import { jobs } from 'flotilla-rpc/jobs';

const Reports = defineService('reports', {
  build: serverStream<{ pages: number }, string>({ idempotent: true }),
});
const reports = implement(Reports, {
  async *build({ pages }, { signal }) {
    for (let page = 1; page <= pages; page++) yield await sleep(200, `page ${page}`, { signal });
    return 'report.pdf';
  },
});

await using cluster = await Cluster.local({ workers: 0, services: [reports] });
const caller = await cluster.client();
await jobs(caller).service(Reports).build({ pages: 3 }, { id: 'march', attempts: 5 });
await caller.close();
await cluster.addWorker();

// In any process, days later:
const client = await cluster.client();
const job = jobs(client).service(Reports).build.get('march');
for await (const update of job.progress()) console.log(update);
console.log(`result: ${await job.result()}`); // result: report.pdf
// ANCHOR_END: submit
