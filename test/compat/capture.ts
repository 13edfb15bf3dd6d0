/**
 * Stores what a version writes to disks and sends to other nodes, for the tests of later versions.
 *
 * ```
 *   npm run capture                               this version; run it once for each release
 *   npm run capture -- NAME COMMIT [--journal]    an earlier commit; with --journal, as if it had crashed with its journal in use
 * ```
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { VERSION } from '../../src/index.js';
import type * as system from '../../src/system/index.js';
import { temporaryDirectory } from '../support/certs.js';
import { CapturedCluster } from './captured-cluster.js';
import { CAPTURES, packDirectory } from './captured-files.js';
import { type Api, buildOf, CURRENT, importFrom } from './releases.js';

const { values, positionals } = parseArgs({ options: { journal: { type: 'boolean' } }, allowPositionals: true });
const { journal = false } = values;
const [name = VERSION.replace(/\+.*/, ''), commit] = positionals;
const target = join(CAPTURES, name);
if (existsSync(target)) throw new Error(`${target} exists, and captures never change`);
const build = commit === undefined ? CURRENT : buildOf(commit);
const api: Api = await import(build.api);

// The metadata holds the gossip and session ticket keys, which have at least 32 bytes. A capture has zeros in their place.
const { systemRandom }: typeof system = await importFrom(build.dir, 'system/index.js');
const randomBytes = systemRandom.bytes;
systemRandom.bytes = (size) => (size >= 32 ? Buffer.alloc(size) : randomBytes(size));

const dataDir = temporaryDirectory();
// The journal is used when at least four logs write at the same time.
const groups = journal ? [1, 2, 3, 4, 5, 6] : [1];
const cluster = await CapturedCluster.start(api, dataDir, { groups, journal });
const { director } = cluster;
const { metadata } = director;
const admin = await cluster.admin('operator');
const hasSettings = typeof admin.setKeyLimit === 'function';
if (hasSettings) {
  await admin.setAccess('client:shop', ['read:shop/*']);
  await admin.denyCertificate('ab'.repeat(32), 'stolen');
  await admin.setKeyLimit('shop/', { keysMax: 10 });
}
await metadata.put('leased', 'until tomorrow', { lease: await metadata.lease(86_400_000) });
await metadata.put('deleted', 'soon');
// Enough entries for a snapshot of each group, followed by a log tail.
for (let at = 0; at < 150; at += 1) {
  await metadata.put(`count/${at % 10}`, String(at));
  await Promise.all(groups.map((id) => director.group(id).propose(Buffer.from(`${id}:${at}`))));
}
await metadata.put('after/lease', Uint8Array.of(0, 255, 128), { lease: await metadata.lease(86_400_000) });
await metadata.put('after/snapshot', 'ä text');
await metadata.delete('deleted');
const contents = await cluster.contents(hasSettings);
const backup = await cluster.backup('operator');
// Closing moves the journal's writes to the logs. Before that, the files are as after a crash.
const crashed = journal ? packDirectory(dataDir) : undefined;
await cluster.close();

mkdirSync(target, { recursive: true });
writeFileSync(join(target, 'contents.jsonl'), `${JSON.stringify({ commit: commit ?? VERSION, ...contents })}\n`);
writeFileSync(join(target, 'cluster.backup'), backup);
writeFileSync(join(target, 'data-directory.br'), crashed ?? packDirectory(dataDir));
// 0.1.0 has no examples of its messages. The rolling upgrade covers them.
const wireFormats = join(build.dir, 'dist/test/compat/wire-formats.js');
if (!journal && existsSync(wireFormats)) {
  const { captureWire }: typeof import('./wire-formats.js') = await import(pathToFileURL(wireFormats).href);
  const lines = captureWire().map((capture) => JSON.stringify(capture));
  writeFileSync(join(target, 'wire.jsonl'), `${lines.join('\n')}\n`);
}
process.stdout.write(`wrote ${target}\n`);
