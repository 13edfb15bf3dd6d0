/**
 * Stores what a version writes to disks and sends to other nodes, for the tests of later versions.
 *
 * ```
 *   npm run capture                   this version; run it once for each release
 *   npm run capture -- NAME COMMIT    the commit of the latest release
 * ```
 */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { VERSION } from '../../src/index.js';
import type * as system from '../../src/system/index.js';
import { temporaryDirectory } from '../support/certs.js';
import { CapturedCluster } from './captured-cluster.js';
import { CAPTURES, packDirectory } from './captured-files.js';
import { type Api, buildOf, CURRENT, importFrom } from './releases.js';

const [name = VERSION.replace(/\+.*/, ''), commit] = process.argv.slice(2);
const target = join(CAPTURES, name);
if (existsSync(target)) throw new Error(`${target} exists, and captures never change`);
const build = commit === undefined ? CURRENT : buildOf(commit);
const api: Api = await import(build.api);

// The metadata holds the gossip and session ticket keys, which have at least 32 bytes. A capture has zeros in their place.
const { systemRandom }: typeof system = await importFrom(build.dir, 'system/index.js');
const randomBytes = systemRandom.bytes;
systemRandom.bytes = (size) => (size >= 32 ? Buffer.alloc(size) : randomBytes(size));

const dataDir = temporaryDirectory();
const cluster = await CapturedCluster.start(api, dataDir, { groups: [1] });
const { director } = cluster;
const { metadata } = director;
const admin = await cluster.admin('operator');
await admin.setAccess('client:shop', ['read:shop/*']);
// Stored differently from the same rule in a cluster that began with 0.1.0, which directors delete.
await admin.setAccess('client:*', ['read:*', 'write:*', 'watch:*', 'call:*', 'administer']);
await admin.denyCertificate('ab'.repeat(32), 'stolen');
const revoked = {
  fingerprint: 'cd'.repeat(32),
  keyFingerprint: 'ef'.repeat(32),
  relatedFingerprints: ['01'.repeat(32)],
};
await admin.denyCertificate(revoked, 'stolen with its key');
await admin.setKeyLimit('shop/', { keysMax: 10 });
await metadata.put('leased', 'until tomorrow', { lease: await metadata.lease(86_400_000) });
await metadata.put('deleted', 'soon');
// Enough entries for a snapshot of each group, followed by a log tail.
for (let at = 0; at < 150; at += 1) {
  await metadata.put(`count/${at % 10}`, String(at));
  await director.group(1).propose(Buffer.from(`1:${at}`));
}
await metadata.put('after/lease', Uint8Array.of(0, 255, 128), { lease: await metadata.lease(86_400_000) });
await metadata.put('after/snapshot', 'ä text');
await metadata.delete('deleted');
const contents = await cluster.contents(true);
const backup = await cluster.backup('operator');
await cluster.close();

mkdirSync(target, { recursive: true });
writeFileSync(join(target, 'contents.jsonl'), `${JSON.stringify({ commit: commit ?? VERSION, ...contents })}\n`);
writeFileSync(join(target, 'cluster.backup'), backup);
writeFileSync(join(target, 'data-directory.br'), packDirectory(dataDir));
const wireFormats = pathToFileURL(join(build.dir, 'dist/test/compat/wire-formats.js'));
const { captureWire }: typeof import('./wire-formats.js') = await import(wireFormats.href);
const lines = captureWire().map((capture) => JSON.stringify(capture));
writeFileSync(join(target, 'wire.jsonl'), `${lines.join('\n')}\n`);
process.stdout.write(`wrote ${target}\n`);
