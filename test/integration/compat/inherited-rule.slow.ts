import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { restoreBackup, verifyBackup } from '../../../src/entries/admin.js';
import * as api from '../../../src/index.js';
import { CapturedCluster, type CapturedClusterOptions } from '../../compat/captured-cluster.js';
import { restoredCapture, unpackedCapture } from '../../compat/captured-files.js';
import { temporaryDirectory } from '../../support/certs.js';
import { until } from '../cluster/support.js';

const STRICT = ['read:*', 'write:*', 'watch:*', 'call:*'];

/** Runs a director while `use` runs, and returns its warnings. */
async function run(
  dataDir: string,
  use: (cluster: CapturedCluster) => Promise<unknown>,
  options: CapturedClusterOptions = {},
): Promise<string> {
  const warnings: string[] = [];
  const logger: api.Logger = { ...api.silentLogger, warn: (_fields, message) => void warnings.push(message) };
  const cluster = await CapturedCluster.start(api, dataDir, { logger, ...options });
  try {
    await use(cluster);
  } finally {
    await cluster.close();
  }
  return warnings.join('\n');
}

async function expectOpen(cluster: CapturedCluster): Promise<void> {
  verifyBackup(await cluster.backup('client'));
  const rules = await (await cluster.admin('client')).accessRules();
  expect(rules.all).to.deep.include({ who: 'client:*', rights: [...STRICT, 'administer'] });
  expect(rules.may({ role: 'client', id: 'etcd' }, 'administer'), 'without a certificate').to.equal(false);
  expect(rules.may({ role: 'worker', id: 'w1' }, 'administer')).to.equal(false);
}

async function expectStrict(cluster: CapturedCluster, operator = 'operator'): Promise<void> {
  const error = await cluster.backup('client').catch((thrown: unknown) => thrown);
  expect(error).to.include({ reason: 'FORBIDDEN' });
  expect(String(error)).to.include(`the operator certificate (${operator}.crt)`);
  const rules = await (await cluster.admin(operator)).accessRules();
  expect(rules.all).to.deep.include({ who: 'client:*', rights: STRICT });
}

async function takeSnapshot({ director }: CapturedCluster, dataDir: string): Promise<void> {
  const newest = (): string | undefined =>
    readdirSync(join(dataDir, 'groups/0/snapshots'))
      .filter((name) => name.endsWith('.snap'))
      .sort()
      .at(-1);
  const before = newest();
  for (let at = 0; at < 110; at += 1) await director.metadata.put('filler', String(at));
  await until(() => newest() !== before);
}

async function restoredFrom(dataDir: string): Promise<string> {
  const restored = temporaryDirectory();
  await run(dataDir, async (cluster) => await restoreBackup(await cluster.backup('operator'), restored));
  return restored;
}

for (const [source, open] of Object.entries({ 'data directory': unpackedCapture, backup: restoredCapture })) {
  describe(`the administrators in a ${source}`, () => {
    it('of 0.1.0 stay, with a warning, across snapshots, restarts and later backups', async () => {
      const dataDir = await open('0.1.0');
      const warnings = await run(dataDir, async (cluster) => {
        await expectOpen(cluster);
        await takeSnapshot(cluster, dataDir);
      });
      expect(warnings).to.include("flotilla access set 'client:*' --reset");
      expect(await run(dataDir, expectOpen)).to.include('every client certificate administers');
      await run(await restoredFrom(dataDir), expectOpen);
    });

    it('of 0.1.0 are removed permanently when the rule is removed', async () => {
      const dataDir = await open('0.1.0');
      await run(dataDir, async (cluster) => {
        await (await cluster.admin('operator')).setAccess('client:*', undefined);
        await expectStrict(cluster);
      });
      expect(await run(dataDir, expectStrict)).not.to.include('administers');
      await run(await restoredFrom(dataDir), expectStrict);
    });

    it('of 0.1.0 are limited to the operators option, if it is set', async () => {
      await run(await open('0.1.0'), (cluster) => expectStrict(cluster, 'admin'), { operators: ['admin'] });
    });

    it('of 0.2.0 are not extended', async () => {
      expect(await run(await open('0.2.0'), expectStrict)).not.to.include('administers');
    });
  });
}

describe('the administrator of a new cluster', () => {
  it('is only the operator, whose certificate the error names', async () => {
    const dataDir = temporaryDirectory();
    await run(dataDir, expectStrict);
    await run(dataDir, expectStrict);
  });
});
