import { expect } from 'chai';
import { restoreBackup, verifyBackup } from '../../../src/entries/admin.js';
import * as api from '../../../src/index.js';
import { CapturedCluster, type CapturedClusterOptions } from '../../compat/captured-cluster.js';
import { restoredCapture, unpackedCapture } from '../../compat/captured-files.js';
import { temporaryDirectory } from '../../support/certs.js';

const STRICT = ['read:*', 'write:*', 'watch:*', 'call:*'];

/** Runs a director while `use` runs. */
async function run(
  dataDir: string,
  use: (cluster: CapturedCluster) => Promise<unknown>,
  options: CapturedClusterOptions = {},
): Promise<void> {
  const cluster = await CapturedCluster.start(api, dataDir, { logger: api.silentLogger, ...options });
  try {
    await use(cluster);
  } finally {
    await cluster.close();
  }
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

async function restoredFrom(dataDir: string): Promise<string> {
  const restored = temporaryDirectory();
  await run(dataDir, async (cluster) => await restoreBackup(await cluster.backup('operator'), restored));
  return restored;
}

for (const [source, open] of Object.entries({ 'data directory': unpackedCapture, backup: restoredCapture })) {
  describe(`the administrators in a ${source}`, () => {
    it('of 0.1.0 are only the operator, and the error says how to get its certificate', async () => {
      await run(await open('0.1.0'), async (cluster) => {
        await expectStrict(cluster);
        expect(String(await cluster.backup('client').catch(String))).to.include('flotilla certs init');
      });
    });

    it('of 0.1.0 are all clients if an operator sets that rule, also after a restart and a restore', async () => {
      const dataDir = await open('0.1.0');
      await run(dataDir, async (cluster) => {
        await (await cluster.admin('operator')).setAccess('client:*', [...STRICT, 'administer']);
        await expectOpen(cluster);
      });
      await run(dataDir, expectOpen);
      await run(await restoredFrom(dataDir), expectOpen);
    });

    it('of 0.1.0 are limited to the operators option, if it is set', async () => {
      await run(await open('0.1.0'), (cluster) => expectStrict(cluster, 'admin'), { operators: ['admin'] });
    });

    it('of 0.2.0 are not extended', async () => {
      await run(await open('0.2.0'), expectStrict);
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
