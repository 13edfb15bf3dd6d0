/** Finds a document after all workers are replaced. Usage: `node dist/examples/search/main.js` */
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'flotilla-rpc';
import { indexes, search } from './handlers.js';
import { Search } from './service.js';

await using folder = await mkdtempDisposable(join(tmpdir(), 'search-'));
process.env.SEARCH_FOLDER = folder.path;
await using cluster = await Cluster.local({ workers: 2, services: [indexes, search] });
const front = (await cluster.client()).service(Search);
await front.put({ id: 'raft', body: 'Raft elects a leader' });
await front.put({ id: 'swim', body: 'SWIM detects failures' });
for (const worker of [...cluster.workers]) {
  await cluster.addWorker();
  await worker.drain();
}
console.log(JSON.stringify(await front.query({ text: 'leader', limit: 10 })));
