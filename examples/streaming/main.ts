/**
 * Shows all kinds of streams, in a cluster within this process.
 *
 * Usage: `node dist/examples/streaming/main.js`
 */
import { createHash } from 'node:crypto';
import { PassThrough } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Cluster, type Headers, RpcError } from 'flotilla-rpc';
import { compressed, firstPages, sha256 } from './client.js';
import { archive, textOf } from './handlers.js';
import { Archive } from './service.js';
import { Dictation, dictation } from './session.js';

const print = (text: string): void => console.log(text);

await using cluster = await Cluster.local({ workers: 0, services: [] });
await cluster.addWorker({ services: [archive('w1', print)] });
await cluster.addWorker({ services: [archive('w2', print)] });
const client = await cluster.client();

print('server stream');
const pages = await firstPages(client, 3);
print(`client: read pages ${pages.map((page) => page.number).join(', ')} and left the loop`);

print('\nclient stream');
const chunks = Array.from({ length: 100 }, (_, index) => Buffer.from(textOf(index)));
const same = (await sha256(client, chunks)) === createHash('sha256').update(Buffer.concat(chunks)).digest('hex');
print(`client: the hash is ${same ? 'the same as mine' : 'WRONG'}`);

print('\nbidirectional stream');
const small = await compressed(client, chunks);
const unpacked = gunzipSync(small).equals(Buffer.concat(chunks)) ? 'the same text' : 'SOMETHING ELSE';
print(`client: ${chunks.length * 16} KiB became ${Math.round(small.length / 1024)} KiB, which unpack to ${unpacked}`);

print('\nback pressure: the client reads one page and pauses');
// ANCHOR: back-pressure
for await (const page of client.service(Archive).pages({ from: 1 })) {
  await wait(500); // The worker makes only as many pages as may be in flight.
  print(`client: read page ${page.number} and left the loop`);
  break;
}
// ANCHOR_END: back-pressure

print('\ncancellation by a deadline');
// ANCHOR: cancellation
try {
  for await (const _page of client.service(Archive).pages({ from: 1 }, { timeoutMs: 500 })) await wait(50);
} catch (error) {
  print(`client: ${RpcError.from(error).code}`);
}
// ANCHOR_END: cancellation

print('\nresuming on another worker');
const servedBy: string[] = [];
let expected = 1;
const onHeaders = (headers: Headers): number => servedBy.push(headers['served-by'] ?? '');
for await (const page of client.service(Archive).pages({ from: 1 }, { onHeaders })) {
  if (page.number !== expected || page.text !== textOf(expected)) throw new Error(`page ${expected} is missing`);
  if (page.number === 10) await cluster.workers.find((worker) => worker.id === servedBy[0])?.close();
  if (servedBy.length === 2) break;
  expected += 1;
}
print(`client: read pages 1 to ${expected} from ${servedBy.join(' and then ')}, each once and in order`);

print('\na session that waits for input while its worker drains');
const worker = await cluster.addWorker({ services: [dictation] });
const microphone = new PassThrough({ objectMode: true });
microphone.write('hello');
let drained: Promise<boolean> | undefined;
for await (const reply of client.service(Dictation).session(microphone, { waitForReady: true })) {
  print(`client: ${JSON.stringify(reply)}`);
  drained ??= worker.drain();
}
print(`the drain ${(await drained) ? 'cut no call' : 'TIMED OUT'}`);
