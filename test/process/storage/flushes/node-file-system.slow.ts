/** What `SimulatedDisk` and the disk of the chaos tests assume of `NodeFileSystem`. */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { temporaryDirectory } from '../../../support/certs.js';
import { Sandbox } from '../../cli/flotilla.js';
import { requireStrace, straceTo } from './strace.js';
import { TracedDisk } from './traced-disk.js';

describe('the system calls of NodeFileSystem', () => {
  const sandbox = new Sandbox({});
  const trace = join(sandbox.dir, 'trace');
  before(function () {
    requireStrace(this);
    sandbox.main = fileURLToPath(new URL('./file-process.js', import.meta.url));
  });
  after(() => sandbox.clean());

  async function run(prefix: string[], platform: string, root = temporaryDirectory()): Promise<string[]> {
    sandbox.prefix = prefix;
    const { code, stdout, stderr } = await sandbox.run([join(root, 'a', 'b'), platform]);
    expect(code, stderr).to.equal(0);
    return stdout.trim().split('\n');
  }

  for (const platform of ['linux', 'darwin']) {
    it(`make new directories, names and bytes durable before they complete, as on ${platform}`, async () => {
      const root = temporaryDirectory();
      const disk = new TracedDisk(root, sandbox.dir);
      await run(straceTo(trace), platform, root);
      const unflushed: string[][] = [];
      disk.replay(trace, { onOutput: (text) => unflushed.push([text.trim(), ...disk.unflushed()]) });
      expect(unflushed).to.eql([
        ['at ok'],
        ['syncDirectory ok'],
        ['writeDurably ok'],
        ['write ok', 'a/b/file'],
        ['sync ok'],
        ['truncate ok', 'a/b/file'],
        ['sync ok'],
        ['writeDurably ok'],
      ]);
    });
  }

  it('report a failed flush', async () => {
    const outcomes = await run(straceTo(trace, ['fsync,fdatasync:error=EIO']), 'darwin');
    expect(outcomes).to.include.members(['at EIO', 'syncDirectory EIO', 'writeDurably EIO', 'sync EIO']);
  });

  it('report a full disk', async () => {
    const outcomes = await run(straceTo(trace, ['pwrite64:error=ENOSPC']), 'linux');
    expect(outcomes).to.include.members(['writeDurably ENOSPC', 'write ENOSPC']);
  });

  it('report a write of which only a part fits', async () => {
    const outcomes = await run(['sh', '-c', 'ulimit -f 8 && exec "$@"', 'sh'], 'linux');
    expect(outcomes).to.include.members(['writeDurably EFBIG', 'write EFBIG']);
  });
});
