import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { openBackup } from '../../../src/director/backup/backup.js';
import { restoreBackup, verifyBackup } from '../../../src/entries/admin.js';
import { type Director, type DirectorOptions, formatAddress } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { ListMachine } from '../../support/list-machine.js';
import { Directors } from './directors.js';

const WAIT = { timeoutMs: 30_000 };

/** Directors with user groups. */
class World extends Directors {
  readonly machines = new Map<string, ListMachine>();

  /** Starts or restarts `id` with these groups. */
  async startWith(id: string, ids: readonly number[], options: Partial<DirectorOptions> = {}): Promise<Director> {
    await this.running.get(id)?.close();
    const groups = ids.map((group) => ({ id: group, machine: new ListMachine() }));
    for (const { id: group, machine } of groups) this.machines.set(`${id}/${group}`, machine);
    return await this.start(id, { groups, ...options });
  }

  /** Adds `id` to the cluster of d1, as a learner. */
  async grow(id: string, ids: readonly number[]): Promise<void> {
    await this.add(this.of('d1'), id);
    await this.startWith(id, ids, { join: [formatAddress(this.of('d1').address)] });
  }

  of(id: string): Director {
    return this.running.get(id)!;
  }

  async write(id: string, group: number, text: string): Promise<void> {
    await this.of(id).group(group).propose(Buffer.from(text), WAIT);
  }

  async read(id: string, group: number): Promise<string[] | undefined> {
    await (await this.of(id).groupStarted(group, WAIT)).readBarrier('linearizable', WAIT);
    return this.machines.get(`${id}/${group}`)?.items;
  }

  async backup(id: string): Promise<Buffer> {
    return await buffer((await this.adminAt(this.of(id))).backup(WAIT));
  }
}

function stateIn(backup: Buffer, group: number): unknown {
  return JSON.parse(String(openBackup(backup).groups.get(group)));
}

describe('the custom state machines of a cluster', () => {
  let old: World;
  let restored: World;
  beforeEach(async () => {
    old = new World();
    restored = new World();
    await old.startWith('d1', [1, 7]);
    await old.write('d1', 1, 'one');
    await old.write('d1', 7, 'seven');
  });
  afterEach(() => Promise.all([old.close(), restored.close()]));

  it('are restored on one director, and reach the directors that join it', async () => {
    await old.of('d1').metadata.put('key', 'value');
    await restoreBackup(await old.backup('d1'), restored.dataDir('d1'));
    const admin = await restored.adminAt(await restored.startWith('d1', [1, 7]));
    expect(await restored.read('d1', 1)).to.deep.equal(['one']);
    for (const id of ['d2', 'd3']) {
      await restored.grow(id, [1, 7]);
      await admin.promoteDirector(id);
    }
    await restored.write('d1', 1, 'later');
    await restored.of('d1').close();
    for (const id of ['d2', 'd3']) {
      expect(await restored.read(id, 1)).to.deep.equal(['one', 'later']);
      expect(await restored.read(id, 7)).to.deep.equal(['seven']);
      expect(stateIn(await restored.backup(id), 1)).to.deep.equal(['one', 'later']);
    }
    expect(String((await restored.of('d3').metadata.get('key'))?.value)).to.equal('value');
  });

  it('keep their restored data until they are added to the options', async () => {
    await restoreBackup(await old.backup('d1'), restored.dataDir('d1'));
    const director = await restored.startWith('d1', [1, 9]);
    expect(director.status().waitingGroups?.[0]?.problem).to.include('group 7 and was started without it');
    expect(await restored.read('d1', 9)).to.deep.equal([]);
    await restored.startWith('d1', [1, 7, 9]);
    expect(await restored.read('d1', 7)).to.deep.equal(['seven']);
  });

  it('are in a scheduled backup', async () => {
    const folder = temporaryDirectory();
    const director = await old.startWith('d1', [1, 7], { backup: { folder } });
    while (director.status().backups === undefined) await sleep(20);
    expect(director.status().backups?.failure).to.equal(undefined);
    const backup = readFileSync(join(folder, readdirSync(folder)[0]!));
    expect([stateIn(backup, 1), stateIn(backup, 7)]).to.deep.equal([['one'], ['seven']]);
  });

  it('fail the backup of a director that does not run one of them', async () => {
    await old.grow('d2', [1]);
    expect(await old.backup('d2').catch(String)).to.include('would lack group 7: this director was started without it');
  });

  it('fail the backup if one of them cannot take a snapshot', async () => {
    old.machines.get('d1/7')!.snapshot = () => {
      throw new Error('no snapshot today');
    };
    expect(await old.backup('d1').catch(String)).to.match(/would lack group 7: .*no snapshot today/);
  });

  it('do not prevent backups after they were removed', async () => {
    await old.startWith('d1', [1]);
    expect(verifyBackup(await old.backup('d1')).groupCount).to.equal(1);
  });
});
