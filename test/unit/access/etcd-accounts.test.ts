import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  type AccessRule,
  AccessRules,
  checkRule,
  decodeEtcdAccount,
  type EtcdAccountRecord,
  type EtcdPermission,
  etcdAccountKey,
  etcdAccountsOf,
  etcdUserId,
  installedRules,
  withEtcdAccounts,
} from '../../../src/access/index.js';
import { rangePermission } from '../../../src/base/index.js';
import { prefixPermission } from '../../../src/metadata/index.js';

const ENABLED = { type: 'state', value: { isEnabled: true, revision: 1, enabledAt: 1 } } as const;
const user = (name: string) => ({ role: 'client', id: etcdUserId(name) }) as const;

function rulesOf(records: readonly EtcdAccountRecord[], stored: readonly AccessRule[] = []): AccessRules {
  return new AccessRules(withEtcdAccounts([...installedRules(), ...stored], etcdAccountsOf(records)));
}

function rulesForAnna(permissions: EtcdPermission[]): AccessRules {
  return rulesOf([
    ENABLED,
    { type: 'role', name: 'r', value: { permissions } },
    { type: 'user', name: 'anna', value: { roles: ['r'] } },
  ]);
}

describe('access: the rules of etcd users', () => {
  // `*` and bytes that are not UTF-8 are the keys that a text cannot name exactly.
  const BYTES = ['\0', '*', '+', 'a', 'b', '\xfe', '\xff'];
  const key = fc
    .tuple(fc.constantFrom(...BYTES.slice(1)), fc.constantFrom('', ...BYTES))
    .map((bytes) => bytes.join(''));
  const range = fc
    .tuple(key, fc.oneof(key, fc.constantFrom('', '\0')))
    .filter(([from, end]) => end === '' || end === '\0' || from < end)
    .map(([from, end]) => ({ from, end, to: end === '\0' ? undefined : end || `${from}\0` }));
  const permissionsOf = (ranges: readonly { from: string; end: string }[]): EtcdPermission[] =>
    ranges.map(({ from, end }) => ({ permType: 0, key: from, range_end: end }));

  it('allow a range exactly if the permissions together contain it', async () => {
    await fc.assert(
      fc.property(fc.array(range, { maxLength: 4 }), range, (granted, wanted) => {
        const rules = rulesForAnna(permissionsOf(granted));
        const has = ({ from, to }: typeof wanted, one: string) => from <= one && (to === undefined || one < to);
        // A gap begins where the wanted range begins, or where a granted one ends.
        const starts = [wanted.from, ...granted.flatMap(({ to }) => to ?? [])].filter((one) => has(wanted, one));
        const isCovered = starts.every((one) => granted.some((other) => has(other, one)));
        expect(rules.may(user('anna'), rangePermission('read', wanted))).to.equal(isCovered);
        if (!isCovered) expect(rules.may(user('anna'), prefixPermission('read', wanted))).to.equal(false);
        expect(rules.may(user('anna'), rangePermission('write', wanted))).to.equal(false);
      }),
      { numRuns: 1_000 },
    );
  });

  it('are stored as keys and prefixes where that is exact, and otherwise in a form that 0.2.0 does not read as a pattern', () => {
    const permissions = [
      { permType: 1, key: 'one', range_end: '' },
      { permType: 1, key: 'shop/', range_end: 'shop0' },
      { permType: 1, key: 'a', range_end: 'c' },
      { permType: 1, key: 'star*', range_end: '' },
      { permType: 1, key: 'x.y', range_end: '\0' },
      { permType: 0, key: '\0', range_end: '\0' },
    ];
    expect(rulesForAnna(permissions).ruleFor(user('anna'))?.rights).to.deep.equal([
      ...['write:one', 'write:shop/*', 'write-range:a..c', 'write-range:star%2A..star%2A%00', 'write-range:x%2Ey..'],
      ...['read:*', 'watch:*'],
    ]);
  });

  it('let a range cover the keys and prefixes within it, and leases', () => {
    const rules = rulesForAnna([{ permType: 1, key: 'a', range_end: 'c' }]);
    const wanted = ['write:a', 'write:b*', 'write', 'write:c', 'write:*', 'read'];
    expect(wanted.filter((right) => rules.may(user('anna'), right))).to.deep.equal(['write:a', 'write:b*', 'write']);
  });

  it('give no range for a custom permission that only looks like one', () => {
    const rules = new AccessRules([{ who: 'client:web', rights: ['read-*'] }]);
    expect(rules.may({ role: 'client', id: 'web' }, 'read-range:a..b')).to.equal(false);
    for (const right of ['read-range:a*', 'read-range:b..a', 'read-range:a%..b']) {
      expect(() => checkRule({ who: 'client:etcd:anna', rights: [right] }), right).to.throw('would match nothing');
    }
  });

  it('never come from a rule for certificates, and no name is a pattern', () => {
    const stored = [
      { who: 'client:*', rights: ['*'] },
      { who: 'client:etcd', rights: ['read:*'] },
      { who: 'client:etcd:kube-*', rights: ['write:*'] },
    ];
    const disabled = rulesOf([], stored);
    const deciding = ['operator', 'kube-1'].map((name) => disabled.ruleFor(user(name))?.who);
    expect(deciding).to.deep.equal(['client:etcd', 'client:etcd:kube-*']);
    const enabled = rulesOf([ENABLED, { type: 'user', name: 'k*', value: { roles: ['root'] } }], stored);
    const holders = [user('k*'), user('kube-1'), user('k%2A'), { role: 'client', id: 'etcd' } as const];
    expect(holders.map((holder) => enabled.may(holder, 'write:a'))).to.deep.equal([true, false, false, false]);
    expect(enabled.may(user('k*'), 'call:a.b')).to.equal(false);
  });

  it('allow nothing where a record cannot be read', () => {
    const records = [ENABLED, { type: 'user', name: 'änna' } as const].flatMap(
      (record) => decodeEtcdAccount(etcdAccountKey(record), { roles: 'root' }) ?? [],
    );
    const { isEnabled, users } = etcdAccountsOf(records);
    expect([isEnabled, users.size]).to.deep.equal([true, 0]);
  });
});
