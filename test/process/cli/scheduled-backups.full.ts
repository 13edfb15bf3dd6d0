import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { ClusterStatus } from '../../../src/entries/admin.js';
import { Directors } from './directors.js';
import { Sandbox } from './flotilla.js';
import { FAILOVER_TIMEOUTS } from './timeouts.js';

const IDS = ['d1', 'd2', 'd3'];

describe('scheduled backups of real directors', () => {
  let directors: Directors;

  before(async () => {
    directors = await Directors.prepare(IDS, new Sandbox(FAILOVER_TIMEOUTS));
  });
  after(async () => {
    await directors.close();
    await directors.sandbox.clean();
  });

  const folder = (id: string): string => join(directors.sandbox.dir, 'backups', id);
  const filesOf = (id: string): string[] => (existsSync(folder(id)) ? readdirSync(folder(id)).sort() : []);
  const launch = (id: string, ...flags: readonly string[]) => {
    const backups = ['--backup-folder', folder(id), '--backup-interval', '1s'];
    return directors.start(id, ...directors.peers(), ...backups, ...flags);
  };

  async function statusUntil(isEnough: (status: ClusterStatus) => boolean): Promise<ClusterStatus> {
    for (;;) {
      const status = JSON.parse(await directors.output(['status', '--json'])) as ClusterStatus;
      if (isEnough(status)) return status;
    }
  }

  async function backupAfter(sinceMs: number) {
    const { backups } = await statusUntil((status) => (status.backups?.last?.atMs ?? 0) > sinceMs);
    return backups!.last!;
  }

  it('are verified, and another cluster is restored from one', async () => {
    await Promise.all(IDS.map((id) => launch(id)));
    const put = await directors.output(['kv', 'put', 'greeting', 'hello', '--json']);
    const { revision } = JSON.parse(put) as { revision: number };
    expect(revision).to.be.above(0);
    // The first backup that ends after the write may have begun before it.
    const first = await backupAfter(Date.now());
    const { director: maker } = await backupAfter(first.atMs);

    const [file = ''] = filesOf(maker)
      .filter((name) => name.endsWith('.backup'))
      .slice(-1);
    const others = await Directors.prepare(['d4'], directors.sandbox);
    const restored = await directors.sandbox.run(['restore', join(folder(maker), file), '--data', others.data('d4')]);
    expect(restored.code, restored.stderr).to.equal(0);
    await others.start('d4');
    expect(await others.output(['kv', 'get', 'greeting'])).to.include('hello');
    await others.close();
  });

  it('continue at another director when the one that makes them is killed', async () => {
    const before = await statusUntil(({ backups }) => backups?.last !== undefined);
    const maker = before.backups?.last?.director ?? '';
    await directors.kill(maker);
    const after = await statusUntil(({ backups }) => backups?.last !== undefined && backups.last.director !== maker);
    expect(after.backups).to.not.have.property('failure');
  });

  it('that fail appear in the first lines of the status', async () => {
    const lost = IDS.find((id) => !directors.running.has(id)) ?? '';
    for (const id of IDS) await directors.kill(id);
    for (const id of [lost, ...IDS.filter((each) => each !== lost)]) {
      directors.launch(
        id,
        ...directors.peers(),
        '--backup-command',
        'echo the bucket is gone >&2; exit 1',
        '--backup-interval',
        '1s',
      );
    }
    await statusUntil(({ backups }) => backups?.failure !== undefined);
    const said = await directors.output(['status']);
    expect(said.split('\n\n')[0]).to.match(
      /^DEGRADED: the scheduled backup at director d\d has failed, and the last one is .* old \(began .* ago\): .*the bucket is gone$/m,
    );
  });
});
