import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { mergeOptions } from '../../../src/config/index.js';
import type { Metadata } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from './directors.js';
import { Sandbox, until } from './flotilla.js';
import { FAILOVER_TIMEOUTS } from './timeouts.js';

const IDS = ['d1', 'd2', 'd3'];
const OPTIONS = mergeOptions(undefined, FAILOVER_TIMEOUTS, { raft: { persistence: { segmentBytes: '1MiB' } } });

describe('three directors as processes, each with a small disk', () => {
  let directors: Directors;
  const mounted: string[] = [];

  before(async function () {
    directors = await Directors.prepare(IDS, new Sandbox(OPTIONS));
    for (const id of IDS) {
      const dir = directors.data(id);
      mkdirSync(dir, { recursive: true });
      try {
        execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'none', dir], { stdio: 'ignore' });
      } catch {
        skip(this, 'mounting a tmpfs failed; it needs root on Linux');
      }
      mounted.push(dir);
    }
    await Promise.all(IDS.map((id) => directors.start(id, ...directors.peers())));
  });

  after(async () => {
    await directors.close();
    for (const dir of mounted) execFileSync('umount', [dir]);
  });

  it('continue when the leader’s disk is full, and report what to do', async () => {
    const { metadata } = await directors.client();
    const lock = await metadata.lock('held', { ttlMs: 3_000 });
    const full = (await directors.led())?.leader ?? '';
    const foreign = fillUp(directors.data(full));
    await until(async () => {
      await write(metadata, 20);
      const leader = (await directors.led())?.leader;
      return leader !== undefined && leader !== full;
    });
    expect(await directors.output(['status'])).to.include(`the disk of ${full} is full: free space on that disk`);
    expect(directors.running.get(full)?.stderr).to.include('so it transfers leadership to');
    rmSync(foreign);
    await until(async () => !(await directors.output(['status'])).includes('is full'));
    expect(lock.isHeld).to.equal(true);
    await lock.release();
  });

  it('can be emptied by a client when the metadata has filled all disks', async () => {
    const { metadata } = await directors.client();
    // By chance, a disk can fill up to its last page. These files leave space for the small snapshot that releases the log.
    const reserves = IDS.map((id) => join(directors.data(id), 'reserve'));
    for (const path of reserves) writeFileSync(path, Buffer.alloc(32 * 1024));
    const refusal = await untilRefused(metadata);
    expect(refusal).to.match(/the disks? of .* full: free space there, or delete keys/);
    await metadata.delete({ prefix: 'bulk/' });
    const { revision } = await metadata.delete({ prefix: 'bulk/' });
    await metadata.compact(revision);
    for (const path of reserves) rmSync(path);
    await until(async () => !(await directors.output(['status'])).includes('is full'));
    await write(metadata, 20);
  });
});

/** Writes a file that leaves no space on the disk. */
function fillUp(dir: string): string {
  const { blocks, bsize } = statfsSync(dir);
  const path = join(dir, 'foreign');
  // The free space cannot be measured first, because the director is writing too.
  expect(() => writeFileSync(path, Buffer.alloc(blocks * bsize))).to.throw('ENOSPC');
  return path;
}

async function write(metadata: Metadata, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1) await metadata.put(`bulk/${at}`, Buffer.alloc(20_000));
}

async function untilRefused(metadata: Metadata): Promise<string> {
  for (let at = 0; ; at += 1) {
    const refusal = await metadata.put(`bulk/${at}`, Buffer.alloc(20_000)).then(() => undefined, String);
    if (refusal !== undefined) return refusal;
  }
}
