/** The first attempt of an import fails midway, and the second one continues from its checkpoint. */
import { Cluster, defineService, implement, serverStream } from 'flotilla-rpc';
import { jobOf, jobs } from 'flotilla-rpc/jobs';

let hasFailed = false;

async function importPage(page: number): Promise<void> {
  if (page === 3 && !hasFailed) {
    hasFailed = true;
    throw new Error('the database has restarted');
  }
  console.log(`imported page ${page}`);
}

// ANCHOR: resume
type Checkpoint = { done: number };

const Imports = defineService('imports', { run: serverStream<{ pages: number }, Checkpoint>({ idempotent: true }) });
const imports = implement(Imports, {
  async *run({ pages }, context) {
    const done = jobOf<Checkpoint>(context)?.progress?.done ?? 0;
    for (let page = done + 1; page <= pages; page++) {
      await importPage(page);
      yield { done: page };
    }
  },
});
// ANCHOR_END: resume

await using cluster = await Cluster.local({ workers: 1, services: [imports] });
const client = await cluster.client();
const job = await jobs(client).service(Imports).run({ pages: 4 }, { backoffMs: 100 });
console.log(`done: ${(await job.result()).done}`);
