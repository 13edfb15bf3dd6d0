/** The sides that measure the key-value store and etcd, through their clients and their command lines. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { etcdctl } from '../../harness/programs.js';
import { median } from '../../harness/row.js';
import { type Entries, siblingEntry } from '../flotilla/entries.js';
import type { FlotillaTarget } from '../flotilla/raft-cluster.js';
import { makeDataDirectory } from '../raft/data-directory.js';
import type { StoreTarget } from '../raft/go-client.js';
import { TestedSystem } from '../raft/tested-system.js';
import type { RaftJob, RaftSystem } from '../raft/types.js';
import type { TlsMaterial } from '../types.js';
import { type Side, Testbed } from './testbed.js';

export interface Store {
  readonly system: TestedSystem;
  readonly dir: string;
}

/** A system of the raft or etcd suite. */
export function store(name: string, find: () => Promise<RaftSystem>): Testbed<Store> {
  return new Testbed(async (cleanup, { smoke }) => {
    const dir = cleanup.adopt(await makeDataDirectory(), (path) => rm(path, { recursive: true, force: true }));
    const system = cleanup.adopt(await TestedSystem.start(name, await find(), dir), (started) => started.stop());
    await system.connect();
    await system.settle(smoke ? 0 : 4_000);
    return { system, dir };
  }, find);
}

export function operations(testbed: Testbed<Store>, job: Omit<RaftJob, 'warmupMs' | 'measureMs'>): Side {
  return testbed.side(async ({ system }, { warmupMs, measureMs }) => {
    const [rate] = await system.measure({ ...job, warmupMs, measureMs });
    return { opsPerS: rate?.value };
  });
}

/** Measures a command from its start to its exit. */
export function commands(testbed: Testbed<Store>, verb: 'put' | 'get', sizeBytes: number): Side {
  return testbed.side(async (started, { measureMs, entries }) => {
    const commandLine = await commandLineOf(started, entries);
    const value = randomBytes(sizeBytes / 2).toString('hex');
    const timeMs = (which: typeof verb): number => {
      const [program = '', ...args] = commandLine[which];
      const startMs = performance.now();
      const output = execFileSync(program, args, { input: which === 'put' ? value : '', encoding: 'utf8' });
      if (which === 'get' && !output.includes(value)) throw new Error(`${program} did not print the value`);
      return performance.now() - startMs;
    };
    timeMs('put');
    const timesMs: number[] = [];
    const endMs = performance.now() + measureMs;
    do timesMs.push(timeMs(verb));
    while (performance.now() < endMs);
    return { p50Ms: median(timesMs) };
  });
}

/** The commands of `flotilla kv` or `etcdctl` that reach the leader. `put` reads the value from its standard input. */
async function commandLineOf({ system, dir }: Store, { index }: Entries): Promise<Record<'put' | 'get', string[]>> {
  const target = system.cluster.target as FlotillaTarget | StoreTarget;
  const leader = await system.cluster.settled();
  const tls = 'ports' in target ? target.tls : (target.tls[0] as TlsMaterial);
  const files = { ca: join(dir, 'ca.crt'), cert: join(dir, 'c1.crt'), key: join(dir, 'c1.key') };
  for (const part of ['ca', 'cert', 'key'] as const) await writeFile(files[part], tls[part], { mode: 0o600 });
  if ('ports' in target) {
    const endpoint = `--endpoints=https://127.0.0.1:${target.ports[leader]}`;
    const command = [etcdctl(), endpoint, `--cacert=${files.ca}`, `--cert=${files.cert}`, `--key=${files.key}`];
    return { put: [...command, 'put', KEY], get: [...command, 'get', KEY] };
  }
  const command = [process.execPath, fileURLToPath(siblingEntry(index, 'flotilla')), 'kv'];
  const flags = [`--connect=${target.directors[leader]}`, `--certs=${dir}`, '--as=c1'];
  return { put: [...command, 'put', ...flags, KEY, '-'], get: [...command, 'get', ...flags, KEY] };
}

const KEY = 'command-line';
