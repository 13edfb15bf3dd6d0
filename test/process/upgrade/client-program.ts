/**
 * An application that writes keys and calls workers until its input ends: `client-program.js API_URL NAME DIRECTORS`. It uses only
 * the API of 0.1.0, prints a line for each round, and exits with an error if anything fails or is lost.
 */
import { deepStrictEqual } from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import type { Api } from '../../compat/releases.js';

const [url = '', name = '', directors = ''] = process.argv.slice(2);
const { ClusterClient }: Api = await import(url);
const tls = { caFile: 'certs/ca.crt', certFile: 'certs/client.crt', keyFile: 'certs/client.key' };
const client = await ClusterClient.connect({ directors: directors.split(','), tls });
const written: string[] = [];
process.stdin.resume();
while (!process.stdin.readableEnded) {
  const key = `${name}/${String(written.length).padStart(6, '0')}`;
  await client.metadata.put(key, key, { timeoutMs: 60_000 });
  written.push(key);
  const input = new Map([['key', key]]);
  const result = await client.callWorker('echo.echo', input, '', { idempotent: true, timeoutMs: 60_000 });
  // With 0.1.0 on either side, a Map arrives as an object.
  deepStrictEqual(result instanceof Map ? Object.fromEntries(result) : { ...(result as object) }, { key });
  process.stdout.write('round\n');
  await setTimeout(100);
}
const stored: string[] = [];
for await (const entry of client.metadata.entries({ prefix: `${name}/` })) stored.push(entry.text());
deepStrictEqual(stored, written);
await client.close();
