/**
 * Keeps some kinds of load on a cluster until its input ends: `load-program.js DIRECTORS LOAD...`. It prints a line with the name of a load
 * after each of its rounds, and exits with an error as soon as anything fails or has a wrong result.
 */
import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { setTimeout } from 'node:timers/promises';
import {
  api,
  Calls,
  chunk,
  clientOptions,
  defineList,
  importJobs,
  type Part,
  release,
  SMALL_WINDOWS,
} from './application.js';

const PATIENT = { timeoutMs: 120_000 };
const PAUSE_MS = 250;
/** More than the flow control window of a stream. */
const CHUNKS = 48;
const ACTORS = 4;

const [directors = '', ...loads] = process.argv.slice(2);
/** Keeps the keys, jobs and actors of concurrent programs apart. */
const program = `${release}/${process.pid}`;
const options = clientOptions('.', 'client', directors.split(','));
const client = await api.ClusterClient.connect({ ...options, rpc: PATIENT, transport: SMALL_WINDOWS });
const { metadata } = client;
const calls = client.service(Calls);
const List = await defineList();
const { jobs } = await importJobs();

const lease = await metadata.lease(60_000, PATIENT);
const { revision } = await metadata.put(`${program}/leased`, 'held', { ...PATIENT, lease });
const prefix = `${program}/written/`;
const events = metadata.watch({ prefix }, { fromRevision: revision + 1 })[Symbol.asyncIterator]();
const written: string[] = [];

const LOADS: Readonly<Record<string, (round: number) => Promise<void>>> = {
  async unary(round) {
    const input = { round, map: new Map([[round, new Date(round)]]), large: 2n ** 60n, bytes: chunk(round) };
    deepStrictEqual(await calls.echo(input), input);
    strictEqual(await calls.once(`${program}/call/${round}`), `${program}/call/${round}`);
  },
  async queue(round) {
    const names = range(4).map((at) => `${round}/${at}`);
    deepStrictEqual(await Promise.all(names.map((name) => calls.queued(name))), names);
  },
  async streams() {
    const chunks = range(CHUNKS).map(chunk);
    ok(Buffer.concat(await collect(calls.download(CHUNKS))).equals(Buffer.concat(chunks)), 'the download is intact');
    strictEqual(await calls.upload(chunks), CHUNKS);
    deepStrictEqual(await collect(calls.relay(range(4))), range(4));
  },
  /** One watch lasts for the whole run, and must report each write once and in order. */
  async keys(round) {
    const key = `${prefix}${String(round).padStart(6, '0')}`;
    await metadata.put(key, key, PATIENT);
    written.push(key);
    const event = await events.next();
    ok(!event.done, 'the watch continues');
    deepStrictEqual([event.value.key, event.value.entry?.version], [key, 1]);
    strictEqual((await metadata.get(key, PATIENT))?.text(), key);
  },
  async jobs(round) {
    const id = `${program}/job/${round}`;
    const child = (text: string): Part => ({ method: 'parts.once', id: `${id}/${text}`, text });
    const root: Part = { method: 'parts.safe', id, text: 'root', children: [child('first'), child('second')] };
    const job = await jobs(client).method(root.method)(root, { id, attempts: 1 });
    strictEqual(await job.result(), 'root first second');
  },
  async actors(round) {
    const states = await Promise.all(range(ACTORS).map((key) => List.at(client, `${program}/${key}`).add(round)));
    for (const state of states) deepStrictEqual(state, range(round + 1));
  },
};

process.stdin.resume();
await Promise.all(
  loads.map(async (name) => {
    const load = LOADS[name]!;
    for (let round = 0; !process.stdin.readableEnded; round += 1) {
      await load(round).catch((cause) => Promise.reject(new Error(`round ${round} of ${name} failed`, { cause })));
      process.stdout.write(`${name}\n`);
      await setTimeout(PAUSE_MS);
    }
  }),
);
const stored = await collect(metadata.entries({ prefix }));
deepStrictEqual(
  stored.map((entry) => entry.text()),
  written,
);
ok(lease.isHeld, 'the lease is held');
strictEqual((await metadata.get(`${program}/leased`))?.lease, lease.id);
await events.return?.();
await client.close();

function range(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}
