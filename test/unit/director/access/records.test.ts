import { expect } from 'chai';
import { AccessControl } from '../../../../src/access/index.js';
import { silentLogger } from '../../../../src/base/index.js';
import { AccessRecords } from '../../../../src/director/access/records.js';
import { jsonPut, levelPut, type PutOp } from '../../../../src/metadata/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster } from '../../../support/fake-metadata.js';

const ADMINISTRATOR = ['read:*', 'write:*', 'watch:*', 'call:*', 'administer'];
const RULE = jsonPut('\0access/client:*', ADMINISTRATOR);
const LEVEL = levelPut({ level: 2, version: '0.2.0' });

/** A director's records on a store with these writes. */
async function recordsAfter(writes: readonly PutOp[], operators?: readonly string[]) {
  const clock = new SimulatedClock();
  const { store } = new FakeCluster(clock).join('d1');
  for (const write of writes) await store.execute(write);
  const control = new AccessControl();
  const records = new AccessRecords({ metadata: store, control, operators, clock, logger: silentLogger });
  records.use();
  const administers = () => control.state?.rules.some(({ rights }) => rights.includes('administer'));
  return { records, control, store, administers };
}

describe('a stored rule that makes clients administrators', () => {
  const CASES: Record<string, readonly [writes: readonly PutOp[], stays: boolean]> = {
    'was added at feature level 1': [[RULE], false],
    'was added before the level rose': [[RULE, LEVEL], false],
    'was set after the level rose': [[LEVEL, RULE], true],
    'was set between two rises of the level': [[LEVEL, RULE, levelPut({ level: 3, version: '0.3.0' })], true],
    'was set again': [[RULE, RULE, LEVEL], true],
    'has other permissions': [[jsonPut(RULE.key, ['administer']), LEVEL], true],
    'is for one client': [[jsonPut('\0access/client:ann', ADMINISTRATOR), LEVEL], true],
  };
  for (const [name, [writes, stays]] of Object.entries(CASES)) {
    it(`${stays ? 'stays' : 'is ignored and deleted'} if it ${name}`, async () => {
      const { records, store, administers } = await recordsAfter(writes);
      expect(administers()).to.equal(stays);
      await records.deleteInheritedRule();
      expect([...store.machine.items({ from: '\0access/', to: '\0access0' })]).to.have.length(stays ? 1 : 0);
    });
  }

  it('stays if an operator sets it before the level rises', async () => {
    const { records, administers } = await recordsAfter([]);
    await records.setRule('client:*', ADMINISTRATOR);
    await records.deleteInheritedRule();
    expect(administers()).to.equal(true);
  });
});

describe('the digest of the rules', () => {
  const digestAfter = async (...given: Parameters<typeof recordsAfter>) =>
    (await recordsAfter(...given)).control.state?.digest;
  const [rule, denial] = [jsonPut('\0access/client:ann', []), jsonPut('\0denied/ab', { note: '' })];

  it('depends on the stored rules and deny list', async () => {
    const digests = await Promise.all([[], [rule], [denial]].map((writes) => digestAfter(writes)));
    expect(new Set(digests).size).to.equal(3);
  });

  it('depends neither on the order of changes, nor on the options of a director', async () => {
    const other = jsonPut('\0access/client:bob', []);
    expect(await digestAfter([other, denial, rule], ['root'])).to.equal(await digestAfter([rule, other, denial]));
  });
});

describe('an amendment of the deny list', () => {
  it('does not bring back an entry that is removed while it is proposed', async () => {
    const { records, store } = await recordsAfter([jsonPut('\0denied/ab', { note: '' })]);
    const entry = records.deniedCertificates[0]!;
    const amended = { ...entry, keyFingerprint: 'cd', relatedFingerprints: [] };
    const execute = store.execute.bind(store);
    store.execute = async (command) => {
      store.execute = execute;
      await records.readmit('ab');
      return await execute(command);
    };
    await records.amendDenial(entry, amended);
    expect(records.deniedCertificates).to.deep.equal([]);
  });
});
