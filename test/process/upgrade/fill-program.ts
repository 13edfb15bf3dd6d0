/**
 * Fills a cluster and prints `contents JSON`: `fill-program.js DIRECTORS`. Until it is killed, it then holds a short lease, writes keys,
 * and prints `acknowledged KEY` for each of them.
 */
import { setTimeout } from 'node:timers/promises';
import { release } from './application.js';
import { StoredData } from './stored-data.js';

const [directors = ''] = process.argv.slice(2);
const data = await StoredData.connect(release, '.', directors.split(','));
await data.fill();
process.stdout.write(`contents ${JSON.stringify(await data.contents())}\n`);

const { metadata } = data.client;
await metadata.put('short-lease', '', { lease: await metadata.lease(5_000) });
for (let at = 0; ; at += 1) {
  const key = `written/${at}`;
  await metadata.put(key, key, { timeoutMs: 600_000 });
  process.stdout.write(`acknowledged ${key}\n`);
  await setTimeout(20);
}
