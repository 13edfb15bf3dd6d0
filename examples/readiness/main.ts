/** Two workers read fonts from their own volumes. One loses its volume, and no call fails. */
import { access, mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, defineService, implement, readiness, unary } from 'flotilla-rpc';

const Fonts = defineService('fonts', { list: unary<void, { volume: string; names: string[] }>() });

await using cluster = await Cluster.local({ workers: 0, services: [] });
const root = await mkdtemp(join(tmpdir(), 'readiness-'));

async function startWorker(folder: string) {
  await mkdir(folder);
  const fonts = implement(Fonts, { list: async () => ({ volume: basename(folder), names: await readdir(folder) }) });
  // ANCHOR: check
  const volume = readiness('volume', { check: () => access(folder), intervalMs: '1s' });
  const worker = await cluster.addWorker({ services: [fonts, volume] });
  // ANCHOR_END: check
  return { worker, volume };
}

const first = await startWorker(join(root, 'a'));
const { volume } = await startWorker(join(root, 'b'));
const fonts = (await cluster.client()).service(Fonts);

await rm(join(root, 'a'), { recursive: true });
while (first.worker.notReady() === undefined) await sleep(50);
const replies = await Promise.all(Array.from({ length: 20 }, () => fonts.list()));
console.log(`answered from: ${[...new Set(replies.map((reply) => reply.volume))]}`); // answered from: b

// ANCHOR: declare
volume.setUnready('its fonts are being replaced');
const waiting = fonts.list(undefined, { waitForReady: true });
await sleep(500);
volume.setReady();
await waiting;
// ANCHOR_END: declare
console.log('the call has waited for the recovery');
await rm(root, { recursive: true });
