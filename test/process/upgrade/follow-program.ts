/**
 * A client that outlives its directors: `follow-program.js DIRECTORS`. It follows the key `config` with a read and a watch, and
 * prints `config VALUE` for each value and `ended REASON` for each watch that fails. For each line of input it calls a worker,
 * acquires a lock, and prints `LINE token TOKEN`.
 */
import { createInterface } from 'node:readline';
import { api, Calls, clientOptions } from './application.js';

const PATIENT = { timeoutMs: 120_000 };

const [directors = ''] = process.argv.slice(2);
const client = await api.ClusterClient.connect({
  ...clientOptions('.', 'client', directors.split(',')),
  connectTimeoutMs: PATIENT.timeoutMs,
});
const { metadata } = client;
const print = (line: string): void => void process.stdout.write(`${line}\n`);

async function follow(): Promise<never> {
  for (;;) {
    const { items, revision } = await metadata.range('config', PATIENT);
    print(`config ${items[0]?.text()}`);
    try {
      for await (const { entry } of metadata.watch('config', { fromRevision: revision + 1 })) {
        print(`config ${entry?.text()}`);
      }
    } catch (error) {
      print(`ended ${api.RpcError.from(error).reason}`);
    }
  }
}

void follow();
for await (const line of createInterface({ input: process.stdin })) {
  await client.service(Calls).echo(line, PATIENT);
  const lock = await metadata.lock('ledger', { ...PATIENT, ttlMs: 60_000 });
  await lock.release();
  print(`${line} token ${lock.fencingToken}`);
}
