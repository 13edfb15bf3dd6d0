/**
 * Resizes an image to 6 sizes on a worker with 2 slots, and cancels a seventh call.
 *
 * Usage: `node dist/examples/image-service/main.js [FOLDER]`
 */
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, inThreads, RpcError } from 'flotilla-rpc';
import { testImage } from './pixels.js';
import { Images } from './service.js';

const folder = process.argv[2] ?? (await mkdtemp(join(tmpdir(), 'images-')));
const image = testImage(640);

const services = [inThreads(Images, new URL('./handlers.js', import.meta.url), { threads: 2 })];
await using cluster = await Cluster.local({ workers: 1, services });
const client = await cluster.client();

// ANCHOR: client
const images = client.service(Images);

async function resize(width: number): Promise<void> {
  for await (const update of images.resize({ image, width }, { timeoutMs: 120_000 })) {
    if ('percent' in update) console.log(`${width}: ${update.percent} %`);
    else await writeFile(join(folder, `${width}.png`), update.png);
  }
}

// Two calls run, and the others wait for a slot.
await Promise.all([32, 64, 96, 128, 192, 256].map(resize));
// ANCHOR_END: client
console.log(`wrote 6 images to ${folder}`);

const cancel = new AbortController();
try {
  for await (const _ of images.resize({ image, width: 4_096 }, { signal: cancel.signal })) cancel.abort();
} catch (error) {
  console.log(`4096: ${RpcError.from(error).reason}`);
}
