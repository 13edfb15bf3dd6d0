import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { Etcd3 } from 'etcd3';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { EtcdUp, versionOf } from './up.js';

/** Built by `.ci/tool etcd`. */
const RECIPES = process.env.ETCD_RECIPES ?? 'etcd-recipes';

describe('public etcd client libraries with `flotilla up --directors 3 --etcd`', () => {
  const cluster = new EtcdUp();

  before(async () => await cluster.start());
  after(async () => await cluster.close());

  describe('the npm package `etcd3`', () => {
    let client: Etcd3;

    before(() => {
      client = new Etcd3({ hosts: [...cluster.endpoints] });
    });

    after(() => client.close());

    it('puts, gets and deletes, in transactions too', async () => {
      await client.put('e/1').value('one');
      await client.put('e/2').value('two');
      expect(await client.getAll().prefix('e/').strings()).to.deep.equal({ 'e/1': 'one', 'e/2': 'two' });
      const swap = client.if('e/1', 'Value', '==', 'one').then(client.put('e/1').value('1')).else(client.get('e/1'));
      expect((await swap.commit()).succeeded).to.equal(true);
      expect(await client.get('e/1').number()).to.equal(1);
      expect((await client.delete().prefix('e/')).deleted).to.equal('2');
    });

    it('watches, and continues when the leader is killed', async () => {
      const watcher = await client.watch().prefix('watched/').create();
      const seen: string[] = [];
      watcher.on('put', ({ value }) => seen.push(value.toString()));
      await client.put('watched/a').value('before');
      await until(() => seen.length === 1);
      await cluster.killLeader();
      await until(async () => {
        await client
          .put('watched/a')
          .value('after')
          .catch(() => undefined);
        return seen.includes('after');
      });
      await watcher.cancel();
    });

    it('keeps leases alive, and loses their keys with them', async () => {
      const lease = client.lease(10);
      await lease.put('leased').value('here');
      await lease.keepaliveOnce();
      await lease.revoke();
      expect(await client.get('leased')).to.equal(null);
    });

    it('holds a lock exclusively while the leader is killed', async () => {
      const file = join(cluster.sandbox.dir, 'held');
      let turns = 0;
      const work = async (): Promise<void> => {
        for (let done = 0; done < 5;) {
          const lock = client.lock('work').ttl(60);
          try {
            await lock.acquire();
          } catch {
            // Somebody else holds it, or the leader is gone.
            await new Promise((resolve) => setTimeout(resolve, 20));
            continue;
          }
          writeFileSync(file, '', { flag: 'wx' });
          await new Promise((resolve) => setTimeout(resolve, 5));
          rmSync(file);
          done += 1;
          turns += 1;
          await lock.release().catch(() => undefined);
        }
      };
      const working = Promise.all(Array.from({ length: 4 }, work));
      await until(() => turns > 2);
      await Promise.all([working, cluster.killLeader()]);
      expect(turns).to.equal(20);
    });

    it('elects one leader, and the next one when that resigns', async () => {
      const election = client.election('boss', 10);
      const first = election.campaign('first');
      await first.wait();
      const second = election.campaign('second');
      // `wait` listens for an event, which can come before the reply to `resign` from another member.
      const elected = second.wait();
      expect(await election.leader()).to.equal('first');
      await first.resign();
      await elected;
      expect(await election.leader()).to.equal('second');
      await second.resign();
    });
  });

  describe('the Go client library', () => {
    before(function () {
      if (versionOf(RECIPES, 'version') === undefined) {
        skip(this, 'etcd-recipes is missing: export $(.ci/tool etcd)');
      }
    });

    for (const recipe of ['mutex', 'election']) {
      it(`lets one client at a time hold its ${recipe}, while the leader is killed`, async () => {
        const file = join(cluster.sandbox.dir, recipe);
        const child = spawn(RECIPES, [cluster.endpoints.join(','), recipe, file, '5', '20']);
        let printed = '';
        for (const stream of [child.stdout, child.stderr]) {
          stream.on('data', (text) => {
            printed += text;
          });
        }
        const ended = once(child, 'close');
        await until(() => printed.includes('held') || child.exitCode !== null);
        await cluster.killLeader();
        const [code] = await ended;
        expect(code, printed).to.equal(0);
        expect(printed).to.match(/done\n$/);
        expect(printed.match(/^held$/gm)).to.have.length.within(100, 105);
      });
    }
  });
});
