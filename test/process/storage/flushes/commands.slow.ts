import { cpSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { CAPTURES, unpackedCapture } from '../../../compat/captured-files.js';
import { addGroup, flip, segmentOf } from '../../../unit/storage/disk/inspection/data-dir.js';
import { Sandbox } from '../../cli/flotilla.js';
import { requireStrace, straceTo } from './strace.js';
import { TracedDisk } from './traced-disk.js';

describe('the system calls of commands', () => {
  const sandbox = new Sandbox();
  const root = join(sandbox.dir, 'disk');
  const data = join(root, 'new', 'data');
  const trace = join(sandbox.dir, 'trace');
  before(function () {
    requireStrace(this);
  });
  beforeEach(() => {
    rmSync(root, { recursive: true, force: true });
    mkdirSync(root);
    sandbox.prefix = [];
  });
  afterEach(() => sandbox.clean());

  /** Runs a command, and checks that everything is durable when it prints `report`. */
  async function expectFlushed(args: readonly string[], report: RegExp): Promise<void> {
    const disk = new TracedDisk(root, sandbox.dir);
    sandbox.prefix = straceTo(trace);
    const { code, stderr } = await sandbox.run(args);
    expect(code, stderr).to.equal(0);
    expect(unflushedAt(report, disk, trace)).to.eql([]);
  }

  it('certs init flushes keys, certificates and their new directories before it reports them', async () => {
    await expectFlushed(['certs', 'init', '--dir', data, '--directors', '1', '--workers', '0'], /ca\.crt/);
  });

  it('restore flushes the backup and the new data directory before it reports them', async () => {
    await expectFlushed(['restore', join(CAPTURES, '0.6.0', 'cluster.backup'), '--data', data], /revision/);
  });

  it('recover flushes the new cluster id and configuration before it reports them', async () => {
    cpSync(unpackedCapture('0.6.0'), data, { recursive: true });
    await expectFlushed(['recover', '--data', data], /revision/);
  });

  it('wal repair flushes the truncation of a torn write before it reports it', async () => {
    await addGroup(data, { crashed: true });
    await flip(segmentOf(data, 3), 25_400);
    await expectFlushed(['wal', 'repair', data], /truncated an unfinished write/);
  });

  it('wal repair flushes the writes of a journal before it reports the repair', async () => {
    cpSync(unpackedCapture('0.2.0-journal'), data, { recursive: true });
    await expectFlushed(['wal', 'repair', data], /group 0/);
  });

  it('wal repair flushes both directories when it moves damaged data aside', async () => {
    await addGroup(data);
    await flip(segmentOf(data, 1), 10_000);
    await expectFlushed(['wal', 'repair', data, '--discard-damaged'], /moved to/);
  });

  it('backup flushes its file before it reports it', async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '0']);
    const director = sandbox.start(['director', '--id', 'd1', '--in-memory', '--listen', '127.0.0.1:0']);
    const [, address = ''] = await director.sees(/^flotilla: ready .* address=(\S+)/m);
    await expectFlushed(['backup', join(root, 'cluster.backup'), '--connect', address], /^wrote/);
  });

  it('director flushes a scheduled backup and its new folder before it logs it', async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '0']);
    const disk = new TracedDisk(root, sandbox.dir);
    sandbox.prefix = straceTo(trace);
    const backups = ['--backup-folder', data, '--backup-interval', '1s'];
    const director = sandbox.start(['director', '--id', 'd1', '--in-memory', '--listen', '127.0.0.1:0', ...backups]);
    await director.sees(/Z\.backup"/, 'stderr');
    await director.signal('SIGTERM');
    expect(unflushedAt(/Z\.backup"/, disk, trace)).to.eql([]);
  });
});

/** The paths that are not durable when the process first prints `report`, or `undefined` if it never does. */
function unflushedAt(report: RegExp, disk: TracedDisk, trace: string): string[] | undefined {
  let unflushed: string[] | undefined;
  disk.replay(trace, {
    onOutput: (text) => {
      if (report.test(text)) unflushed ??= disk.unflushed();
    },
  });
  // A lock ends with its process, so a power failure may lose it or bring it back.
  return unflushed?.filter((path) => !path.includes('/LOCK'));
}
