/**
 * Stores a 50 MB body outside the Raft log: on 2 of 3 workers, with a reference in the metadata. One of the workers
 * then fails.
 *
 * Usage: `node dist/examples/large-bodies/main.js`
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'flotilla-rpc';
import { bodyFiles } from './body-files.js';
import { BodyStore } from './body-store.js';

const MB = 1_000_000;
const CHUNKS = 200;

const dirs: string[] = [];
await using cluster = await Cluster.local({ workers: 0, services: [] });
for (const name of ['w1', 'w2', 'w3']) {
  const dir = await mkdtemp(join(tmpdir(), 'flotilla-bodies-'));
  dirs.push(dir);
  await cluster.addWorker({ services: [bodyFiles(dir)], tags: { name } });
}
const client = await cluster.client();
const store = new BodyStore(client);
try {
  const chunks = () => Array.from({ length: CHUNKS }, (_, i) => Buffer.alloc((50 * MB) / CHUNKS, i));
  const { bytes, workers } = await store.put('backup', chunks);
  console.log(`stored: ${bytes / MB} MB at ${workers.length} workers`);

  await cluster.workers.find(({ id }) => id === workers[0])?.close();
  console.log(`one of them has left; read: ${await lengthOf('backup')} MB`);
  console.log(`repaired: ${await store.repair()} new copy`);

  await client.metadata.delete('bodies/backup');
  console.log(`deleted: ${await store.removeOrphans(0)} copies without a reference`);
} finally {
  await Promise.all(dirs.map((dir) => rm(dir, { recursive: true, force: true })));
}

async function lengthOf(name: string): Promise<number> {
  let bytes = 0;
  for await (const chunk of store.get(name)) bytes += chunk.length;
  return bytes / MB;
}
